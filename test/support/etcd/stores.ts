import { temporaryFolder } from "../process.ts";
import { startEtcd } from "./etcd.ts";
import { startLogstore } from "./logstore.ts";

/** A store that a test can kill and restart with the same data and address. */
export interface RunningStore extends AsyncDisposable {
  readonly endpoint: string;
  kill(): Promise<void>;
  restart(): Promise<void>;
}

/** The stores against which the client must behave identically. */
export const STORES: readonly {
  readonly name: string;
  readonly start: (args?: readonly string[]) => Promise<RunningStore>;
}[] = [
  { name: "etcd", start: (args = []) => startEtcd({ args }) },
  { name: "logstore", start: startOurs },
];

async function startOurs(args: readonly string[] = []): Promise<RunningStore> {
  const folder = temporaryFolder("logstore");
  let running = await startLogstore({ folder, args });
  const { endpoint } = running;
  return {
    endpoint,
    kill: async () => {
      await running.process.kill();
    },
    restart: async () => {
      await running.process.stop();
      running = await startLogstore({ folder, args, port: Number(new URL(endpoint).port) });
    },
    [Symbol.asyncDispose]: () => running[Symbol.asyncDispose](),
  };
}
