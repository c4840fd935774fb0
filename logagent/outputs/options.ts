import type { CodedError } from "../../base/errors.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import type { ClientDeps, ClientObserver } from "../../kafka/options.ts";
import type { AgentRack, Locality } from "./batching/agent-rack.ts";
import type { DeadLetters } from "./batching/dead-letters.ts";
import type { FlushSchedule } from "./flush-schedule.ts";

type SinkConfig = AgentConfig["sink"];

/** The `sink` section of the agent's config, plus settings that the agent derives. */
export interface SinkOptions extends Readonly<Omit<SinkConfig, "brokers">> {
  readonly brokers: readonly string[];
  /** Memory limit for accepted but unacknowledged lines, including record framing. */
  readonly maxInFlightBytes?: number | undefined;
  /** Folder for permanently rejected lines. If absent, rejections are only logged. */
  readonly deadLetterFolder?: string | undefined;
  /** File that pins the Kafka cluster id. If absent, the id is pinned in memory only. */
  readonly clusterFile?: string | undefined;
}

export interface SinkDeps extends ClientDeps {
  readonly observer?: SinkObserver | undefined;
  /** Called with the ID of a Kafka cluster, before the sink sends lines to it if the ID is available. Calls can repeat. */
  readonly onCluster?: ((clusterId: string) => void) | undefined;
  /** When partial batches are sent. The sink's inputs share this schedule. Undefined: as soon as possible. */
  readonly flush?: FlushSchedule | undefined;
}

export interface QueueDeps extends SinkDeps {
  readonly deadLetters?: DeadLetters | undefined;
  /** Absent if the destination has no racks. The rack-aware partitioner then hashes, and reports nothing. */
  readonly rack?: AgentRack | undefined;
}

/** Synchronous hooks for metrics and for shutting the agent down. */
export interface SinkObserver extends ClientObserver {
  /** A failed attempt. `code` is stable and short: a Kafka error name, or an errno such as "ECONNREFUSED". */
  onError(event: { readonly topic: string; readonly code: string }): void;
  /** A Kafka leader has acknowledged a batch. `bytes` is its compressed size. */
  onProduced?(event: { readonly locality: Locality; readonly bytes: number }): void;
  /** The destination has failed permanently: standard output has lost its reader. */
  onGone?(error: CodedError): void;
  /** Called before the file output opens a topic's file. */
  readonly onOpenFile?: (topic: string) => void;
}
