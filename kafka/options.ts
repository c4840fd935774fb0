import type { Clock } from "../base/async/clock.ts";
import type { Logger } from "../base/log/logger.ts";
import type { Random } from "../base/random.ts";
import { CLOUD_VARIABLES, UNKNOWN_VALUE } from "../conf/agent/cloud.ts";
import type { AgentConfig } from "../conf/agent/config.ts";
import { interpolate, type Variables } from "../conf/collect/variables.ts";
import type { BrokerRacks } from "./cluster/broker-racks.ts";

export type KafkaOptions = Pick<
  AgentConfig["sink"],
  | "clientId"
  | "clusterId"
  | "compression"
  | "compressionLevel"
  | "createTopics"
  | "idempotent"
  | "tls"
  | "sasl"
  | "maxRequestBytes"
  | "requestTimeoutMs"
> & {
  readonly brokers: readonly string[];
  /** File that pins the cluster id. If absent, the id is pinned in memory only. */
  readonly clusterFile?: string | undefined;
};

export interface ClientDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly observer?: ClientObserver | undefined;
  /** Variables for `sink.clientId`. A function, because `ip: auto` is resolved after the sink opens and can change. */
  readonly variables?: (() => Variables) | undefined;
  /** Gets the racks of each Metadata response. */
  readonly brokerRacks?: BrokerRacks | undefined;
}

/** Synchronous hooks for metrics. */
export interface ClientObserver {
  /** A response had a nonzero `throttle_time_ms`, because the agent exceeds a quota. */
  onThrottle?(throttleTimeMs: number): void;
  /** A Produce request is being sent. `bytes` is approximate. */
  onRequest?(event: { readonly bytes: number; readonly batches: number }): void;
}

/** Upper bound on a Produce request without its batches. The client ID and the transactional ID are most of it. */
const REQUEST_OVERHEAD_BYTES = 2048;

/** The space for batches in one Produce request. */
export function payloadBytesMax({ maxRequestBytes }: KafkaOptions): number {
  return maxRequestBytes - REQUEST_OVERHEAD_BYTES;
}

/** Expands the variables in `sink.clientId`. A cloud variable that this host lacks must not stop delivery. */
export function clientIdOf({ clientId }: KafkaOptions, { variables }: Pick<ClientDeps, "variables">): string {
  if (!clientId.includes("${")) return clientId;
  const defaults = CLOUD_VARIABLES.map((name) => [name, UNKNOWN_VALUE] as const);
  return interpolate(clientId, new Map([...defaults, ...(variables?.() ?? [])]));
}
