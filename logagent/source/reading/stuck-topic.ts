import { textsOfFile, topicOfFile } from "../../rules/file-texts.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Shipment, TailedFile } from "../held/tailed-file.ts";

/** A delivery that waits so long gives its chunk back when others need one; at once when the sink knows why it waits. */
export const STUCK_AFTER_MS = 2_000;
/** Topics that the lines of one entry go to: each has buffers, and figures of its own. */
export const TOPICS_PER_ENTRY_MAX = 256;
/** A topic to which nothing went for so long makes room for another one. */
export const TOPIC_KEPT_MS = 3_600_000;

interface Topic {
  readonly shipping: Set<TailedFile>;
  /** It took nothing for a while. */
  isStuck: boolean;
  usedAtMs: number;
}

/**
 * The files of one task that ship, by topic, and what becomes of them while theirs takes nothing: they give back the chunks that others
 * need, and from then on one of them at a time tries, with a small one, until the topic takes something again.
 */
export class StuckTopic {
  readonly #context: SourceContext;
  readonly #topics = new Map<string, Topic>();
  /** Paths of which it is said why their lines have no topic. */
  readonly #withoutTopic = new Set<string>();
  #shipping = 0;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** Those that lines go to, or went to of late. */
  get names(): readonly string[] {
    const { entry } = this.#context;
    return entry.pathPattern === undefined ? [entry.topic] : [...this.#topics.keys()];
  }

  /** The topic of this file took nothing for a while: read little. */
  isStuckFor(file: TailedFile): boolean {
    return this.#topicOf(file)?.isStuck ?? false;
  }

  get isShipping(): boolean {
    return this.#shipping > 0;
  }

  /** May another file begin to ship? Where files differ in their topics, each asks by itself. */
  get mayShip(): boolean {
    const { entry } = this.#context;
    if (entry.pathPattern !== undefined) return true;
    const topic = this.#topics.get(entry.topic);
    return topic === undefined || !topic.isStuck || topic.shipping.size === 0;
  }

  began(file: TailedFile): void {
    this.#shipping += 1;
    const { entry, deps } = this.#context;
    const found = textsOfFile(entry, file.record.path);
    if ("problem" in found) return;
    const name = found.texts.topic;
    const nowMs = deps.clock.monotonicMs();
    if (!this.#topics.has(name) && !this.#hasRoom(nowMs)) return;
    const topic = this.#topics.get(name) ?? { shipping: new Set(), isStuck: false, usedAtMs: nowMs };
    topic.usedAtMs = nowMs;
    topic.shipping.add(file);
    this.#topics.set(name, topic);
  }

  /** After it began. False: it has no topic, which is said, or another file tries for it. */
  hasTurn(file: TailedFile): boolean {
    const topic = this.#topicOf(file);
    if (topic?.shipping.has(file) !== true) {
      this.#sayWhy(file);
      return false;
    }
    if (this.#withoutTopic.delete(file.generation.lane)) this.#context.problems.clear(file.generation.lane);
    return !topic.isStuck || topic.shipping.values().next().value === file;
  }

  ended(file: TailedFile): void {
    this.#shipping -= 1;
    this.#topicOf(file)?.shipping.delete(file);
  }

  /** The topic of the file took something. */
  took(file: TailedFile): void {
    const topic = this.#topicOf(file);
    if (topic !== undefined) topic.isStuck = false;
  }

  /** Gives up what waits for a topic, when it keeps a chunk that others need: it is tried again later. Asked once a poll. */
  free(nowMs: number): void {
    const { deps } = this.#context;
    if (deps.chunks.waiting === 0) return;
    for (const [name, topic] of this.#topics) {
      if (topic.shipping.size === 0) continue;
      const isKnown = deps.sink.topic(name).kind === "waiting";
      const holdsUpOthers = ({ deliveringSinceMs }: Shipment) =>
        deliveringSinceMs !== undefined && (isKnown || nowMs - deliveringSinceMs >= STUCK_AFTER_MS);
      const waiting = [...topic.shipping]
        .flatMap(({ shipment }) => shipment ?? [])
        .filter(({ abort }) => !abort.signal.aborted);
      if (!waiting.some(holdsUpOthers)) continue;
      topic.isStuck = true;
      // One for all of them: an error costs its stack trace.
      const reason = new Error("the topic takes nothing");
      for (const { abort } of waiting) abort.abort(reason);
    }
  }

  #topicOf(file: TailedFile): Topic | undefined {
    return this.#topics.get(topicOfFile(this.#context.entry, file.record.path));
  }

  #hasRoom(nowMs: number): boolean {
    if (this.#topics.size < TOPICS_PER_ENTRY_MAX) return true;
    for (const [name, { shipping, usedAtMs }] of this.#topics) {
      if (shipping.size === 0 && nowMs - usedAtMs >= TOPIC_KEPT_MS) this.#topics.delete(name);
    }
    return this.#topics.size < TOPICS_PER_ENTRY_MAX;
  }

  #sayWhy(file: TailedFile): void {
    const found = textsOfFile(this.#context.entry, file.record.path);
    const why =
      "problem" in found
        ? found.problem
        : `its topic ${found.texts.topic} would be one more than ${TOPICS_PER_ENTRY_MAX} of the entry`;
    this.#withoutTopic.add(file.generation.lane);
    this.#context.problems.set(
      file.generation.lane,
      `Cannot ship ${file.generation.lane}, its lines wait: ${why}`,
    );
  }
}
