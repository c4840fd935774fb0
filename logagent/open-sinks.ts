import { systemClock as clock } from "../base/async/clock.ts";
import { nodeDisk as disk } from "../base/fs/node-disk.ts";
import { systemRandom as random } from "../base/random.ts";
import type { AgentConfig } from "../conf/agent/config.ts";
import type { BatchedSink } from "./outputs/batched-sink.ts";
import { openSink } from "./outputs/open-sink.ts";
import type { SinkDeps, SinkOptions } from "./outputs/options.ts";
import type { Sink } from "./outputs/port.ts";
import { LazyExactlyOnce, type LazyExactlyOnceDeps } from "./runtime/lazy-exactly-once.ts";
import { dataPath } from "./state/data-files.ts";

/** Opens the at-least-once sink. Throws as {@link openSink} does. */
export function openAgentSink(
  config: AgentConfig,
  deps: Pick<SinkDeps, "logger" | "observer" | "variables">,
): BatchedSink {
  return openSink(sinkOptionsOf(config), { ...deps, clock, random });
}

/** The transactional sink shares the memory budget and the dead letters of `host`. */
export function openExactlyOnce(
  config: AgentConfig,
  host: BatchedSink,
  deps: Pick<LazyExactlyOnceDeps, "checkpoints" | "claims" | "isAlone" | "logger">,
): LazyExactlyOnce {
  const loadSink = async () => {
    const { openTransactions } = await import("./outputs/transactions/open-transactions.ts");
    return (identity: string) => openTransactions(sinkOptionsOf(config), { host, identity });
  };
  return new LazyExactlyOnce({ ...deps, clock, random, disk, loadSink });
}

/** Topic status across both sinks. Transaction errors are shown only for topics of exactly-once tasks. */
export function combinedTopicStatus(sink: BatchedSink, exactlyOnce: LazyExactlyOnce): Pick<Sink, "topic"> {
  return {
    topic(name) {
      const status = sink.topic(name);
      return status.kind === "unknown" && exactlyOnce.shipsTo(name)
        ? (exactlyOnce.sink?.topic(name) ?? status)
        : status;
    },
  };
}

function sinkOptionsOf({ sink, memory, dataDir }: AgentConfig): SinkOptions {
  return {
    ...sink,
    maxInFlightBytes: memory.maxInFlightBytes,
    deadLetterFolder: dataPath(dataDir, "deadLetters"),
    clusterFile: dataPath(dataDir, "kafkaCluster"),
  };
}
