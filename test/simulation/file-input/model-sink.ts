import type { Delivery, ShippedFile, Sink, TopicStatus } from "../../../logagent/outputs/output.ts";
import { waitingTopic } from "../../support/fakes/waiting-topic.ts";
import { bytesReadFor } from "./read-bytes.ts";
import { type KafkaRecord, recordsOf } from "./records/topics.ts";

/** Bytes that were handed over, and are not settled. */
export interface Parcel {
  readonly file: ShippedFile;
  readonly from: number;
  readonly to: number;
  readonly records: readonly KafkaRecord[];
  /** The file's bytes [from, to), including newlines. */
  readonly bytes: Buffer;
}

export interface SinkWatcher {
  /** Before `deliver` resolves. */
  delivered(parcel: Parcel): void;
  /** Before the file is told. */
  settles(parcel: Parcel, outcome: { readonly isRejected: boolean }): void;
}

/** What the operations of a plan do to a destination. */
export type SteeredSink = Pick<
  ModelSink,
  "deliveries" | "isOpen" | "parcels" | "settle" | "settleAll" | "reject" | "forget" | "close" | "open"
>;

export function parcelOf<File extends ShippedFile>(
  delivery: Delivery & { readonly file: File },
): Parcel & { readonly file: File } {
  const { file, spans } = delivery;
  return { file, from: spans.from, to: spans.to, records: recordsOf(delivery), bytes: bytesReadFor(spans) };
}

/** A destination that takes, delays, settles in any order and in parts, refuses for good, or takes nothing: as it is told. */
export class ModelSink implements Sink {
  readonly #watcher: SinkWatcher;
  #parcels: Parcel[] = [];
  #door = Promise.withResolvers<void>();
  #isOpen = true;
  deliveries = 0;

  constructor(watcher: SinkWatcher) {
    this.#watcher = watcher;
    this.#door.resolve();
  }

  get inFlightBytes(): number {
    return this.#parcels.reduce((sum, one) => sum + one.to - one.from, 0);
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** In the order of their delivery. */
  get parcels(): readonly Parcel[] {
    return this.#parcels;
  }

  async deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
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
    const parcel = parcelOf(delivery);
    this.deliveries += 1;
    this.#parcels.push(parcel);
    this.#watcher.delivered(parcel);
  }

  /** Settles one parcel, or its end alone: `part` in [0, 1) is where in its lines that begins. */
  settle(index: number, part?: number): void {
    const [parcel] = this.#parcels.splice(index, 1);
    if (parcel === undefined) return;
    const { from, records, bytes } = parcel;
    const next = records.findIndex(
      ({ offset }) => offset > from + Math.floor((part ?? 1) * bytes.byteLength),
    );
    const middle = records[next]?.offset;
    if (middle === undefined || next === 0) {
      this.#acked(parcel);
      return;
    }
    const first = { to: middle, records: records.slice(0, next), bytes: bytes.subarray(0, middle - from) };
    this.#parcels.splice(index, 0, { ...parcel, ...first });
    this.#acked({
      ...parcel,
      from: middle,
      records: records.slice(next),
      bytes: bytes.subarray(middle - from),
    });
  }

  settleAll(): void {
    for (const parcel of this.#parcels.splice(0)) this.#acked(parcel);
  }

  reject(index: number): void {
    const [parcel] = this.#parcels.splice(index, 1);
    if (parcel === undefined) return;
    this.#watcher.settles(parcel, { isRejected: true });
    parcel.file.rejected(parcel.from, parcel.to, parcel.records.length, {
      code: "MESSAGE_TOO_LARGE",
      message: "the line is too large",
    });
  }

  /** The agent is dead: nobody hears of them any more. */
  forget(): void {
    this.#parcels = [];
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

  #acked(parcel: Parcel): void {
    this.#watcher.settles(parcel, { isRejected: false });
    parcel.file.acked(parcel.from, parcel.to, parcel.records.length);
  }
}
