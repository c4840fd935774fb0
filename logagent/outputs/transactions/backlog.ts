import { chargeOf, splitByPartition } from "../batching/partitioner.ts";
import { type ShippedFile, type StagedChanges, type TopicStatus, topicsOf } from "../output.ts";
import type { SessionContext } from "./context.ts";
import type { BacklogState } from "./schedule.ts";
import { TopicBacklog, type TopicTxnBatch } from "./topic-backlog.ts";
import type { AdmittedDelivery } from "./txn-batch.ts";

/** Memory charged for a delivery without lines, so that their number is bounded too. */
const EMPTY_DELIVERY_BYTES = 1024;
/** A topic gets a fifth of the budget. A transaction takes at most half of that, so the next can fill meanwhile. */
const SHARE_OF_MEMORY = 1 / 10;
/** A transaction that timed out may have been too large for the link. It can then shrink to a single TxnBatch. */
const BATCHES_PER_TRANSACTION = 4;

interface Flush {
  /** Transaction batches and staged changes that are not settled yet. */
  readonly left: Set<object>;
  readonly resolve: () => void;
}

/** Everything that a session has accepted but not committed: lines by topic, and staged position changes. */
export class Backlog {
  readonly #context: SessionContext;
  readonly #onChange: () => void;
  /** The key is the names of the topics, joined with spaces. */
  readonly #topics = new Map<string, TopicBacklog>();
  /** The backlogs that write to each topic. */
  readonly #users = new Map<string, TopicBacklog[]>();
  readonly #unwanted = new WeakSet<ShippedFile>();
  readonly #flushes = new Set<Flush>();
  /** Maps to the time of staging, oldest first. */
  #staged = new Map<StagedChanges, number>();
  /** The staged changes in the open transaction. */
  #taken = new Map<StagedChanges, number>();
  #hasUnwanted = false;

  /** `onChange` is called when the next transaction may have become due earlier. */
  constructor(context: SessionContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
  }

  get inFlightBytes(): number {
    return this.#txnBatches().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get hasUnwanted(): boolean {
    return this.#hasUnwanted;
  }

