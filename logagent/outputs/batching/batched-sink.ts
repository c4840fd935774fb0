import { setMaxListeners } from "node:events";
import { untilAborted } from "../../../base/async/abort.ts";
import { CodedError } from "../../../base/errors.ts";
import { MAX_IN_FLIGHT_BYTES_DEFAULT } from "../../../conf/agent/config.ts";
import type { Condition } from "../../../conf/diagnostics/problems.ts";
import type { QueueDeps } from "../options.ts";
import {
  type Delivery,
  type ShippedFile,
  type Sink,
  type StoppedTask,
  type TopicStatus,
  topicsOf,
} from "../output.ts";
import type { Destination } from "./destination.ts";
import { FailureLog } from "./failure-log.ts";
import { type Claim, MemoryBudget } from "./memory-budget.ts";
import { chargeOf, type PartitionSlice, splitByPartition } from "./partitioner.ts";
import { TopicQueues } from "./topic-queues.ts";

/** A partial batch that is due waits this long for the reads in progress, and also for the acks of its partition. */
const LINGER_MS = 10;
/** The wait of LINGER_MS is repeated while more lines arrive, for at most this share of the flush interval. */
const LINGER_SHARE_MAX = 1 / 5;
/** After this much idle time, more lines are unlikely. The batch then lingers only for reads in progress. */
const IDLE_MS = 2_000;
const LINGER_AFTER_IDLE_MS = 1;

/** Another sink that shares this sink's memory budget. */
export interface SiblingSink {
  readonly inFlightBytes: () => number;
  readonly limitSpares: (bytes: number) => void;
}

export interface MemoryShare {
  readonly budget: MemoryBudget;
  readonly leave: () => void;
}

/** The lines of a delivery that go to one topic. There may be none. */
interface TopicShare {
  readonly topic: TopicQueues;
  readonly slices: readonly PartitionSlice[];
}

/**
 * The at-least-once sink. It admits deliveries within the in-flight limit and routes their lines to partition queues.
 * The {@link Destination} decides where batches go: Kafka, files or stdout.
 */
export class BatchedSink implements Sink {
  /** Shared with sibling sinks, so the dead-letter files have a single writer. */
  readonly deps: QueueDeps;
  readonly #destination: Destination;
  readonly #budget: MemoryBudget;
  readonly #failureLog: FailureLog;
  readonly #topics = new Map<string, TopicQueues>();
  readonly #siblings = new Set<SiblingSink>();
  readonly #closing = new AbortController();
  #closed: Promise<void> | undefined;
  #lingeredAtMs = Number.NEGATIVE_INFINITY;
  #lingering: Promise<void> | undefined;
  #deliveries = 0;
  #inFlightBytes = 0;
  #spareBytes: number | undefined;

