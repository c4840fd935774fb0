import type { ErrorName } from "./messages.ts";
import type { Partition } from "./partition.ts";
import type { LogRecord, ProducerIdAndEpoch } from "./record-batch.ts";

/** A producer at this epoch gets a new producer id instead of an epoch bump. */
export const EPOCH_MAX = 0x7fff - 1;
const MARKER_RETRY_MS = 200;

export interface Committed {
  readonly partition: Partition;
  readonly records: readonly LogRecord[];
}

export interface CoordinatorOptions {
  readonly transactionVersion: 0 | 2;
  /** The initial epoch of a new transactional id. A high value exercises epoch exhaustion. */
  readonly firstEpoch: number;
  after(ms: number, act: () => void): void;
  markerDelayMs(): number;
  /** Called when a commit becomes irrevocable, and again for any batch that is appended before its marker. */
  committed(parts: readonly Committed[]): void;
  note(what: string): void;
}

/** `transaction.max.timeout.ms`. */
const TIMEOUT_MS_MAX = 35_000;

export type CoordinatorResult = ProducerIdAndEpoch & { readonly error: ErrorName };

interface Entry {
  producerId: number;
  epoch: number;
  /** The id and epoch before the last bump, which identify a retry of the request that caused it. */
  previous: ProducerIdAndEpoch | undefined;
  timeoutMs: number;
  state: "empty" | "ongoing" | "ending" | "ended";
  isCommit: boolean;
  /** A new set for each transaction. */
  partitions: Set<Partition>;
}

/** The transaction coordinator, as specified by KIP-98, KIP-360 and KIP-890. */
export class Coordinator {
  readonly #options: CoordinatorOptions;
  readonly #entries = new Map<string, Entry>();
  #lastProducerId = 0;

  constructor(parts: CoordinatorOptions) {
    this.#options = parts;
  }

  get isIdle(): boolean {
    return this.#entries.values().every(isInactive);
  }

