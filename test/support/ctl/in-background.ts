import { Interrupted } from "../../../ctl/errors.ts";
import { type LogctlResult, logctl } from "../../unit/ctl/run-logctl.ts";
import { etcdProgram } from "../etcd/etcd.ts";
import { startProcess } from "../process.ts";

/** A command that runs until it is stopped. */
export interface Background extends AsyncDisposable {
  output(): string;
  /** Stops it as SIGTERM would. Resolves with the exit code. */
  stop(): Promise<number | null>;
}

/** Starts logctl in this process. */
export function startLogctl(
  args: readonly string[],
  endpoint: string,
): Background & { readonly ended: Promise<LogctlResult> } {
  const ending = new AbortController();
  let output = "";
  const onOut = (soFar: string) => {
    output = soFar;
  };
  const ended = logctl(args, { endpoint, signal: ending.signal, onOut });
  const stop = async () => {
    ending.abort(new Interrupted("SIGTERM"));
    return (await ended).code;
  };
  return { ended, output: () => output, stop, [Symbol.asyncDispose]: async () => void (await stop()) };
}

/** Starts the real etcdctl. Its client log lines are filtered from the output. */
export async function startEtcdctl(args: readonly string[], endpoint: string): Promise<Background> {
  const running = await startProcess(await etcdProgram("etcdctl"), args, {
    env: { ETCDCTL_ENDPOINTS: endpoint },
  });
  return {
    output: () => running.output().replace(/^\{"level".*\n/gm, ""),
    stop: async () => (await running.stop()).code,
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
  };
}