  topicStatus(name: string): TopicStatus {
    const statuses = (this.#users.get(name) ?? []).map((backlog) => backlog.statusOf(name));
    const first = (kind: TopicStatus["kind"]) => statuses.find((status) => status.kind === kind);
    return first("waiting") ?? first("ready") ?? { kind: "unknown" };
  }

  state(): BacklogState<TopicTxnBatch> {
    const { deps, limits, budget, history } = this.#context;
    return {
      nowMs: deps.clock.monotonicMs(),
      topics: [...this.#topics.values().filter(({ isCandidate }) => isCandidate)],
      stagedSinceMs: this.#staged.values().next().value,
      lingerMs: this.#flushes.size > 0 ? 0 : limits.lingerMs,
      lingerFromMs: this.#flushes.size > 0 ? undefined : deps.flush?.dueMs.bind(deps.flush),
      chargedBytesMax: limits.bytes * history.sizeFactor,
      heldBytesMax: budget.limitBytes * SHARE_OF_MEMORY,
    };
  }

  /** Waits until the topic accepts lines and has memory. If the session ends or the file is abandoned, waits for `signal`. */
  async accept(
    delivery: AdmittedDelivery["delivery"],
    { signal }: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { destination, deps, budget, signal: ended } = this.#context;
    const topic = this.#backlogOf(topicsOf(delivery));
    const slices = delivery.spans.count === 0 ? [] : splitByPartition(delivery, destination, deps.rack);
    const chargedBytes = slices.length === 0 ? EMPTY_DELIVERY_BYTES : chargeOf(slices);
    const isPaused = () => ended.aborted || !topic.acceptsLines || this.#unwanted.has(delivery.file);
    while (!topic.tryAdmit(chargedBytes, isPaused)) {
      deps.flush?.hurry();
      await topic.admit(chargedBytes, { signal, isPaused });
      if (!isPaused()) break;
      budget.release(topic.account, chargedBytes);
    }
    if (topic.append({ delivery, slices, chargedBytes }, this.#txnBatchBytes)) this.#arrived();
  }

  stage(changes: StagedChanges): void {
    if (this.#staged.has(changes)) return;
    this.#staged.set(changes, this.#context.deps.clock.monotonicMs());
    this.#arrived();
  }

  /** Moves the staged changes into a transaction. `committed()` or `aborted()` must follow. */
  takeStaged(): readonly StagedChanges[] {
    [this.#taken, this.#staged] = [this.#staged, new Map()];
    return [...this.#taken.keys()];
  }

  committed(txnBatches: readonly TopicTxnBatch[]): void {
    const taken = [...this.#taken.keys()];
    // A flush keeps waiting for changes that were staged again in the meantime.
    this.#settled([...txnBatches, ...taken.filter((changes) => !this.#staged.has(changes))]);
    this.#taken.clear();
    for (const changes of taken) changes.committed();
    for (const txnBatch of txnBatches) txnBatch.backlog.committed(txnBatch);
  }

  aborted(): void {
    for (const [changes, sinceMs] of this.#staged)
      if (!this.#taken.has(changes)) this.#taken.set(changes, sinceMs);
    [this.#staged, this.#taken] = [this.#taken, new Map()];
  }

  /** Resolves when the current contents are committed or dropped. */
  flush(): Promise<void> {
    const left = new Set<object>([...this.#txnBatches(), ...this.#staged.keys(), ...this.#taken.keys()]);
    if (left.size === 0) return Promise.resolve();
    this.#onChange();
    return new Promise((resolve) => this.#flushes.add({ left, resolve }));
  }

  /** The lines stay queued until `dropUnwanted()`. */
  abandon(files: readonly ShippedFile[]): void {
    for (const file of files) this.#unwanted.add(file);
    this.#hasUnwanted = true;
    this.#onChange();
  }

  /** Must not be called while a transaction is open. */
  async dropUnwanted(): Promise<void> {
    this.#hasUnwanted = false;
    for (const topic of this.#topics.values()) {
      const before = [...topic.txnBatches];
      await topic.drop((file) => this.#unwanted.has(file));
      this.#settled(before.filter(({ chargedBytes }) => chargedBytes === 0));
    }
  }

  /** Call after the session has ended, with no batch in flight. */
  discard(): void {
    for (const topic of this.#topics.values()) topic.discard();
    for (const { resolve } of this.#flushes) resolve();
  }

  #arrived(): void {
    const { flush, clock } = this.#context.deps;
    this.#onChange();
    // `hurry()` can bring the flush time forward.
    void flush?.whenDue(clock.monotonicMs()).then(this.#onChange);
  }

  get #txnBatchBytes(): number {
    const { limits, budget, history } = this.#context;
    return Math.min(
      (limits.bytes * history.sizeFactor) / BATCHES_PER_TRANSACTION,
      budget.limitBytes * SHARE_OF_MEMORY,
    );
  }

  #txnBatches(): IteratorObject<TopicTxnBatch> {
    return this.#topics.values().flatMap(({ txnBatches }) => txnBatches);
  }

  #settled(settled: readonly object[]): void {
    for (const flush of this.#flushes) {
      for (const one of settled) flush.left.delete(one);
      if (flush.left.size > 0) continue;
      this.#flushes.delete(flush);
      flush.resolve();
    }
  }

  #backlogOf(names: readonly string[]): TopicBacklog {
    return this.#topics.getOrInsertComputed(names.join(" "), () => {
      const backlog = new TopicBacklog(names, this.#context, this.#onChange);
      for (const name of names) this.#users.getOrInsertComputed(name, () => []).push(backlog);
      return backlog;
    });
  }
}
