import { type ByteRange, hasOffset, union } from "../../../../base/byte-ranges.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { getOrCompute } from "../../../../base/memoize.ts";
import { type RateLimitOptions, rateLimitText } from "../../../../conf/collect/volume-fields.ts";
import { problem } from "../../../../conf/diagnostics/problems.ts";
import { msOf } from "../../../files/times.ts";
import { NO_TOPIC } from "../../../outputs/output.ts";
import { BacklogBound } from "../../../pipeline/rules/backlog-bound.ts";
import { type Amount, RateLimit } from "../../../pipeline/rules/rate-limit.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { TaskStatus } from "../../task.ts";
import type { LogPath, Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";
import { podOfLog } from "../task/volume-source.ts";
import { FairQueue } from "./fair-queue.ts";
import type { Shipment } from "./read-chunk.ts";

/** Idle limits are dropped when the number of limits has doubled, but not below this number. */
const QUEUES_KEPT = 64;
const ABOUT_SKIPS = "skips";
const EVERYTHING: Amount = { bytes: Number.POSITIVE_INFINITY, lines: Number.POSITIVE_INFINITY };

/** A stream keeps its log's state when a new config or a new exactly-once session replaces the task. */
const boundsOfStreams = new WeakMap<Checkpoint, BacklogBound>();

/** The permission for one delivery. Disposing it refunds what is unused. */
export interface Permit extends Disposable {
  readonly share: Amount;
  /** See `PipelineInput`. */
  readonly skips: readonly ByteRange[] | undefined;
  /** Charges the limit for the delivery. */
  use(output: PipelineOutput): void;
}

/** Applies an entry's `rateLimit` to its files: each waits for its share, or skips lines if its log is too far behind. */
export class Throttle {
  readonly #options: RateLimitOptions;
  readonly #streams: Streams;
  /** By what `per` names. */
  readonly #queues = new Map<string, FairQueue>();
  #sweepAtSize = QUEUES_KEPT;
  readonly #bounds = new WeakMap<LogPath, BacklogBound>();
  /** The stored ranges that a cursor has not passed yet. After a crash, the same lines are skipped again. */
  readonly #skips = new WeakMap<Shipment["cursor"], readonly ByteRange[]>();
  /** The shipments that a limit has made wait or skip, and that are still running. */
  readonly #held = new Set<Shipment>();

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

  /** Resolves when the file may make its next delivery. Rejects with the reason of the shipment's signal. */
  async permit(shipment: Shipment): Promise<Permit> {
    const { stream, checkpoint, cursor, abort } = shipment;
    // The lines of a container that the entry doesn't select are only read to move the checkpoint.
    if (this.#streams.context.settings.topicOf(checkpoint) === NO_TOPIC) return freePermit(undefined);
    const queue = this.#queueOf(shipment);
    const bound = this.#boundOf(shipment);
    let skips = this.#options.maxBacklogBytes === undefined ? undefined : await this.#skipsAhead(shipment);
    const isSkipping = () => skips !== undefined && hasOffset(skips, cursor.offset);
    const isHeld = !isSkipping() && queue.isHolding;
    if (isHeld) this.#held.add(shipment);
    if (isHeld) skips = (await this.#skipExcess(shipment, queue, bound)) ?? skips;
    const share = isSkipping() ? undefined : await queue.take(this.#unreadBytes(stream), abort);
    if (isHeld || share === undefined) bound.held(this.#clock.monotonicMs());
    if (share === undefined) return freePermit(skips);
    let used: Amount = { bytes: 0, lines: 0 };
    return {
      share,
      skips,
      use({ spans, skippedRecords = 0, droppedBytes = 0 }) {
        used = {
          bytes: Math.max(0, spans.to - spans.from - (skippedRecords > 0 ? droppedBytes : 0)),
          lines: spans.count,
        };
      },
      [Symbol.dispose]: () => queue.limit.settle(share, used, this.#clock.monotonicMs()),
    };
  }

  get #clock() {
    return this.#streams.context.deps.clock;
  }

  /** Stores a skip if the log is too far behind. Returns the ranges to skip then. If that fails, the lines wait. */
  async #skipExcess(
    shipment: Shipment,
    queue: FairQueue,
    bound: BacklogBound,
  ): Promise<readonly ByteRange[] | undefined> {
    const { stream, checkpoint, cursor } = shipment;
    const { deps, problems, logger } = this.#streams.context;
    const log = {
      backlogBytes: this.#backlogBytes(stream),
      fileBytes: this.#unreadBytes(stream),
      behindSinceMs: this.#behindSinceMs(shipment),
      limitBytesPerSecond: queue.limit.bytesPerSecond,
      nowMs: this.#clock.monotonicMs(),
    };
    const bytes = bound.bytesToSkip(log, this.#options.maxBacklogBytes);
    if (bytes === 0) return undefined;
    const range = [cursor.offset, cursor.offset + bytes] as const;
    try {
      await deps.checkpoints.skips.append(checkpoint.id, { range, atMs: this.#clock.wallMs() });
    } catch (error) {
      if (errorCode(error) === undefined) throw error;
      problems.set(ABOUT_SKIPS, problem("skip-not-stored", { reason: errorMessage(error) }));
      return undefined;
    }
    problems.clear(ABOUT_SKIPS);
    logger.debug({ path: checkpoint.path, file: checkpoint.id, range }, "skipping lines for the rate limit");
    const skips = union([...(this.#skips.get(cursor) ?? []), range]);
    this.#skips.set(cursor, skips);
    return skips;
  }

  async #skipsAhead({ checkpoint, cursor }: Shipment): Promise<readonly ByteRange[]> {
    const { checkpoints } = this.#streams.context.deps;
    const known =
      this.#skips.get(cursor) ?? (await checkpoints.skips.rangesOf(checkpoint.id).catch(withoutSkips));
    const ahead = known.filter(([, to]) => to > cursor.offset);
    this.#skips.set(cursor, ahead);
    return ahead;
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
  #behindSinceMs({ file, checkpoint: { birthtimeNs, cameRoundAtMs = 0 } }: Shipment): number {
    const ageMs = this.#clock.wallMs() - Math.max(msOf(birthtimeNs), cameRoundAtMs);
    return Math.max(file.unreadSinceMs, this.#clock.monotonicMs() - ageMs);
  }

  #boundOf({ stream: { path }, checkpoint }: Shipment): BacklogBound {
    const bound = getOrCompute(
      this.#bounds,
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
    return getOrCompute(
      this.#queues,
      this.#keyOf(shipment),
      () => new FairQueue(new RateLimit(this.#options), this.#clock),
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

function freePermit(skips: Permit["skips"]): Permit {
  return { share: EVERYTHING, skips, use: () => undefined, [Symbol.dispose]: () => undefined };
}

/** If earlier skips are unreadable, their lines are shipped. A replay then repeats them. */
function withoutSkips(error: unknown): readonly ByteRange[] {
  if (errorCode(error) === undefined) throw error;
  return [];
}
