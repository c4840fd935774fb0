import { once } from "node:events";
import { rmSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { SWEEP_WATCHED_MS } from "../../logagent/inputs/file/task/quiet-files.ts";
import { startProcess, temporaryFolder } from "../../test/support/process.ts";
import { type Cost, costOver } from "./cost.ts";
import type { Harness } from "./harness.ts";
import { type Load, makeLogs, writeLogs } from "./logs.ts";

export const BARE_NAME = "stat, read, hash, codec, socket and sync only";
/** The bare processes exit this long after their measurement, in case they are not killed. */
const GRACE_SECONDS = 60;

export interface Times {
  readonly warmSeconds: number;
  readonly seconds: number;
}

/** Measures an agent while its files are written. Fails unless the broker receives as many lines as were written. */
export async function measureUnderLoad(
  load: Load,
  harness: Harness,
  { warmSeconds, seconds }: Times,
): Promise<Cost & { readonly grownMb: number }> {
  await using agent = await harness.startAgent((logs) => makeLogs(logs, load.files));
  await agent.shipped(load.files);
  const writing = writeLogs(agent.logs, load, warmSeconds + seconds);
  await costOver(agent.pid, { seconds: warmSeconds });
  const first = await costOver(agent.pid, { seconds: seconds / 2 });
  const { corePercent, residentMb } = await costOver(agent.pid, { seconds: seconds / 2 });
  await agent.shipped(load.files + (await writing));
  return {
    corePercent: (first.corePercent + corePercent) / 2,
    residentMb,
    grownMb: residentMb - first.residentMb,
  };
}

/** Measures bare-idler.js on the files in a folder. */
export async function measureBareIdler(logs: string, { warmSeconds, seconds }: Times): Promise<Cost> {
  const args = [logs, `${SWEEP_WATCHED_MS}`, `${warmSeconds + seconds + GRACE_SECONDS}`];
  await using idler = await startProcess(
    process.execPath,
    [join(import.meta.dirname, "bare-idler.js"), ...args],
    { readyLine: "idling" },
  );
  await costOver(idler.pid, { seconds: warmSeconds });
  return await costOver(idler.pid, { seconds });
}

/** Returns the CPU of bare-reader.ts in percent of a core, for the same load without rotation. */
export async function measureBareReader(load: Load, seconds: number): Promise<number> {
  const logs = temporaryFolder("bare");
  makeLogs(logs, load.files);
  await using broker = createServer((socket) =>
    socket.on("data", () => socket.write("ok")).on("error", () => socket.destroy()),
  );
  await once(broker.listen(0, "127.0.0.1"), "listening");
  const { port } = broker.address() as AddressInfo;
  const args = [join(import.meta.dirname, "bare-reader.ts"), logs, `${port}`, `${seconds + GRACE_SECONDS}`];
  await using reader = await startProcess(process.execPath, args, { readyLine: "reading" });
  const [{ corePercent }] = await Promise.all([
    costOver(reader.pid, { seconds }),
    writeLogs(logs, { ...load, rotateSeconds: Number.POSITIVE_INFINITY }, seconds),
  ]);
  rmSync(logs, { recursive: true });
  return corePercent;
}
