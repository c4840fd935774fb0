import type { ErrorName } from "./messages.ts";
import { type LogRecord, markerOf, type ProducerIdAndEpoch, type RecordBatch } from "./record-batch.ts";
import type { Release } from "./releases.ts";

/** A leader deduplicates against this many recent batches of each producer. */
const BATCHES_KEPT = 5;

export interface StoredBatch {
  readonly offset: number;
  batch: RecordBatch;
  /** Set when the coordinator decides, before the marker is written. Consumers see only the markers. */
  state: "open" | "committed" | "aborted" | "marker";
}

interface ProducerState {
  readonly epoch: number;
  /** Oldest first. */
  readonly batches: readonly RecordBatch[];
}

interface Aborted {
  readonly producerId: number;
  readonly firstOffset: number;
  readonly lastOffset: number;
}

/** A partition's log and its producer state (KIP-98). */
export class Partition {
  readonly topic: string;
  readonly index: number;
  leader: number;
  leaderEpoch = 0;
  /** The ISR is below `min.insync.replicas`, so neither batches nor markers can be appended. */
  lacksReplicas = false;
  /** The log end offset. */
  end = 0;
  log: StoredBatch[] = [];
  readonly #release: Release;
  readonly #producers = new Map<number, ProducerState>();
  /** Each producer's batches since its last marker. */
  readonly #open = new Map<number, StoredBatch[]>();
  #aborted: Aborted[] = [];
  /** The log before this offset has been compacted at least once. */
  #cleanTo = 0;

  constructor(place: Pick<Partition, "topic" | "index" | "leader">, release: Release) {
    this.topic = place.topic;
    this.index = place.index;
    this.leader = place.leader;
    this.#release = release;
  }

  /** The first offset of the oldest open transaction, or the log end offset. */
  get lastStableOffset(): number {
    return Math.min(this.end, ...this.#open.values().map(([first]) => first?.offset ?? this.end));
  }

  hasOpen({ producerId, epoch }: ProducerIdAndEpoch): boolean {
    return this.#open.has(producerId) && this.#producers.get(producerId)?.epoch === epoch;
  }

  append(batch: RecordBatch): ErrorName {
    const { producerId, epoch, firstSequence, lastDelta } = batch;
    const known = this.#producers.get(producerId);
    if (known !== undefined && epoch < known.epoch) return "INVALID_PRODUCER_EPOCH";
    const before = known?.epoch === epoch ? known.batches : [];
    if (before.some((one) => one.firstSequence === firstSequence && one.lastDelta === lastDelta))
      return "NONE";
    const last = before.at(-1);
    if (firstSequence !== (last === undefined ? 0 : last.firstSequence + last.lastDelta + 1)) {
      if (known !== undefined) return "OUT_OF_ORDER_SEQUENCE_NUMBER";
      if (!this.#release.acceptsUnknownProducers) return "UNKNOWN_PRODUCER_ID";
    }
    this.#producers.set(producerId, { epoch, batches: [...before, batch].slice(-BATCHES_KEPT) });
    this.#open.set(producerId, [...(this.#open.get(producerId) ?? []), this.#store(batch, "open")]);
    return "NONE";
  }

  /** Commits or aborts a producer's open batches, regardless of their epoch. Returns the newly committed records. */
  decide(producerId: number, isCommit: boolean): readonly LogRecord[] {
    const open = (this.#open.get(producerId) ?? []).filter(({ state }) => state === "open");
    for (const stored of open) stored.state = isCommit ? "committed" : "aborted";
    return isCommit ? open.flatMap(({ batch }) => batch.records) : [];
  }

  /** Appends a transaction marker. One with a newer epoch fences the older epochs. */
  mark(identity: ProducerIdAndEpoch, isCommit: boolean): void {
    const { producerId, epoch } = identity;
    const [first] = this.#open.get(producerId) ?? [];
    const { offset } = this.#store(markerOf(identity, isCommit), "marker");
    this.#open.delete(producerId);
    if (first !== undefined && !isCommit)
      this.#aborted.push({ producerId, firstOffset: first.offset, lastOffset: offset });
    if (epoch > (this.#producers.get(producerId)?.epoch ?? -1))
      this.#producers.set(producerId, { epoch, batches: [] });
  }

  /** Returns whole batches, so the first may start before `offset`. */
  read(offset: number, options: { readonly isCommitted: boolean; readonly batchesMax: number }) {
    const end = options.isCommitted ? this.lastStableOffset : this.end;
    const batches = this.log
      .filter((one) => one.offset + one.batch.lastDelta >= offset && one.offset < end)
      .slice(0, options.batchesMax);
    const lastOffset = batches.at(-1)?.offset ?? -1;
    const aborted = this.#aborted.filter((one) => one.lastOffset >= offset && one.firstOffset <= lastOffset);
    return { batches, aborted: options.isCommitted ? aborted : [] };
  }

  /**
   * Compacts the first `share` of the stable log to the last committed record of each key. A producer's last batch is
   * retained even if empty. `isOverdue` means that `delete.retention.ms` has passed since the previous compaction, so
   * the tombstones and orphaned markers from before it are removed too.
   */
  compact(share: number, { isOverdue }: { readonly isOverdue: boolean }): void {
    // The active segment is never compacted.
    const to = Math.min(Math.floor(share * this.lastStableOffset), this.log.at(-1)?.offset ?? 0);
    const old = this.log.filter(({ offset }) => offset < to);
    const newest = new Map<string | undefined, LogRecord>();
    for (const { batch, state } of old)
      if (state === "committed")
        for (const record of batch.records) newest.set(record.key?.toString("hex"), record);
    const withData = new Set<number>();
    const kept = old.filter((stored) => {
      const { batch, state, offset } = stored;
      const isExpired = isOverdue && offset < this.#cleanTo;
      if (state === "marker") return withData.delete(batch.producerId) || !isExpired;
      const records = batch.records.filter(
        (record) =>
          newest.get(record.key?.toString("hex")) === record && !(isExpired && record.value === undefined),
      );
      const last = this.#producers.get(batch.producerId)?.batches.at(-1);
      const stays =
        records.length > 0 || (last?.epoch === batch.epoch && last.firstSequence === batch.firstSequence);
      stored.batch = { ...batch, records };
      if (stays) withData.add(batch.producerId);
      return stays;
    });
    this.log = [...kept, ...this.log.slice(old.length)];
    this.#aborted = this.#aborted.filter(({ lastOffset }) =>
      this.log.some((one) => one.offset === lastOffset),
    );
    this.#cleanTo = Math.max(this.#cleanTo, to);
  }

  toString(): string {
    return `${this.topic}/${this.index}`;
  }

  #store(batch: RecordBatch, state: StoredBatch["state"]): StoredBatch {
    const stored = { offset: this.end, batch, state };
    this.log.push(stored);
    this.end += batch.lastDelta + 1;
    return stored;
  }
}
