import { setMaxListeners } from "node:events";
import { untilAborted } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import { MAX_IN_FLIGHT_BYTES_DEFAULT } from "../../conf/agent/config.ts";
import type { Destination } from "./destination.ts";
import { FairBytes } from "./fair-bytes.ts";
import type { QueueDeps } from "./options.ts";
import type { Delivery, ShippedFile, Sink, TopicStatus } from "./port.ts";
import { sharesOf } from "./shares.ts";
import { TopicQueues } from "./topic-queues.ts";
import { TroubleLog } from "./trouble-log.ts";

/** Of the bytes in flight, what may be kept in spare buffers besides. */
const SPARE_SHARE = 1 / 4;
/** A batch that is not full waits this long at most for more lines. While others are on their way it waits for them as well. */
const LINGER_MS = 10;
/** After a silence this long, more lines are not to be expected. The batch then waits only for those that are being read. */
const SILENCE_MS = 2_000;
const LINGER_AFTER_SILENCE_MS = 1;

/** Another sink that lives on the memory of this one. */
export interface Lodger {
  readonly inFlightBytes: () => number;
  readonly limitSpares: (bytes: number) => void;
}

/** What a lodger gets: the limit of bytes in flight. */
export interface Lodging {
  readonly bytes: FairBytes;
  readonly leave: () => void;
}

/**
 * The sink of every driver: admits deliveries within the limit of bytes in flight, and hands their lines to the queue of the
 * partition they belong to. A destination makes it a Kafka sink, a file sink and so on.
 */
export class BatchedSink implements Sink {
  /** A lodger shares them, so that only one writer appends to the dead letters. */
  readonly deps: QueueDeps;
  readonly #destination: Destination;
  readonly #bytes: FairBytes;
  readonly #troubleLog: TroubleLog;
  readonly #topics = new Map<string, TopicQueues>();
  readonly #lodgers = new Set<Lodger>();
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;
  #lingeredAtMs = Number.NEGATIVE_INFINITY;
  #lingering: Promise<void> | undefined;
  #inFlightBytes = 0;
  #spareBytes: number | undefined;

  constructor(options: {
    readonly destination: Destination;
    readonly deps: QueueDeps;
    readonly maxInFlightBytes?: number | undefined;
  }) {
    this.#destination = options.destination;
    this.deps = options.deps;
    // Each topic that waits is a listener.
    setMaxListeners(0, this.#closing.signal);
    this.#troubleLog = new TroubleLog(options.deps);
    this.#bytes = new FairBytes(options.maxInFlightBytes ?? MAX_IN_FLIGHT_BYTES_DEFAULT);
  }

  get inFlightBytes(): number {
    return this.#lodgers.values().reduce((sum, lodger) => sum + lodger.inFlightBytes(), this.#inFlightBytes);
  }

  /** What the limit is held against: memory charged for the lines, framing included. */
  get heldBytes(): number {
    return this.#bytes.heldBytes;
  }

  /** Of `heldBytes`; one delivery that is larger goes alone. */
  get limitBytes(): number {
    return this.#bytes.limitBytes;
  }

  /** Admits no more than so many bytes in flight from now on, framing included; spare memory is given back. */
  limitInFlight(bytes: number): void {
    this.#bytes.resize(bytes);
    this.#spareBytes = bytes * SPARE_SHARE;
    this.#shareSpares();
  }

  /** Shares the limits with another sink. The figures of this one then count the lines of both. */
  lodge(lodger: Lodger): Lodging {
    this.#lodgers.add(lodger);
    this.#shareSpares();
    const leave = () => {
      this.#lodgers.delete(lodger);
      this.#shareSpares();
    };
    return { bytes: this.#bytes, leave };
  }

  async deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    const { signal } = options;
    signal.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    const { spans, file } = delivery;
    if (spans.count === 0) {
      if (spans.to > spans.from) file.acked(spans.from, spans.to, 0);
      return;
    }
    await this.#queuesOf(delivery.topic).accept(sharesOf(delivery, this.#destination), options);
    this.#inFlightBytes += spans.to - spans.from;
  }

  async flush(options: { readonly signal: AbortSignal }): Promise<void> {
    const signal = AbortSignal.any([options.signal, this.#closing.signal]);
    signal.throwIfAborted();
    const drained = this.#topics.values().map((topic) => topic.drain());
    await untilAborted(Promise.all(drained), { signal });
  }

  topic(name: string): TopicStatus {
    return this.#topics.get(name)?.status ?? { kind: "unknown" };
  }

  flows(topic: string, file: ShippedFile, key: Uint8Array | undefined): boolean {
    return this.#topics.get(topic)?.takes(file, key) ?? false;
  }

  letGo({
    topics,
    files,
  }: {
    readonly topics: readonly string[];
    readonly files: readonly ShippedFile[];
  }): void {
    for (const name of topics) this.#topics.get(name)?.letGo(files);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async #close(): Promise<void> {
    const reason = new CodedError("ESINKCLOSED", "Cannot deliver: the sink is closed");
    this.#closing.abort(reason);
    this.#bytes.fail(reason);
    for (const topic of this.#topics.values()) topic.fail(reason);
    await this.#destination.close();
  }

  #shareSpares(): void {
    if (this.#spareBytes === undefined) return;
    const bytes = Math.floor(this.#spareBytes / (1 + this.#lodgers.size));
    for (const keeper of [this.#destination, ...this.#lodgers]) keeper.limitSpares?.(bytes);
  }

  #queuesOf(name: string): TopicQueues {
    let topic = this.#topics.get(name);
    if (topic === undefined) {
      topic = new TopicQueues(name, {
        bytes: this.#bytes,
        destination: this.#destination,
        deps: this.deps,
        signal: this.#closing.signal,
        linger: () => this.#linger(),
        troubleLog: this.#troubleLog,
        onFreed: ({ bytes }) => {
          this.#inFlightBytes -= bytes;
        },
      });
      this.#topics.set(name, topic);
    }
    return topic;
  }

  /** All partitions share one timer, so their batches share one request. */
  #linger(): Promise<void> {
    const { clock } = this.deps;
    const wasSilent = clock.monotonicMs() - this.#lingeredAtMs >= SILENCE_MS;
    this.#lingering ??= clock.sleep(wasSilent ? LINGER_AFTER_SILENCE_MS : LINGER_MS).then(() => {
      this.#lingeredAtMs = clock.monotonicMs();
      this.#lingering = undefined;
    });
    return this.#lingering;
  }
}
