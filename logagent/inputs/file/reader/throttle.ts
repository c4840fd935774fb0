import { hasOffset } from "../../../../base/byte-ranges.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import {
  limitsDroppedBytes,
  type RateLimitOptions,
  rateLimitText,
} from "../../../../conf/collect/volume-fields.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { msOf } from "../../../files/times.ts";
import { NO_TOPIC } from "../../../outputs/output.ts";
import { BacklogBound } from "../../../pipeline/rules/backlog-bound.ts";
import type { Amount } from "../../../pipeline/rules/rate-limit.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { streamIdOf } from "../../../state/checkpoints/stream-ids.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import type { TaskStatus } from "../../task.ts";
import type { LogPath, Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";
import { podOfLog } from "../task/volume-source.ts";
import { Account, FairQueue } from "./fair-queue.ts";
import type { Shipment } from "./read-chunk.ts";

/** Idle limits are dropped when the number of limits has doubled, but not below this number. */
const QUEUES_KEPT = 64;
const ABOUT_SKIPS = "skips";
const EVERYTHING: Amount = { bytes: Number.POSITIVE_INFINITY, lines: Number.POSITIVE_INFINITY };

/** A stream keeps its log's state when a new config or a new exactly-once session replaces the task. */
const boundsOfStreams = new WeakMap<Checkpoint, BacklogBound>();

/** The permission for one delivery. Disposing it refunds everything if no delivery was accepted. */
export interface Permit extends Disposable {
  readonly share: Amount;
  /** Refunds the rest of the share. Call this before the delivery, which may wait for the sink. False: the records need another permit. */
  use(output: PipelineOutput): boolean;
}

const FREE: Permit = { share: EVERYTHING, use: () => true, [Symbol.dispose]: () => undefined };

/** Applies an entry's `rateLimit` to its files: each waits for its share, or skips lines if its log is too far behind. */
export class Throttle {
  readonly #options: RateLimitOptions;
  readonly #streams: Streams;
  /** By what `per` names. */
  readonly #queues = new Map<string, FairQueue>();
  #sweepAtSize = QUEUES_KEPT;
  readonly #bounds = new WeakMap<LogPath, BacklogBound>();
  readonly #accounts = new WeakMap<LogPath, Account>();
  /** What each log's last delivery read. Logs that share a limit can have lines of very different lengths. */
  readonly #lastReads = new WeakMap<LogPath, Amount>();
  /** The shipments that a limit has made wait or skip, and that are still running. */
  readonly #held = new Set<Shipment>();
  readonly #warned = new WeakSet<Stream>();

  constructor(options: RateLimitOptions, streams: Streams) {
    this.#options = options;
    this.#streams = streams;
  }

  get status(): Pick<TaskStatus, "isHeldByRate" | "heldBy"> {
    const logs = [...this.#held].map(({ stream }) => ({
      path: stream.logPath,
      bytes: this.#backlogBytes(stream),
    }));
    const [furthest] = logs.filter(({ bytes }) => bytes > 0).sort((a, b) => b.bytes - a.bytes);
    if (furthest === undefined) return {};
    return { isHeldByRate: true, heldBy: { limit: rateLimitText(this.#options), ...furthest } };
  }

  ended(shipment: Shipment): void {
    this.#held.delete(shipment);
  }

  /** Ends the shipments that a limit holds back. Their files ask for a permit again at the next poll. */
  abortWaits(): void {
    for (const { abort, file } of this.#held) {
      abort.abort(new Error("the rate limit no longer applies"));
      file.pollAt(0);
    }
  }

  /** Resolves when the file may make its next delivery. Rejects with the reason of the shipment's signal. */
  async permit(shipment: Shipment): Promise<Permit> {
    const { stream, checkpoint, cursor, abort } = shipment;
    const { settings, deps } = this.#streams.context;
    // The lines of a container that the entry doesn't select are only read to move the checkpoint.
    if (settings.topicOf(checkpoint) === NO_TOPIC) return FREE;
    if (deps.stopGoal?.()?.kind === "final") return FREE;
    const queue = this.#queueOf(shipment);
    const bound = this.#boundOf(shipment);
    const isSkipping = () =>
      hasOffset(deps.checkpoints.skips.aheadOf(streamIdOf(checkpoint)) ?? [], cursor.offset);
    const account = this.#accounts.getOrInsertComputed(stream.path, () => new Account());
    const isHeld = !isSkipping() && queue.isHolding(account);
    if (isHeld) {
      this.#held.add(shipment);
      if (this.#options.per === "file") this.#streams.series.throttled(shipment.file);
      await this.#skipExcess(shipment, queue, bound);
    }
    // A larger share would be missing for the other files until this one has read its chunk.
    const wantedBytes = Math.min(this.#unreadBytes(stream), SMALL_CHUNK_BYTES);
    const need = queue.limit.needOf(wantedBytes, this.#lastReads.get(stream.path));
    const share = isSkipping() ? undefined : await queue.take(account, need, abort);
    if (isHeld || share === undefined) bound.held(this.#clock.monotonicMs());
    return share === undefined ? FREE : this.#permitFor(shipment, queue, account, share);
  }

  #permitFor({ cursor, stream }: Shipment, queue: FairQueue, account: Account, share: Amount): Permit {
    const countsDropped = limitsDroppedBytes(this.#streams.context.entry);
    const { offset } = cursor;
    let charged: Amount | undefined;
    return {
      share,
      use: ({ spans: { from, to, count }, droppedRecords, droppedBytes = 0 }) => {
        const cost = { bytes: Math.max(0, to - from - (countsDropped ? 0 : droppedBytes)), lines: count };
        if (!queue.spend(account, cost)) return false;
        charged = cost;
        queue.refund(account);
        const read = { bytes: to - from, lines: count + droppedRecords };
        queue.limit.observe({ read, charged });
        this.#lastReads.set(stream.path, read);
        return true;
      },
      [Symbol.dispose]: () => queue.refund(account, cursor.offset === offset ? charged : undefined),
    };
  }

  get #clock() {
    return this.#streams.context.deps.clock;
  }

  /** Stores a skip if the log is too far behind. If that fails, the lines wait. */
  async #skipExcess(shipment: Shipment, queue: FairQueue, bound: BacklogBound): Promise<void> {
    const { stream, checkpoint, cursor } = shipment;
    const { deps, problems, logger } = this.#streams.context;
    if (deps.stopGoal?.() !== undefined || this.#isLastCopyOfEndedLog(shipment)) return;
    const log = {
      backlogBytes: this.#backlogBytes(stream),
      fileBytes: this.#unreadBytes(stream),
      behindSinceMs: this.#behindSinceMs(shipment),
      limitBytesPerSecond: queue.limit.fileBytesPerSecond,
      nowMs: this.#clock.monotonicMs(),
    };
    const bytes = bound.bytesToSkip(log, this.#options.maxBacklogBytes);
    if (bytes === 0) return;
    const range = [cursor.offset, cursor.offset + bytes] as const;
    try {
      const skip = { range, atMs: this.#clock.wallMs(), path: checkpoint.path };
      await deps.checkpoints.skips.append(streamIdOf(checkpoint), skip);
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      problems.set(ABOUT_SKIPS, problem("skip-not-stored", { reason: errorMessage(error) }));
      return;
    }
    problems.clear(ABOUT_SKIPS);
    if (!this.#warned.has(stream))
      logger.warn(
        { path: checkpoint.path, file: checkpoint.id, range },
        "backlog exceeds rateLimit.maxBacklogBytes, so lines are skipped (logged once per file)",
      );
    this.#warned.add(stream);
  }

  /** No replay could send what is skipped of a deleted file. That is worth it only to reach the lines of a newer file. */
  #isLastCopyOfEndedLog({ stream }: Shipment): boolean {
    const isDeleted = (one: Stream) => {
      const file = this.#streams.files.get(one);
      return file !== undefined && (file.isDeleted || file.isBuffered);
    };
    return isDeleted(stream) && stream.path.streams.every((one) => !one.isActive || isDeleted(one));
  }

  #backlogBytes({ path }: Stream): number {
    return path.streams.reduce((sum, stream) => sum + this.#unreadBytes(stream), 0);
  }

  #unreadBytes(stream: Stream): number {
    const { checkpoint, cursor } = stream;
    if (checkpoint === undefined || (!stream.isOpen && stream.state !== "queued")) return 0;
    const size = Math.max(this.#streams.files.get(stream)?.size ?? 0, checkpoint.seen);
    return Math.max(0, size - (cursor?.offset ?? checkpoint.offset));
  }

  /** If this task has never been at the file's end, only the file's creation limits the age of its backlog. */
  #behindSinceMs({ file, stream, checkpoint: { birthtimeNs, reusedAtMs = 0 } }: Shipment): number {
    // A copy or an archive is younger than its lines.
    if (!stream.isActive) return file.unreadSinceMs;
    const ageMs = this.#clock.wallMs() - Math.max(msOf(birthtimeNs), reusedAtMs);
    return Math.max(file.unreadSinceMs, this.#clock.monotonicMs() - ageMs);
  }

  #boundOf({ stream: { path }, checkpoint }: Shipment): BacklogBound {
    const bound = this.#bounds.getOrInsertComputed(
      path,
      () => boundsOfStreams.get(checkpoint) ?? new BacklogBound(),
    );
    boundsOfStreams.set(checkpoint, bound);
    return bound;
  }

  #queueOf(shipment: Shipment): FairQueue {
    if (this.#queues.size >= this.#sweepAtSize) {
      const nowMs = this.#clock.monotonicMs();
      for (const [key, { limit }] of this.#queues) if (limit.isIdle(nowMs)) this.#queues.delete(key);
      this.#sweepAtSize = Math.max(QUEUES_KEPT, 2 * this.#queues.size);
    }
    return this.#queues.getOrInsertComputed(
      this.#keyOf(shipment),
      () => new FairQueue(this.#options, this.#clock),
    );
  }

  /** A file is limited by the path of its log, so rotation gives it no new allowance. */
  #keyOf({ stream: { logPath }, checkpoint }: Shipment): string {
    const { per = "entry" } = this.#options;
    if (per === "entry") return "";
    const pod = per === "file" ? undefined : podOfLog(logPath, this.#streams.context.settings.of(checkpoint));
    if (pod === undefined) return logPath;
    return per === "pod" ? `${pod.namespace}/${pod.pod}` : pod.namespace;
  }
}
