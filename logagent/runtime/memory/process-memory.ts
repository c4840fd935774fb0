import { totalmem } from "node:os";
import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { garbageCollector } from "../../../base/runtime/v8.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { fitSlotsTo } from "../../pipeline/encode/slots.ts";
import type { SinkRuntimes } from "../sink-runtimes.ts";
import { cgroupLimits } from "./cgroup.ts";
import { processHeap } from "./heap.ts";
import { tuneHeap } from "./heap-tuner.ts";
import { fullBudgetBytes, MemoryLimit, memoryLimitBytes } from "./memory-limit.ts";

/** Keeps the resident memory below `memory.max`, by limiting the lines in flight. Returns undefined if there is no limit. */
export function limitMemory(
  config: AgentConfig,
  parts: { readonly sinks: SinkRuntimes; readonly clock: Clock; readonly log: Logger },
): MemoryLimit | undefined {
  const { sinks, clock, log: logger } = parts;
  const { max: configuredBytes, maxInFlightBytes } = config.memory;
  const host = { cgroup: cgroupLimits(), machineBytes: totalmem(), rssBytes: process.memoryUsage.rss() };
  const limitBytes = memoryLimitBytes({ configuredBytes, ...host });
  if (limitBytes === undefined) return undefined;
  fitSlotsTo(limitBytes);
  const rssBytes = () => process.memoryUsage.rss();
  const fullBytes = fullBudgetBytes({ limitBytes, rssBytes: host.rssBytes, maxInFlightBytes });
  logger.info({ limitBytes, readingBytes: fullBytes }, "memory limit set");
  const onBudget = (bytes: number) => sinks.limitInFlight(bytes);
  const collect = garbageCollector();
  return MemoryLimit.start({ limitBytes, fullBytes, onBudget, rssBytes, collect, clock, logger });
}

/** Runs until aborted. Under a memory limit the heap stays small, also in a burst. */
export function tuneProcessHeap(
  { clock, memory }: { readonly clock: Clock; readonly memory: MemoryLimit | undefined },
  signal: AbortSignal,
): Promise<void> {
  const modes = memory && { setBurstMode: undefined, setSteadyMode: undefined };
  return tuneHeap({ ...processHeap, ...modes, clock }, signal);
}
