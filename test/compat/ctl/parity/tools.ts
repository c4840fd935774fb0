import { spawn } from "node:child_process";
import { once } from "node:events";
import { Interrupted } from "../../../../ctl/errors.ts";
import { etcdProgram } from "../../../support/etcd/etcd.ts";
import { logctl } from "../../../unit/ctl/run-logctl.ts";

/** `stdout` is decoded as latin1, one character per byte. */
export interface Output {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

interface Call {
  readonly args: readonly string[];
  readonly stdin: string;
  readonly env: Readonly<Record<string, string>>;
  /** Aborting it sends SIGINT to the command. */
  readonly interrupt: AbortSignal;
  readonly onOut: (soFar: string) => void;
}

const RUN_MS_MAX = 240_000;
/** Maps etcdctl's exit codes to logctl's, which are 1 for a failure and 2 for a usage error. */
const EXIT_CODES: Readonly<Record<number, number>> = { 2: 1, 3: 2, 4: 2, 5: 1, 128: 2 };

/** Both runners return logctl's exit codes. */
export const TOOLS = { etcdctl: runEtcdctl, logctl: runLogctl } as const;

async function runEtcdctl({ args, stdin, env, interrupt, onOut }: Call): Promise<Output> {
  // etcdctl starts faster with one thread.
  const options = {
    env: { ...process.env, GOMAXPROCS: "1", ...env },
    timeout: RUN_MS_MAX,
    killSignal: "SIGKILL",
  } as const;
  const child = spawn(await etcdProgram("etcdctl"), args, options);
  let [stdout, stderr] = ["", ""];
  child.stdout.setEncoding("latin1").on("data", (text: string) => {
    stdout += text;
    onOut(stdout);
  });
  child.stderr.setEncoding("utf8").on("data", (text: string) => {
    stderr += text;
  });
  // Ignore EPIPE from a command that does not read stdin.
  child.stdin.on("error", () => undefined).end(stdin);
  interrupt.addEventListener("abort", () => child.kill("SIGINT"));
  const [code, signal] = await once(child, "close");
  return {
    // etcdctl dies of SIGINT in some blocking commands, where logctl exits with 0.
    code: signal === "SIGINT" ? 0 : (EXIT_CODES[code] ?? code),
    stdout,
    // Drop etcdctl's progress bar, its JSON logs, and stty's complaint that stdin is not a terminal.
    stderr: stderr.replace(/\r?\d+ \/ \d+ \[.*?(?:\n|$)/gs, "").replace(/^(?:\{.*\}|stty: .*)\n/gm, ""),
  };
}

async function runLogctl({ args, stdin, env, interrupt, onOut }: Call): Promise<Output> {
  const ending = new AbortController();
  interrupt.addEventListener("abort", () => ending.abort(new Interrupted("SIGINT")));
  const signal = AbortSignal.any([ending.signal, AbortSignal.timeout(RUN_MS_MAX)]);
  const result = await logctl(args, { stdin, env: { PATH: process.env.PATH, ...env }, signal, onOut });
  return { ...result, stdout: result.stdout.toString("latin1") };
}
