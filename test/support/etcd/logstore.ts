import path from "node:path";
import { freePort, type RunningProcess, spawnBin } from "../process.ts";

export interface LogstoreOptions {
  /** Holds the data folder and the log file. It is not deleted. */
  readonly folder: string;
  /** Defaults to a free port. */
  readonly port?: number;
  /** Extra flags, appended to the defaults. */
  readonly args?: readonly string[];
}

/** A single-member `logstore` process. */
export interface Logstore extends AsyncDisposable {
  readonly endpoint: string;
  readonly process: RunningProcess;
}

/** Starts the process and waits until it serves clients. */
export async function startLogstore({ folder, port, args = [] }: LogstoreOptions): Promise<Logstore> {
  const endpoint = `http://127.0.0.1:${port ?? (await freePort())}`;
  const process = await spawnBin(
    "logstore",
    [
      "--name=one",
      `--data-dir=${path.join(folder, "data")}`,
      `--listen-client-urls=${endpoint}`,
      `--advertise-client-urls=${endpoint}`,
      "--listen-peer-urls=http://127.0.0.1:0",
      ...args,
    ],
    { readyLine: "ready to serve client requests", logFile: path.join(folder, "logstore.log") },
  );
  return { endpoint, process, [Symbol.asyncDispose]: async () => void (await process.stop()) };
}
