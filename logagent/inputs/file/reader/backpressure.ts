import type { ByteSemaphore } from "../../../../base/async/byte-semaphore.ts";
import { topicsOfEntry } from "../../../../conf/collect/topic.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { NO_TOPIC, topicProblems } from "../../../outputs/output.ts";
import { keyOfAll, type RecordKeys, recordKeys } from "../../../pipeline/rules/record-key.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../task/context.ts";
import type { Shipment } from "./read-chunk.ts";

/**
 * A delivery that waits this long releases its chunk if others need one. It does so at once if the sink reports the topic as
 * waiting.
 */
const STUCK_AFTER_MS = 2_000;
/** One entry may ship to this many topics. Each topic needs separate buffers and metrics. */
export const TOPICS_PER_ENTRY_MAX = 256;
/** A topic that was unused for this long makes room for another one. */
export const TOPIC_KEPT_MS = 3_600_000;

type Reading = Pick<Shipment, "checkpoint" | "cursor">;

interface Topic {
  readonly shipping: Set<Shipment>;
  /** The topic has accepted nothing for a while. */
  isStuck: boolean;
  usedAtMs: number;
}

/**
 * Tracks the shipping files of one task by topic. When a topic accepts nothing, its files release the chunks that others need.
 * Then one file at a time retries with a small chunk, until the topic accepts lines again.
 */
export class TopicBackpressure {
  readonly #context: SourceContext;
  readonly #topics = new Map<string, Topic>();
  readonly #lastTopics = new WeakMap<Checkpoint, string>();
  readonly #keys: RecordKeys;
  readonly #chunkQuota: ByteSemaphore;
  #shipping = 0;

  constructor(context: SourceContext, chunkQuota: ByteSemaphore) {
    this.#chunkQuota = chunkQuota;
    this.#context = context;
    this.#keys = recordKeys(context.entry);
  }

  /** The topics that are in use, or were used recently. */
  get names(): readonly string[] {
    const { entry } = this.#context;
    const ofFiles =
      entry.pathPattern === undefined
        ? [entry.topic]
        : this.#topics.keys().filter((name) => name !== NO_TOPIC);
    return [...new Set([...ofFiles, ...topicsOfEntry(entry).slice(1)])];
  }

  /** Whether the file's topic has accepted nothing for a while. If so, the caller should read only a small chunk. */
  isStuckFor(shipment: Shipment): boolean {
    return this.#topicOf(shipment)?.isStuck === true && !this.#canAccept(shipment);
  }

  /** Whether the sink reports that a file with this topic can't ship, because of it or of a route's topic. */
  isWaiting(topic: string): boolean {
    const { entry, deps } = this.#context;
    return topicProblems(deps.sink, topicsOfEntry({ topic, routes: entry.routes })).length > 0;
  }

  get isShipping(): boolean {
    return this.#shipping > 0;
  }

  /** Whether another file may start shipping. If files can have different topics, `hasTurn` decides for each file. */
  mayShip(shipment: Reading): boolean {
    const { entry } = this.#context;
    if (entry.pathPattern !== undefined) return true;
    const topic = this.#topics.get(entry.topic);
    return topic === undefined || !topic.isStuck || topic.shipping.size === 0 || this.#canAccept(shipment);
  }

