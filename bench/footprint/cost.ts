import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { unlessSystemError } from "../../base/errors.ts";
import { median } from "../runner/interleave.ts";
import { usageOf } from "../runner/usage.ts";

const SAMPLE_MS = 1000;

export type Cost = Readonly<Record<"corePercent" | "residentMb", number>>;

/** Measures a process's CPU over the next `seconds`, its RSS at the end, and the median of its RSS. */
export async function costOver(
  pid: number,
  { seconds }: { readonly seconds: number },
): Promise<Cost & { readonly medianResidentMb: number }> {
  // A thread that exits disappears from /proc, so each thread's latest sample is kept.
  const threadNs = new Map<string, number>();
  const sampleCpuMs = () => {
    for (const [thread, ns] of cpuNsByThread(pid)) threadNs.set(thread, ns);
    return threadNs.values().reduce((sum, ns) => sum + ns / 1e6, 0);
  };
  const before = { cpuMs: sampleCpuMs(), atMs: performance.now() };
  const residentsMb: number[] = [];
  for (;;) {
    const leftMs = before.atMs + seconds * 1000 - performance.now();
    await sleep(Math.max(0, Math.min(SAMPLE_MS, leftMs)));
    const corePercent = (100 * (sampleCpuMs() - before.cpuMs)) / (performance.now() - before.atMs);
    const { residentMb } = usageOf(pid);
    residentsMb.push(residentMb);
    if (leftMs <= SAMPLE_MS) return { corePercent, residentMb, medianResidentMb: median(residentsMb) };
  }
}

/** Uses schedstat's nanoseconds, because the clock ticks of `usageOf` are too coarse for an idle process. */
function cpuNsByThread(pid: number): readonly (readonly [string, number])[] {
  return readdirSync(`/proc/${pid}/task`).flatMap((thread) => {
    const stats = unlessSystemError(() => readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"));
    return stats === undefined ? [] : [[thread, Number.parseFloat(stats)] as const];
  });
}
