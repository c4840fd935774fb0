import type { Delivery, ShippedFile, Sink, TopicStatus } from "../../../logagent/outputs/output.ts";
import { waitingTopic } from "../../support/fakes/waiting-topic.ts";
import { bytesReadFor } from "./read-bytes.ts";
import { type KafkaRecord, recordsOf } from "./records/topics.ts";

/** Bytes that were handed over, and are not settled. */
export interface ModelDelivery {
  readonly file: ShippedFile;
  readonly from: number;
  readonly to: number;
  readonly records: readonly KafkaRecord[];
  /** The file's bytes [from, to), including newlines. */
  readonly bytes: Buffer;
}

export interface SinkWatcher {
  /** Before `deliver` resolves. */
  delivered(delivery: ModelDelivery): void;
  /** Before the file is told. */
  settles(delivery: ModelDelivery, outcome: { readonly isRejected: boolean }): void;
}

/** What the operations of a plan do to a destination. */
export type SteeredSink = Pick<
  ModelSink,
  "deliveryCount" | "isOpen" | "deliveries" | "settle" | "settleAll" | "reject" | "forget" | "close" | "open"
>;

export function toModelDelivery<File extends ShippedFile>(
  offered: Delivery & { readonly file: File },
): ModelDelivery & { readonly file: File } {
  const { file, spans } = offered;
  return { file, from: spans.from, to: spans.to, records: recordsOf(offered), bytes: bytesReadFor(spans) };
}

/** A destination that takes, delays, settles in any order and in parts, refuses for good, or takes nothing: as it is told. */
export class ModelSink implements Sink {
  readonly #watcher: SinkWatcher;
  #deliveries: ModelDelivery[] = [];
  #door = Promise.withResolvers<void>();
  #isOpen = true;
  deliveryCount = 0;

  constructor(watcher: SinkWatcher) {
    this.#watcher = watcher;
    this.#door.resolve();
  }

  get inFlightBytes(): number {
    return this.#deliveries.reduce((sum, one) => sum + one.to - one.from, 0);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** In the order of their delivery. */
  get deliveries(): readonly ModelDelivery[] {
    return this.#deliveries;
  }

  async deliver(offered: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    const { signal } = options;
    const aborted = Promise.withResolvers<never>();
    const onAbort = () => aborted.reject(signal.reason);
    signal.throwIfAborted();
    signal.addEventListener("abort", onAbort, { once: true });
    try {
      while (!this.#isOpen) await Promise.race([this.#door.promise, aborted.promise]);
    } finally {
      signal.removeEventListener("abort", onAbort);
    }
    const delivery = toModelDelivery(offered);
    this.deliveryCount += 1;
    this.#deliveries.push(delivery);
    this.#watcher.delivered(delivery);
  }

  /** Settles one delivery, or its end alone: `part` in [0, 1) is where in its lines that begins. */
  settle(index: number, part?: number): void {
    const [delivery] = this.#deliveries.splice(index, 1);
    if (delivery === undefined) return;
    const { from, records, bytes } = delivery;
    const next = records.findIndex(
      ({ offset }) => offset > from + Math.floor((part ?? 1) * bytes.byteLength),
    );
    const middle = records[next]?.offset;
    if (middle === undefined || next === 0) {
      this.#acked(delivery);
      return;
    }
    const first = { to: middle, records: records.slice(0, next), bytes: bytes.subarray(0, middle - from) };
    this.#deliveries.splice(index, 0, { ...delivery, ...first });
    this.#acked({
      ...delivery,
      from: middle,
      records: records.slice(next),
      bytes: bytes.subarray(middle - from),
    });
  }

  settleAll(): void {
    for (const delivery of this.#deliveries.splice(0)) this.#acked(delivery);
  }

  reject(index: number): void {
    const [delivery] = this.#deliveries.splice(index, 1);
    if (delivery === undefined) return;
    this.#watcher.settles(delivery, { isRejected: true });
    reportRejected(delivery);
  }

  /** The agent is dead: nobody hears of them any more. */
  forget(): void {
    this.#deliveries = [];
  }

  /** Deliveries wait from now on. */
  close(): Promise<void> {
    if (this.#isOpen) this.#door = Promise.withResolvers();
    this.#isOpen = false;
    return Promise.resolve();
  }

  open(): void {
    this.#isOpen = true;
    this.#door.resolve();
  }

  async flush(): Promise<void> {
    this.settleAll();
  }

  topic(name: string): TopicStatus {
    if (this.#isOpen) return { kind: "ready", warnings: [] };
    return waitingTopic(`Cannot deliver to topic ${name}: it is closed`);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  #acked(delivery: ModelDelivery): void {
    this.#watcher.settles(delivery, { isRejected: false });
    delivery.file.acked(delivery.from, delivery.to, delivery.records.length);
  }
}

/** As in the real sinks, each run of records for one topic is rejected by itself. */
export function rejectionsOf({ from, to, records }: ModelDelivery) {
  const starts = records.flatMap(({ topic }, index) => (topic === records[index - 1]?.topic ? [] : index));
  return starts.map((first, run) => {
    const end = starts[run + 1] ?? records.length;
    const error = {
      code: "MESSAGE_TOO_LARGE",
      message: "the line is too large",
      topic: records[first]!.topic,
    };
    return {
      from: first === 0 ? from : records[first]!.offset,
      to: records[end]?.offset ?? to,
      lines: end - first,
      error,
    };
  });
}

/** A delivery without records has nothing to reject. */
export function reportRejected(delivery: ModelDelivery): void {
  if (delivery.records.length === 0) delivery.file.acked(delivery.from, delivery.to, 0);
  for (const { from, to, lines, error } of rejectionsOf(delivery))
    delivery.file.rejected(from, to, lines, error);
}