  began(shipment: Shipment): void {
    this.#shipping += 1;
    const { settings, deps } = this.#context;
    const name = settings.topicOf(shipment.checkpoint);
    if (name === undefined) return;
    if (this.#context.metadata !== undefined) this.#releaseFormerTopic(shipment, name);
    const nowMs = deps.clock.monotonicMs();
    if (!this.#topics.has(name) && !this.#hasRoom(nowMs)) return;
    const topic = this.#topics.get(name) ?? { shipping: new Set(), isStuck: false, usedAtMs: nowMs };
    topic.usedAtMs = nowMs;
    topic.shipping.add(shipment);
    this.#topics.set(name, topic);
  }

  /** Call this after `began`. False: the file has no topic (this is reported) or waits for its metadata, or another file is retrying the topic. */
  hasTurn(shipment: Shipment): boolean {
    const topic = this.#topicOf(shipment);
    if (topic?.shipping.has(shipment) !== true) {
      this.#reportNoTopic(shipment);
      return false;
    }
    return !this.isStuckFor(shipment) || topic.shipping.values().next().value === shipment;
  }

  ended(shipment: Shipment): void {
    this.#shipping -= 1;
    this.#topicOf(shipment)?.shipping.delete(shipment);
  }

  /** Call this when the file's topic has accepted a delivery. */
  took(shipment: Shipment): void {
    const topic = this.#topicOf(shipment);
    // Progress in a healthy partition says nothing about the stuck ones.
    if (topic?.isStuck === true && !this.#canAccept(shipment)) topic.isStuck = false;
  }

  /** Aborts shipments that wait for a topic and hold chunks that others need. They are retried later. Call this once per poll. */
  abortStuck(nowMs: number): void {
    const { deps } = this.#context;
    if (deps.chunks.waiting + this.#chunkQuota.waiting === 0) return;
    for (const [name, topic] of this.#topics) {
      if (topic.shipping.size === 0) continue;
      const isKnown = this.isWaiting(name);
      const blocksOthers = ({ deliveringSinceMs }: Shipment) =>
        deliveringSinceMs !== undefined && (isKnown || nowMs - deliveringSinceMs >= STUCK_AFTER_MS);
      const waiting = [...topic.shipping]
        .filter(
          (shipment) =>
            !this.#canAccept(shipment) || nowMs - (shipment.deliveringSinceMs ?? nowMs) >= STUCK_AFTER_MS,
        )
        .filter(({ abort }) => !abort.signal.aborted);
      if (!waiting.some(blocksOthers)) continue;
      topic.isStuck = true;
      // All shipments share one error, because a stack trace is expensive.
      const reason = new Error("the topic is not accepting records");
      for (const { abort } of waiting) abort.abort(reason);
    }
  }

  /** After a label has changed, a missing topic must not stay in the status. The sink keeps it if other lines wait for it. */
  #releaseFormerTopic({ checkpoint }: Shipment, name: string): void {
    const former = this.#lastTopics.get(checkpoint) ?? name;
    this.#lastTopics.set(checkpoint, name);
    if (former !== name) this.#context.deps.sink.abandon?.({ topics: [former], files: [] });
  }

  /** Whether the topic is stuck only in partitions that this file does not use. Per-line keys, routes and round-robin use all partitions. */
  #canAccept({ checkpoint, cursor }: Reading): boolean {
    const { entry, settings, deps } = this.#context;
    const found = settings.of(checkpoint);
    if (found.kind !== "ready" || this.#keys.kind === "of each" || entry.routes !== undefined) return false;
    if (entry.partitioner === "round-robin") return false;
    const { topic, fields } = found.texts;
    const { keys } = keyOfAll(this.#keys, { path: checkpoint.path, fields, metadata: found.metadata });
    return (
      deps.sink.canAccept?.(topic, cursor.acks, keys) === true && deps.sink.topic(topic).kind === "waiting"
    );
  }

  #topicOf(shipment: Shipment): Topic | undefined {
    const name = this.#context.settings.topicOf(shipment.checkpoint);
    return name === undefined ? undefined : this.#topics.get(name);
  }

  #hasRoom(nowMs: number): boolean {
    if (this.#topics.size < TOPICS_PER_ENTRY_MAX) return true;
    for (const [name, { shipping, usedAtMs }] of this.#topics) {
      if (shipping.size === 0 && nowMs - usedAtMs >= TOPIC_KEPT_MS) this.#topics.delete(name);
    }
    return this.#topics.size < TOPICS_PER_ENTRY_MAX;
  }

  #reportNoTopic(shipment: Shipment): void {
    const found = this.#context.settings.of(shipment.checkpoint);
    if (found.kind === "waiting") return;
    const why =
      found.kind === "invalid"
        ? found.problem
        : `its topic ${found.texts.topic} would exceed the limit of ${TOPICS_PER_ENTRY_MAX} topics per entry`;
    this.#context.problems.set(
      shipment.stream.logPath,
      problem("no-topic-for-file", { path: shipment.stream.logPath, reason: why }),
    );
  }
}
