import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { usageOf } from "../runner/usage.ts";

export type Cost = Readonly<Record<"corePercent" | "residentMb", number>>;

/** Measures a process's CPU over the next `seconds`, and its RSS at the end. */
export async function costOver(pid: number, { seconds }: { readonly seconds: number }): Promise<Cost> {
  const before = { cpuMs: cpuMsOf(pid), atMs: performance.now() };
  await sleep(seconds * 1000);
  const corePercent = (100 * (cpuMsOf(pid) - before.cpuMs)) / (performance.now() - before.atMs);
  return { corePercent, residentMb: usageOf(pid).residentMb };
}

/** Uses schedstat's nanoseconds, because the clock ticks of `usageOf` are too coarse for an idle process. */
function cpuMsOf(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number.parseFloat(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1")))
    .reduce((sum, ns) => sum + ns / 1e6, 0);
}
