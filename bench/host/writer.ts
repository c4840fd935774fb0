// Writes a load as applications do: one write() per line, evenly spaced. It runs on its own thread, so that the consumers
// can't delay it into bursts.
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, rmSync, writeFileSync, writeSync } from "node:fs";
import { dirname } from "node:path";
import { type MessagePort, parentPort, Worker, workerData } from "node:worker_threads";
import { lineOf } from "./lines.ts";
import { type Load, logPath } from "./loads.ts";

/** Lines that are due within this time are written together. Shorter sleeps would cost more CPU than the writes. */
const SLEEP_MS_MIN = 1;

export interface Writer extends AsyncDisposable {
  /** The time of each line's write, by {@link nowMs}. Its length is the number of lines of the whole run. */
  readonly writtenAtMs: Float64Array;
  /** The number of lines written so far. */
  lines(): number;
  /** Writes the load. Resolves to the longest time by which a line was behind schedule, in ms. */
  run(): Promise<number>;
}

interface Task {
  readonly load: Load;
  readonly folder: string;
  readonly writtenAtMs: Float64Array;
  /** Has one element, the number of lines written. */
  readonly progress: Int32Array;
}

/** Creates the first files with one line each, so that the caller can wait until each shipper is ready. */
export async function openWriter(load: Load, folder: string, seconds: number): Promise<Writer> {
  const lines = (load.finishedFiles ?? 0) + initialFiles(load) + Math.floor(seconds * load.linesPerSecond);
  const writtenAtMs = new Float64Array(new SharedArrayBuffer(lines * Float64Array.BYTES_PER_ELEMENT));
  const progress = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const task: Task = { load, folder, writtenAtMs, progress };
  const worker = new Worker(import.meta.filename, { workerData: task });
  await once(worker, "message");
  return {
    writtenAtMs,
    lines: () => Atomics.load(progress, 0),
    run: async () => {
      worker.postMessage("start");
      const [lagMs] = await once(worker, "message");
      return lagMs as number;
    },
    [Symbol.asyncDispose]: async () => void (await worker.terminate()),
  };
}

/** A monotonic clock that all threads share. */
export function nowMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

function initialFiles({ files, churnSeconds }: Load): number {
  return churnSeconds === undefined ? files : 1;
}

async function writeLoad({ load, folder, writtenAtMs, progress }: Task, port: MessagePort): Promise<void> {
  const { files, finishedFiles = 0, format, linesPerSecond, churnSeconds = Number.POSITIVE_INFINITY } = load;
  /** A new file takes the slot of the file that it replaces. */
  const fds: number[] = [];
  let created = 0;
  let line = 0;
  const create = () => {
    const slot = created % files;
    if (created >= files) {
      closeSync(fds[slot] ?? -1);
      const oldest = logPath(load, folder, created - files);
      rmSync(format === "cri" ? dirname(oldest) : oldest, { recursive: true });
    }
    const path = logPath(load, folder, created);
    mkdirSync(dirname(path), { recursive: true });
    fds[slot] = openSync(path, "a");
    created += 1;
  };
  const write = () => {
    const text = lineOf(load, line);
    writtenAtMs[line] = nowMs();
    writeSync(fds[line % fds.length] ?? -1, text);
    line += 1;
    Atomics.store(progress, 0, line);
  };

  const initial = initialFiles(load);
  for (; line < finishedFiles; line += 1) {
    writtenAtMs[line] = nowMs();
    writeFileSync(logPath(load, folder, line - finishedFiles), lineOf(load, line));
  }
  while (created < initial) create();
  while (line < finishedFiles + initial) write();
  port.postMessage("created");
  await once(port, "message");
  const startMs = nowMs();
  let lagMs = 0;
  while (line < writtenAtMs.length) {
    const dueSeconds = (line - finishedFiles - initial + 1) / linesPerSecond;
    const aheadMs = startMs + dueSeconds * 1000 - nowMs();
    lagMs = Math.max(lagMs, -aheadMs);
    // Nobody notifies, so this is a sleep.
    if (aheadMs > 0) Atomics.wait(progress, 0, line, Math.max(aheadMs, SLEEP_MS_MIN));
    while ((created - initial + 1) * churnSeconds <= dueSeconds) create();
    write();
  }
  for (const fd of fds) closeSync(fd);
  port.postMessage(lagMs);
}

if (parentPort !== null) await writeLoad(workerData as Task, parentPort);
