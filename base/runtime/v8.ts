// Every V8 flag that we set. Flags are no stable API: V8 reports an unknown flag on stderr, and keeps its defaults.
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/**
 * V8 sizes the heap by the machine's memory: the young generation grows to about 100 MiB, and the old one to several
 * times its live size. For a small young generation, a single-threaded scavenge is faster than waking helper threads.
 * V8 rereads these flags at each GC.
 */
const SMALL_HEAP_FLAGS = [
  "--semi-space-growth-factor=1",
  // Together these let the old generation grow by 20%. V8 would round a plain 20% up to at least 8 MiB.
  "--heap-growing-percent=40",
  "--incremental-marking-hard-trigger=50",
  // With full inlining, compiling one function can take 10 MB, which the compiler threads never release.
  "--no-maglev-inlining",
  "--max-inlined-bytecode-size-cumulative=300",
  "--max-inlined-bytecode-size-absolute=600",
  "--no-parallel-scavenge",
];

const BURST_HEAP_FLAGS = [
  "--semi-space-growth-factor=2",
  "--heap-growing-percent=100",
  "--incremental-marking-hard-trigger=0",
  "--parallel-scavenge",
];

/** Unlike `--turbofan`, a filter can't enable a compiler that the operator disabled, for example with `--jitless`. */
const COMPILER_FILTERS = ["--sparkplug-filter", "--maglev-filter", "--turbo-filter"];

/**
 * Most of the agent's code runs once for each read. At V8's default of 3,000 calls, TurboFan spends more CPU on such code than it
 * saves. Lowering Maglev's thresholds saves about 2% of the CPU, but costs 5 MB.
 */
const LATE_TURBOFAN_FLAG = "--invocation-count-for-turbofan=20000";

let areCompilersAllowed = true;

/** V8's JIT compilers cost 10 MB once they have run and don't help an idle agent. Without them V8 interprets. */
export function allowCompilers(isAllowed: boolean): void {
  if (isAllowed === areCompilersAllowed) return;
  areCompilersAllowed = isAllowed;
  setFlagsFromString(LATE_TURBOFAN_FLAG);
  for (const filter of COMPILER_FILTERS) setFlagsFromString(`${filter}=${isAllowed ? "*" : "~"}`);
}

/** A small heap stays close to its live size, at the cost of more frequent GC. In a burst, the heap grows freely. */
export function setHeapMode(mode: "small" | "burst"): void {
  for (const flag of mode === "small" ? SMALL_HEAP_FLAGS : BURST_HEAP_FLAGS) setFlagsFromString(flag);
}

export function allowYoungGenerationGrowth(isAllowed: boolean): void {
  setFlagsFromString(`--semi-space-growth-factor=${isAllowed ? 2 : 1}`);
}

/** Returns V8's `gc()`, which Node exposes only with `--expose-gc`, or else a function that does nothing. */
export function garbageCollector(): NodeJS.GCFunction {
  setFlagsFromString("--expose-gc");
  return runInNewContext("globalThis.gc ?? (() => undefined)") as NodeJS.GCFunction;
}