  constructor(options: {
    readonly destination: Destination;
    readonly deps: QueueDeps;
    readonly maxInFlightBytes?: number | undefined;
  }) {
    this.#destination = options.destination;
    this.deps = options.deps;
    // Every waiting topic adds a listener.
    setMaxListeners(0, this.#closing.signal);
    this.#failureLog = new FailureLog(options.deps);
    this.#budget = new MemoryBudget(options.maxInFlightBytes ?? MAX_IN_FLIGHT_BYTES_DEFAULT);
  }

  get inFlightBytes(): number {
    return this.#siblings
      .values()
      .reduce((sum, sibling) => sum + sibling.inFlightBytes(), this.#inFlightBytes);
  }

  /** Also covers the sibling sinks. */
  get conditions(): readonly Condition[] {
    return this.deps.rack?.conditions ?? [];
  }

  /** Memory charged against the limit, including record framing. */
  get heldBytes(): number {
    return this.#budget.heldBytes;
  }

  /** The limit on `heldBytes`. A single larger delivery is admitted alone. */
  get limitBytes(): number {
    return this.#budget.limitBytes;
  }

  /** Changes the in-flight limit (record framing included), and empties the buffer pools. */
  limitInFlight(bytes: number): void {
    this.#budget.resize(bytes);
    // A buffer that doesn't fit into its pool stays resident until a GC, so a smaller pool needs more memory.
    this.#spareBytes = bytes;
    this.#shareSpares();
  }

  /** Shares the memory budget with another sink. This sink's byte counts then cover both. */
  shareMemory(sibling: SiblingSink): MemoryShare {
    this.#siblings.add(sibling);
    this.#shareSpares();
    const leave = () => {
      this.#siblings.delete(sibling);
      this.#shareSpares();
    };
    return { budget: this.#budget, leave };
  }

  /** Waits until the target partitions accept lines and memory is available. All topics then get their lines at once. */
  async deliver(delivery: Delivery, options: { readonly signal: AbortSignal }): Promise<void> {
    const { signal } = options;
    signal.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    const { spans, file } = delivery;
    if (spans.count === 0) {
      if (spans.to > spans.from) file.acked(spans.from, spans.to, 0);
      return;
    }
    const shares = this.#sharesOf(delivery);
    // An entry's topics share its checkpoints. Lines shipped while one topic fails would be sent again after a restart.
    const isPaused = () =>
      shares.some(({ topic, slices }) => !topic.hasRoomFor(slices) || (shares.length > 1 && topic.isFailing));
    const claims: Claim[] = [];
    for (const { topic, slices } of shares) {
      if (slices.length > 0) claims.push({ account: topic.account, bytes: chargeOf(slices) });
      topic.beginDelivery(delivery);
    }
    try {
      for (const { topic } of shares) if (!topic.admission.isOpen) await topic.admission.wait({ signal });
      while (!this.#budget.tryAcquire(claims, isPaused)) {
        this.deps.flush?.hurry();
        await this.#budget.acquire(claims, { signal, isPaused });
        // A partition may have filled up or failed since the memory was granted.
        if (!isPaused()) break;
        for (const { account, bytes } of claims) this.#budget.release(account, bytes);
      }
      this.#closing.signal.throwIfAborted();
      // The append may start to linger, which must not take these lines for a sign of more.
      this.#deliveries += 1;
      for (const { topic, slices } of shares) topic.append(slices);
    } finally {
      for (const { topic } of shares) topic.endDelivery();
    }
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

  canAccept(topic: string, file: ShippedFile, key: Uint8Array | undefined): boolean {
    return this.#topics.get(topic)?.canAccept(file, key) ?? false;
  }

  abandon({ topics, files }: StoppedTask): void {
    this.deps.rack?.forget(topics);
    for (const name of topics) this.#topics.get(name)?.abandon(files);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #sharesOf(delivery: Delivery): readonly TopicShare[] {
    const slices = splitByPartition(delivery, this.#destination, this.deps.rack);
    const names = topicsOf(delivery);
    return names.map((name) => ({
      topic: this.#topics.getOrInsertComputed(name, () => this.#newQueues(name)),
      slices: names.length === 1 ? slices : slices.filter((slice) => slice.delivery.topic === name),
    }));
  }

  async #close(): Promise<void> {
    const reason = new CodedError("ESINKCLOSED", "Cannot deliver: the sink is closed");
    this.#closing.abort(reason);
    this.deps.flush?.hurry();
    this.#budget.fail(reason);
    for (const topic of this.#topics.values()) topic.fail(reason);
    await this.#destination.close();
  }

  #shareSpares(): void {
    if (this.#spareBytes === undefined) return;
    const bytes = Math.floor(this.#spareBytes / (1 + this.#siblings.size));
    for (const pool of [this.#destination.buffers, ...this.#siblings]) pool?.limitSpares(bytes);
  }

  #newQueues(name: string): TopicQueues {
    return new TopicQueues(name, {
      budget: this.#budget,
      destination: this.#destination,
      deps: this.deps,
      signal: this.#closing.signal,
      linger: (sinceMs) => this.#linger(sinceMs),
      failureLog: this.#failureLog,
      onFreed: ({ bytes }) => {
        this.#inFlightBytes -= bytes;
      },
    });
  }

  /** All partitions share one linger timer, so their batches share a request. */
  async #linger(sinceMs: number): Promise<void> {
    const { clock, flush } = this.deps;
    // Lines that were read at a flush time become due right after the sink has accepted them, and need no timer.
    if (flush?.isReading === true) {
      await this.#readsEnded();
      if (flush.dueMs(sinceMs) <= clock.monotonicMs()) return;
    }
    if (flush !== undefined) await flush.whenDue(sinceMs);
    await this.#readsEnded();
  }

  #readsEnded(): Promise<void> {
    this.#lingering ??= this.#waitForReads();
    return this.#lingering;
  }

  async #waitForReads(): Promise<void> {
    const { clock, flush } = this.deps;
    const wasIdle = clock.monotonicMs() - this.#lingeredAtMs >= IDLE_MS;
    const lastMs = clock.monotonicMs() + (flush?.intervalMs ?? 0) * LINGER_SHARE_MAX - LINGER_MS;
    let deliveries = 0;
    const mayGetMore = () => this.#deliveries > deliveries || (!wasIdle && flush?.isReading === true);
    do {
      deliveries = this.#deliveries;
      await clock.sleep(wasIdle ? LINGER_AFTER_IDLE_MS : LINGER_MS);
    } while (mayGetMore() && clock.monotonicMs() < lastMs);
    this.#lingeredAtMs = clock.monotonicMs();
    this.#lingering = undefined;
  }
}
