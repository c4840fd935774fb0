import { getHeapStatistics } from "node:v8";
import { allowCompilers, garbageCollector, setHeapMode } from "../../../base/runtime/v8.ts";
import type { HeapTunerDeps } from "./heap-tuner.ts";

export const processHeap: Omit<HeapTunerDeps, "clock"> = {
  cpuMs: () => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1000;
  },
  heapBytes: () => getHeapStatistics().total_physical_size,
  setBurstMode: (isBurst) => setHeapMode(isBurst ? "burst" : "small"),
  startCompilers: () => allowCompilers(true),
  // Only a last-resort GC compacts the heap and returns free pages to the kernel.
  shrink: () => garbageCollector()({ type: "major", execution: "sync", flavor: "last-resort" }),
};
