import type { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { Delivery, ShippedFile, TopicStatus } from "../output.ts";
import type { BatchLedger } from "./batch-ledger.ts";
import type { TopicInfo } from "./destination.ts";
import { Latch } from "./latch.ts";
import type { ByteAccount, MemoryBudget } from "./memory-budget.ts";
import {
  PartitionQueue,
  type QueueContext,
  type QueueHost,
  UNPREPARED_BYTES_MAX,
} from "./partition-queue.ts";
import {
  isSameLayout,
  type PartitionLayout,
  type PartitionSlice,
  type Placement,
  partitionHash,
  partitionOf,
} from "./partitioner.ts";
import { TopicHealth } from "./topic-health.ts";

/** Lines that were queued when the partition count or the racks changed. Later lines of the same paths must not overtake them. */
interface Leftover {
  readonly index: number;
  /** The layout before the change. */
  readonly layout: PartitionLayout;
  readonly paths: ReadonlySet<string>;
}

interface TopicContext extends QueueContext {
  readonly budget: MemoryBudget;
  readonly onFreed: (lines: BatchLedger) => void;
}

/** One topic's health and partition queues. A failing partition does not block the others. */
export class TopicQueues implements QueueHost {
  readonly name: string;
  readonly account: ByteAccount;
  /** Closed until the first metadata arrives, and while a required refresh keeps failing. */
  readonly admission = new Latch();
  readonly #context: TopicContext;
  /** Queues are never removed, because a new one would reuse sequence numbers. */
  readonly #queues = new Map<number, PartitionQueue>();
  readonly #leftovers = new Set<Leftover>();
  readonly #unwanted = new WeakSet<ShippedFile>();
  /** The entries whose latest delivery was rack-aware. */
  readonly #rackAware = new Set<ShippedFile["entry"]>();
  readonly #warned = new Set<string>();
  readonly #health: TopicHealth;
  #metadataVersion = 0;
  #waitingDeliveries = 0;
  /** A task has abandoned the topic, and nothing has been delivered since. */
  #isLetGo = false;

  constructor(name: string, context: TopicContext) {
    this.name = name;
    this.#context = context;
    this.account = context.budget.newAccount(() => this.#stuckBytes());
    this.#health = new TopicHealth(name, {
      ...context,
      isUnused: () => this.#isUnused,
      onUpdate: (info, previous) => this.#onMetadata(info, previous),
      onError: (error) => this.#onMetadataError(error),
    });
  }

  get status(): TopicStatus {
    const { status } = this.#health;
    return status.kind === "ready" && !this.admission.isOpen ? { kind: "unknown" } : status;
  }

  get info(): TopicInfo {
    return this.#health.info;
  }

  get metadataVersion(): number {
    return this.#metadataVersion;
  }

  get isFailing(): boolean {
    return this.#health.isFailing;
  }

  /** Call when a delivery starts to wait for this topic, and call {@link endDelivery} when it stops. */
  beginDelivery({ file, isRackAware }: Delivery): void {
    if (isRackAware) this.#rackAware.add(file.entry);
    else if (this.#rackAware.size > 0) this.#rackAware.delete(file.entry);
    this.#isLetGo = false;
    this.#waitingDeliveries += 1;
    if (this.#health.isStale || this.#health.isExpired) void this.#health.refresh();
  }

  endDelivery(): void {
    this.#waitingDeliveries -= 1;
  }

  /** Whether the target partitions accept these lines now. */
  hasRoomFor(slices: readonly PartitionSlice[]): boolean {
    if (!this.admission.isOpen) return false;
    // Fast path: no partition can be blocked or full, so skip the per-slice checks.
    if (!this.#mayBlock && this.account.heldBytes < UNPREPARED_BYTES_MAX) return true;
    return slices.every(
      (slice) =>
        this.#accepts(slice.delivery.file, slice) &&
        this.#queues.get(partitionOf(slice, this.info))?.isFull !== true,
    );
  }

  /** The slices' memory must have been acquired for `account`. */
  append(slices: readonly PartitionSlice[]): void {
    for (const slice of slices) {
      this.#context.deps.rack?.record(slice, this.info);
      this.#queue(partitionOf(slice, this.info)).append(slice.delivery, slice.lineOverheadBytes);
    }
  }

  /** Whether the partition for this file and key accepts lines now. */
  canAccept(file: ShippedFile, key: Uint8Array | undefined): boolean {
    const isRackAware = key === undefined && this.#rackAware.has(file.entry);
    const localRacks = isRackAware ? this.#context.deps.rack?.names : undefined;
    return this.admission.isOpen && this.#accepts(file, { hash: partitionHash(file, key), localRacks });
  }

  /** Resolves when every line accepted so far has left its queue. */
  async drain(): Promise<void> {
    await Promise.all(this.#queues.values().map((queue) => queue.drain()));
  }

  abandon(files: readonly ShippedFile[]): void {
    this.#isLetGo = true;
    for (const file of files) this.#unwanted.add(file);
    if (files.length > 0) for (const queue of this.#queues.values()) queue.abandon();
    this.#clearFailuresIfUnused();
  }

  /** Rejects all waiters and discards the queues. Called when the sink closes. */
  fail(reason: unknown): void {
    this.admission.fail(reason);
    for (const queue of this.#queues.values()) queue.discard();
  }

  refresh(): void {
    this.#health.invalidate();
  }

  hasRoomAgain(): void {
    this.#context.budget.wake();
  }

  isWanted(file: ShippedFile): boolean {
    return !this.#unwanted.has(file);
  }

  setFailure(scope: number | "topic", error: DeliveryError | undefined): void {
    this.#health.setFailure(scope, error);
    this.#context.budget.wake();
  }

  freed(lines: BatchLedger): void {
    this.#context.onFreed(lines);
    this.#context.budget.release(this.account, lines.chargedBytes);
    this.#clearFailuresIfUnused();
  }

  #accepts(file: ShippedFile, placement: Placement): boolean {
    if (!this.#mayBlock) return true;
    const target = partitionOf(placement, this.info);
    const isOvertaken = ({ index, layout, paths }: Leftover) =>
      index !== target && paths.has(file.path) && partitionOf(placement, layout) === index;
    return this.#queues.get(target)?.isStuck !== true && !this.#leftovers.values().some(isOvertaken);
  }

  get #mayBlock(): boolean {
    return this.isFailing || this.#leftovers.size > 0;
  }

  get #isUnused(): boolean {
    return (
      this.#context.signal.aborted ||
      (this.#isLetGo && this.account.heldBytes + this.#waitingDeliveries === 0)
    );
  }

  #clearFailuresIfUnused(): void {
    if (this.isFailing && this.#isUnused) this.#health.forgetFailures();
  }

  #stuckBytes(): number {
    if (!this.isFailing) return 0;
    const ledgers = this.#queues.values().flatMap((queue) => (queue.isStuck ? queue.ledgers : []));
    return ledgers.reduce((sum, { chargedBytes }) => sum + chargedBytes, 0);
  }

  #queue(index: number): PartitionQueue {
    return this.#queues.getOrInsertComputed(index, () => new PartitionQueue(this, index, this.#context));
  }

  #onMetadataError(error: DeliveryError): void {
    this.#context.deps.observer?.onError({ topic: this.name, code: error.code });
    if (!this.#health.isStale) return;
    this.admission.close();
    this.setFailure("topic", error);
  }

  #onMetadata(info: TopicInfo, previous: TopicInfo | undefined): void {
    const { logger } = this.#context.deps;
    const hasChanged = previous !== undefined && !isSameLayout(info, previous);
    for (const queue of this.#queues.values()) {
      if (hasChanged) void this.#preserveOrder(queue, previous);
      queue.wake();
    }
    this.#metadataVersion += 1;
    this.admission.open();
    this.setFailure("topic", undefined);
    for (const warning of info.warnings.filter((one) => !this.#warned.has(one))) {
      this.#warned.add(warning);
      logger.warn({ topic: this.name, warning }, "topic can lose acknowledged records if one broker fails");
    }
  }

  async #preserveOrder(queue: PartitionQueue, layout: PartitionLayout): Promise<void> {
    const paths = new Set(
      queue.ledgers.values().flatMap((ledger) => ledger.ranges().map(({ file }) => file.path)),
    );
    const leftover = { index: queue.index, layout, paths };
    this.#leftovers.add(leftover);
    await queue.drain();
    this.#leftovers.delete(leftover);
    this.#context.budget.wake();
  }
}
