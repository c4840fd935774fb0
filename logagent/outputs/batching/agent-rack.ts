import { UNKNOWN_VALUE } from "../../../conf/agent/cloud.ts";
import { interpolate, type Variables, variablesIn } from "../../../conf/collect/variables.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import type { TopicInfo } from "./destination.ts";
import { hasLocalPartition, type PartitionSlice } from "./partitioner.ts";

/** Amazon MSK names its racks by zone ID, and most other clusters by zone name. */
const DEFAULT_NAMES = ["${zone}", "${zone_id}"];
const RACKS_SHOWN_MAX = 6;

/** Whether a broker is in the agent's rack. */
export type Locality = "local" | "remote" | "unknown";

/** The agent's rack for one sink, and the topics on which the rack-aware partitioner falls back. */
export class AgentRack {
  readonly #templates: readonly string[];
  readonly #variables: () => Variables;
  readonly #fallbacks = new Map<string, TopicInfo>();
  #names: readonly string[] = [];

  /** `option` is `sink.rack`. */
  constructor(option: string | undefined, variables: () => Variables = () => new Map()) {
    this.#templates = option === undefined ? DEFAULT_NAMES : [option];
    this.#variables = variables;
  }

  /** The names that the rack may have. Empty while the zone is unknown. After that, they never change. */
  get names(): readonly string[] {
    if (this.#names.length > 0) return this.#names;
    const variables = this.#variables();
    const isKnown = (name: string) => (variables.get(name.toLowerCase()) ?? UNKNOWN_VALUE) !== UNKNOWN_VALUE;
    this.#names = this.#templates
      .filter((template) => variablesIn(template).every(isKnown))
      .map((template) => interpolate(template, variables))
      .filter((name) => name !== "");
    return this.#names;
  }

  get conditions(): readonly Condition[] {
    const [info] = this.#fallbacks.values();
    if (info === undefined) return [];
    const topic = { topic: info.name, more: this.#fallbacks.size - 1 };
    if (this.#names.length === 0) return [problem("rack-unknown", {})];
    if (info.racks === undefined) return [problem("brokers-without-racks", topic)];
    const racks = [...info.racks.names].sort().slice(0, RACKS_SHOWN_MAX).join(", ");
    return [problem("no-local-partition", { ...topic, rack: this.#names.join(" or "), racks })];
  }

  localityOf(brokerRack: string | undefined): Locality {
    if (brokerRack === undefined || this.names.length === 0) return "unknown";
    return this.names.includes(brokerRack) ? "local" : "remote";
  }

  /** Call for each slice that is appended to the topic. */
  record({ localRacks }: PartitionSlice, info: TopicInfo): void {
    if (localRacks === undefined) return;
    if (hasLocalPartition(localRacks, info)) this.#fallbacks.delete(info.name);
    else this.#fallbacks.set(info.name, info);
  }

  /** Call when a task ends. If another task falls back on one of its topics, its next line reports that again. */
  forget(topics: readonly string[]): void {
    for (const topic of topics) this.#fallbacks.delete(topic);
  }
}
