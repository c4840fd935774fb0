import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type { HeapKeeperDeps } from "./heap-keeper.ts";

/**
 * What V8 does with garbage goes by what the machine has, not by a limit of ours: it lets the young generation grow to a
 * hundred MiB, and the old one to several times of what lives in it. A small young generation is collected faster by one
 * thread than others can be woken. V8 reads these flags anew at each collection.
 */
const SMALL_HEAP_FLAGS = [
  "--semi-space-growth-factor=1",
  // Together these let the old generation grow by 20 %. V8 would raise a plain 20 % to 8 MiB at least.
  "--heap-growing-percent=40",
  "--incremental-marking-hard-trigger=50",
  // With all its inlining, one function can take 10 MB to compile. The compiler's threads never give that back.
  "--no-maglev-inlining",
  "--max-inlined-bytecode-size-cumulative=300",
  "--max-inlined-bytecode-size-absolute=600",
  "--no-parallel-scavenge",
];

const ROOMY_HEAP_FLAGS = [
  "--semi-space-growth-factor=2",
  "--heap-growing-percent=100",
  "--incremental-marking-hard-trigger=0",
  "--parallel-scavenge",
];

/** A filter, unlike `--turbofan`, switches on no compiler that the operator has switched off, as with `--jitless`. */
const COMPILER_FILTERS = ["--sparkplug-filter", "--maglev-filter", "--turbo-filter"];

let areCompilersAllowed = true;

/** V8's compilers take 10 MB once they have run, and save an idle agent nothing. Without them V8 interprets. */
export function allowCompilers(isAllowed: boolean): void {
  if (isAllowed === areCompilersAllowed) return;
  areCompilersAllowed = isAllowed;
  for (const filter of COMPILER_FILTERS) setFlagsFromString(`${filter}=${isAllowed ? "*" : "~"}`);
}

/** From now on the heap grows little beyond what lives in it, at the price of more frequent collections. */
export function keepHeapSmall(): void {
  for (const flag of SMALL_HEAP_FLAGS) setFlagsFromString(flag);
}

/** V8's own, which Node hides unless it is asked to show it. */
export function garbageCollector(): NodeJS.GCFunction {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as NodeJS.GCFunction;
}

export const ownHeap: Omit<HeapKeeperDeps, "clock"> = {
  cpuMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  heapBytes: () => getHeapStatistics().total_physical_size,
  setRoomy: (isRoomy) => {
    for (const flag of isRoomy ? ROOMY_HEAP_FLAGS : SMALL_HEAP_FLAGS) setFlagsFromString(flag);
  },
  startCompilers: () => allowCompilers(true),
  // Only this kind of collection moves objects together and returns the free pages to the kernel.
  shrink: () => garbageCollector()({ type: "major", execution: "sync", flavor: "last-resort" }),
};
