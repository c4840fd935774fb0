import type { Delivery, ShippedFile, Sink, TopicStatus } from "../../../logagent/outputs/output.ts";
import { waitingTopic } from "../../support/fakes/waiting-topic.ts";

/** Bytes that were handed over, and are not settled. */
export interface Parcel {
  readonly topic: string;
  readonly file: ShippedFile;
  readonly from: number;
  readonly to: number;
  readonly lines: number;
  /** The file's bytes [from, to), including newlines. */
  readonly bytes: Buffer;
}

export interface SinkWatcher {
  /** Before `deliver` resolves. */
  delivered(parcel: Parcel): void;
  /** Before the file is told. */
  settles(parcel: Parcel): void;
}

/** What the operations of a plan do to a destination. */
export type SteeredSink = Pick<
  ModelSink,
  "deliveries" | "parcels" | "settle" | "settleAll" | "reject" | "forget" | "close" | "open"
>;

const LF = 10;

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
    const { topic, file, spans } = delivery;
    const { from, to, count, base } = spans;
    const bytes = Buffer.from(spans.bytes.subarray(from - base, to - base));
    const parcel = { topic, file, from, to, lines: count, bytes };
    this.deliveries += 1;
    this.#parcels.push(parcel);
    this.#watcher.delivered(parcel);
  }

  /** Settles one parcel, or its end alone: `part` in [0, 1) is where in its lines that begins. */
  settle(index: number, part?: number): void {
    const [parcel] = this.#parcels.splice(index, 1);
    if (parcel === undefined) return;
    const { from, lines, bytes } = parcel;
    const middle = bytes.indexOf(LF, Math.floor((part ?? 0) * bytes.byteLength)) + 1;
    if (part === undefined || lines < 2 || middle <= 0 || middle >= bytes.byteLength) {
      this.#acked(parcel);
      return;
    }
    const first = bytes.subarray(0, middle).filter((byte) => byte === LF).byteLength;
    this.#parcels.splice(index, 0, {
      ...parcel,
      to: from + middle,
      lines: first,
      bytes: bytes.subarray(0, middle),
    });
    this.#acked({ ...parcel, from: from + middle, lines: lines - first, bytes: bytes.subarray(middle) });
  }

  settleAll(): void {
    for (const parcel of this.#parcels.splice(0)) this.#acked(parcel);
  }

  reject(index: number): void {
    const [parcel] = this.#parcels.splice(index, 1);
    if (parcel === undefined) return;
    this.#watcher.settles(parcel);
    parcel.file.rejected(parcel.from, parcel.to, parcel.lines, {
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
    this.#watcher.settles(parcel);
    parcel.file.acked(parcel.from, parcel.to, parcel.lines);
  }
}