  /** InitProducerId. It aborts an open transaction, even if the caller's epoch is stale. */
  init(id: string, timeoutMs: number, held: ProducerIdAndEpoch | undefined): CoordinatorResult {
    if (timeoutMs > TIMEOUT_MS_MAX) return failure("INVALID_TRANSACTION_TIMEOUT");
    if (timeoutMs < (this.#entries.get(id)?.timeoutMs ?? 0)) this.#options.note("timeout lowered");
    const entry = this.#entries.get(id);
    if (entry === undefined) return success(this.#create(id, timeoutMs));
    const isRepeat = held !== undefined && isSame(held, entry.previous);
    if (held !== undefined && held.producerId !== entry.producerId && !isRepeat)
      return failure("PRODUCER_FENCED");
    if (entry.state === "ongoing") this.#fence(entry, "aborted for a new epoch");
    if (entry.state === "ending") return failure("CONCURRENT_TRANSACTIONS");
    if (held === undefined || isSame(held, entry)) {
      Object.assign(entry, this.#next(entry), { previous: held });
    } else if (!isRepeat) return failure("PRODUCER_FENCED");
    return success(Object.assign(entry, { state: "empty", timeoutMs }));
  }

  /** AddPartitionsToTxn, from a producer or from a leader. The first partition begins the transaction. */
  add(id: string, from: ProducerIdAndEpoch, partitions: readonly Partition[]): ErrorName {
    const entry = this.#entries.get(id);
    if (entry?.producerId !== from.producerId) return "INVALID_PRODUCER_ID_MAPPING";
    if (entry.epoch !== from.epoch) return "PRODUCER_FENCED";
    if (entry.state === "ending") return "CONCURRENT_TRANSACTIONS";
    if (entry.state !== "ongoing") this.#begin(entry);
    for (const partition of partitions) entry.partitions.add(partition);
    return "NONE";
  }

  /** Verifies for a leader that its partition is in the transaction (KIP-890). */
  verify(id: string, from: ProducerIdAndEpoch, partition: Partition): ErrorName {
    const entry = this.#entries.get(id);
    if (entry?.producerId !== from.producerId) return "INVALID_PRODUCER_ID_MAPPING";
    if (entry.epoch !== from.epoch) return "PRODUCER_FENCED";
    if (entry.state === "ending") return "CONCURRENT_TRANSACTIONS";
    return entry.partitions.has(partition) ? "NONE" : "TRANSACTION_ABORTABLE";
  }

  /** EndTxn before v5. The request does not identify a transaction within the epoch. */
  end(id: string, from: ProducerIdAndEpoch, isCommit: boolean): CoordinatorResult {
    const entry = this.#entries.get(id);
    if (entry?.producerId !== from.producerId) return failure("INVALID_PRODUCER_ID_MAPPING");
    if (entry.epoch !== from.epoch) return failure("PRODUCER_FENCED");
    if (entry.state !== "ongoing") return repeatedEnd(entry, isCommit);
    this.#finish(entry, { isCommit, marker: from });
    return success(entry);
  }

  /** EndTxn with transaction version 2. The markers and the response carry the bumped epoch. */
  endAndBump(id: string, from: ProducerIdAndEpoch, isCommit: boolean): CoordinatorResult {
    const entry = this.#entries.get(id);
    if (entry === undefined) return failure("INVALID_PRODUCER_ID_MAPPING");
    const isSameId = entry.producerId === from.producerId;
    const isRepeat = isSameId
      ? entry.epoch === from.epoch + 1
      : entry.epoch === 0 && isSame(from, entry.previous);
    if (!isSameId && !isRepeat) return failure("INVALID_PRODUCER_ID_MAPPING");
    if (isRepeat && (entry.state === "ending" || entry.state === "ended"))
      return repeatedEnd(entry, isCommit);
    if (!isSame(from, entry) || entry.state === "ending") return failure("PRODUCER_FENCED");
    if (entry.state !== "ongoing" && isCommit) return failure("INVALID_TXN_STATE");
    Object.assign(entry, this.#next(entry), { previous: from });
    this.#finish(entry, { isCommit, marker: { producerId: from.producerId, epoch: from.epoch + 1 } });
    return success(entry);
  }

  /** Expires every id without an open transaction, as after `transactional.id.expiration.ms`. */
  expire(): void {
    for (const [id, entry] of this.#entries) if (isInactive(entry)) this.#entries.delete(id);
  }

  #create(id: string, timeoutMs: number): Entry {
    const entry: Entry = {
      producerId: ++this.#lastProducerId,
      epoch: this.#options.firstEpoch,
      previous: undefined,
      timeoutMs,
      state: "empty",
      isCommit: false,
      partitions: new Set(),
    };
    this.#entries.set(id, entry);
    return entry;
  }

  #next({ producerId, epoch }: ProducerIdAndEpoch): ProducerIdAndEpoch {
    if (epoch < EPOCH_MAX) return { producerId, epoch: epoch + 1 };
    this.#options.note("out of epochs");
    return { producerId: ++this.#lastProducerId, epoch: 0 };
  }

  #begin(entry: Entry): void {
    const partitions = new Set<Partition>();
    Object.assign(entry, { state: "ongoing", partitions });
    this.#options.after(entry.timeoutMs, () => {
      if (entry.state === "ongoing" && entry.partitions === partitions) this.#fence(entry, "timed out");
    });
  }

  #fence(entry: Entry, why: string): void {
    const { producerId, epoch } = entry;
    this.#options.note(why);
    entry.previous = this.#options.transactionVersion === 2 ? { producerId, epoch } : undefined;
    // The epoch above EPOCH_MAX is reserved for this bump.
    entry.epoch += 1;
    const marker = { producerId, epoch: entry.epoch };
    if (this.#options.transactionVersion === 2 && epoch >= EPOCH_MAX) Object.assign(entry, this.#next(entry));
    this.#finish(entry, { isCommit: false, marker });
  }

  /** Ends a transaction. The markers are written asynchronously, each with its own delay. */
  #finish(
    entry: Entry,
    { isCommit, marker }: { readonly isCommit: boolean; readonly marker: ProducerIdAndEpoch },
  ): void {
    const parts = this.#options;
    const left = entry.partitions;
    const decide = (partitions: Iterable<Partition>) => {
      const decided = [...partitions].map((partition) => ({
        partition,
        records: partition.decide(marker.producerId, isCommit),
      }));
      if (decided.some(({ records }) => records.length > 0)) parts.committed(decided);
    };
    const mark = (partition: Partition) => {
      if (partition.lacksReplicas) return parts.after(MARKER_RETRY_MS, () => mark(partition));
      decide([partition]);
      partition.mark(marker, isCommit);
      left.delete(partition);
      if (left.size === 0) entry.state = "ended";
    };
    Object.assign(entry, { isCommit, state: left.size === 0 ? "ended" : "ending" });
    parts.note(isCommit ? "commit" : "abort");
    decide(left);
    for (const partition of left) parts.after(parts.markerDelayMs(), () => mark(partition));
  }
}

function repeatedEnd(entry: Entry, isCommit: boolean): CoordinatorResult {
  if (entry.state === "empty" || entry.isCommit !== isCommit) return failure("INVALID_TXN_STATE");
  return entry.state === "ending" ? failure("CONCURRENT_TRANSACTIONS") : success(entry);
}

function isInactive({ state }: Entry): boolean {
  return state === "empty" || state === "ended";
}

function isSame(one: ProducerIdAndEpoch, other: ProducerIdAndEpoch | undefined): boolean {
  return one.producerId === other?.producerId && one.epoch === other.epoch;
}

function success({ producerId, epoch }: ProducerIdAndEpoch): CoordinatorResult {
  return { error: "NONE", producerId, epoch };
}

export function failure(error: ErrorName): CoordinatorResult {
  return { error, producerId: -1, epoch: -1 };
}
