import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import {
  allowCompilers,
  allowYoungGenerationGrowth,
  garbageCollector,
  setHeapMode,
} from "../../../base/runtime/v8.ts";
import type { HeapTunerDeps } from "./heap-tuner.ts";

/** Both semi-spaces together. In smaller ones, the objects of one flush survive two scavenges, and then need a full GC. */
const STEADY_YOUNG_BYTES = 8 * 1024 * 1024;

let isYoungGrowing = false;

function setSteadyMode(isSteady: boolean): void {
  const young = isSteady
    ? getHeapSpaceStatistics().find(({ space_name }) => space_name === "new_space")
    : undefined;
  const shouldGrow = young !== undefined && young.space_size < STEADY_YOUNG_BYTES;
  if (shouldGrow !== isYoungGrowing) allowYoungGenerationGrowth(shouldGrow);
  isYoungGrowing = shouldGrow;
}

export const processHeap: Omit<HeapTunerDeps, "clock"> = {
  cpuMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  heapBytes: () => getHeapStatistics().total_physical_size,
  setBurstMode: (isBurst) => setHeapMode(isBurst ? "burst" : "small"),
  setSteadyMode,
  startCompilers: () => allowCompilers(true),
  // Only a last-resort GC compacts the heap and returns free pages to the kernel.
  shrink: () => garbageCollector()({ type: "major", execution: "sync", flavor: "last-resort" }),
};
