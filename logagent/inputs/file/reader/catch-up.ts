import { mayHideLines } from "../../../../conf/diagnostics/problems.ts";
import { nextFlushMs, timeoutsOfFile } from "../../../pipeline/rules/flush-timeouts.ts";
import type { Barrier } from "../../barrier.ts";
import type { Backlog, StopGoal } from "../../stop-goal.ts";
import type { OpenFile } from "../registry/open-file.ts";
import type { Stream } from "../stream/stream.ts";
import { metadataWaitProblems } from "../task/missing-metadata.ts";
import { bytesLeft, isUnlocated, knownSize } from "../task/stream-backlog.ts";
import { type Doubt, SearchCoverage } from "./search-coverage.ts";
import type { Shipping } from "./ship.ts";

/** At a final stop, an unfinished record is complete once its file has not grown for this long. */
const FINAL_QUIET_MS = 500;
/** A record that keeps growing, such as a progress bar, is waited for this long. */
const GROWING_WAIT_MS = 3_000;
/** Before a restart, a task that a rate limit holds back gets this long, so that its quiet files get their share. */
const LIMITED_WAIT_MS = 500;
/** A stop waits for one retry of a failed read. */
const FAILED_READS_MAX = 1;

/**
 * A task's progress toward one {@link StopGoal}. The task searches for its files once more, and `fixTargets` notes their sizes.
 * The usual polls do the shipping. Later bytes and later files are not waited for, so a busy writer can't delay a stop.
 */
export class CatchUp {
  readonly goal: StopGoal;
  readonly #shipping: Shipping;
  readonly #began: Barrier;
  readonly #coverage: SearchCoverage;
  /** The streams that have not reached their target. A target is infinite while the size is unknown. */
  #targets: Map<Stream, number> | undefined;
  #fixedAtMs = 0;

  constructor(goal: StopGoal, shipping: Shipping) {
    this.goal = goal;
    this.#shipping = shipping;
    const { clock } = shipping.context.deps;
    this.#began = { wallMs: clock.wallMs(), monotonicMs: clock.monotonicMs(), isUrgent: true };
    this.#coverage = new SearchCoverage(shipping.streams);
  }

  get hasTargets(): boolean {
    return this.#targets !== undefined;
  }

  /** Ends the waits that could outlast the stop. */
  begin(): void {
    const { streams, context, throttle } = this.#shipping;
    context.timing.nextMs = 0;
    if (this.goal.kind === "final") throttle?.abortWaits();
    for (const file of streams.files.values()) {
      // A write through mmap may not have changed the file's times.
      if (file.paddedTo !== undefined) file.recheck();
      if (file.failedReads === 0) continue;
      file.failedReads = FAILED_READS_MAX;
      file.pollAt(0);
    }
  }

  /** Call this after a search and a poll of all files. Does nothing if another scan may find more streams from before the stop. */
  fixTargets(doubts: readonly Doubt[]): void {
    const { streams, context } = this.#shipping;
    if (this.#coverage.add(this.#began, doubts) === undefined) return;
    this.#fixedAtMs = context.deps.clock.monotonicMs();
    this.#targets = new Map(streams.all.map((stream) => [stream, this.#targetOf(stream)]));
  }

  /** Whether the unfinished record at the end of an active file is to be shipped as a complete one. */
  endsRecordOf(file: OpenFile, nowMs: number): boolean {
    if (nowMs - file.grownAtMs < FINAL_QUIET_MS) return this.isOverdue(file, nowMs);
    return this.goal.kind === "final" || this.#owesRest(file);
  }

  /** Whether the stop has waited long enough for a record that keeps growing. */
  isOverdue(file: OpenFile, nowMs: number): boolean {
    const dueMs = Math.min(this.#fixedAtMs + GROWING_WAIT_MS, this.goal.untilMs - FINAL_QUIET_MS);
    return nowMs >= dueMs && this.#owesRest(file) && file.cursor.caughtUpAtMs >= this.#fixedAtMs;
  }

  /** Measures the backlog, and makes the polls and scans due that it waits for. */
  check(): Backlog {
    const errors = this.#errors;
    const targets = this.#targets;
    if (targets === undefined) return { bytes: undefined, isPending: true, errors };
    let bytes = 0;
    let isPending = false;
    for (const [stream, target] of targets) {
      if (target === Number.POSITIVE_INFINITY) targets.set(stream, this.#targetOf(stream));
      const left = bytesLeft(stream, this.#shipping.streams, target);
      if (left === 0 && !this.#hasUnknownSize(stream, target)) {
        targets.delete(stream);
        continue;
      }
      bytes += left;
      if (!this.#mayAdvance(stream, { hasErrors: errors.length > 0 })) continue;
      isPending = true;
      this.#hurry(stream);
    }
    const isKnown = bytes > 0 || targets.size === 0;
    return { bytes: isKnown ? bytes : undefined, isPending: isPending && !this.#isLeftToLimit, errors };
  }

  /** Call this when the files are closed. Bytes that were written during a stop remain too. */
  remainder(): Backlog {
    const backlog = { ...this.check(), isPending: false };
    if (this.goal.kind === "once") return backlog;
    const { streams } = this.#shipping;
    const bytes = streams.all.reduce((sum, stream) => sum + bytesLeft(stream, streams), 0);
    return bytes > 0 ? { ...backlog, bytes } : backlog;
  }

  get #errors(): Backlog["errors"] {
    const { problems, metadata } = this.#shipping.context;
    const waits = metadataWaitProblems(this.#shipping.streams);
    return [...problems.all, ...waits, ...(metadata?.problems ?? [])].filter(mayHideLines);
  }

  get #isLeftToLimit(): boolean {
    const { throttle, context } = this.#shipping;
    if (this.goal.kind !== "restart" || throttle?.status.isHeldByRate !== true) return false;
    return context.deps.clock.monotonicMs() - this.#fixedAtMs >= LIMITED_WAIT_MS;
  }

  /** Whether an active file is short of a target that includes its unfinished record. */
  #owesRest({ stream, cursor }: OpenFile): boolean {
    return (
      this.goal.kind !== "restart" && stream.isActive && cursor.offset < (this.#targets?.get(stream) ?? 0)
    );
  }

  #targetOf(stream: Stream): number {
    return this.#awaitsSize(stream) ? Number.POSITIVE_INFINITY : knownSize(stream, this.#shipping.streams);
  }

  /** An archive has no size until it is open. The zeros of a preallocated file may hide text, unless a writer is still filling them. */
  #awaitsSize(stream: Stream): boolean {
    const file = this.#shipping.streams.files.get(stream);
    if (file === undefined) return stream.state === "queued";
    return this.goal.kind !== "restart" && file.mayHideText && file.grownAtMs <= this.#fixedAtMs;
  }

  #hasUnknownSize(stream: Stream, target: number): boolean {
    if (stream.checkpoint === undefined || !this.#shipping.streams.has(stream)) return false;
    if (this.#awaitsSize(stream)) return target === Number.POSITIVE_INFINITY;
    return isUnlocated(stream);
  }

  #mayAdvance(stream: Stream, { hasErrors }: { readonly hasErrors: boolean }): boolean {
    const { streams, context } = this.#shipping;
    const file = streams.files.get(stream);
    if (stream.shipment !== undefined || stream.cursor?.acks.isSettled === false) return true;
    // Overdue metadata may never arrive, but a final stop is the last chance for these lines.
    if (stream.checkpoint && context.settings.lacksMetadata(stream.checkpoint))
      return this.goal.kind === "final";
    if (file === undefined) {
      if (stream.state === "pending") return !hasErrors;
      return (
        stream.state === "queued" || !stream.isActive || this.#flushesBy(stream.lastClose?.flushAtMs ?? 0)
      );
    }
    const { checkpoint, failedReads, hasUnread, grownAtMs, flushed } = file;
    if (failedReads > FAILED_READS_MAX || context.settings.of(checkpoint).kind === "invalid") return false;
    if (file.cursor.encoding?.isDockerLocal) return false;
    if (hasUnread || !stream.isActive) return true;
    const timeouts = timeoutsOfFile(context.settings.rulesOf(checkpoint), checkpoint.path);
    return this.#flushesBy(grownAtMs + nextFlushMs(timeouts, flushed));
  }

  /** Whether an unfinished record whose timeout expires at `timeoutAtMs` is shipped before the agent exits. */
  #flushesBy(timeoutAtMs: number): boolean {
    return this.goal.kind !== "restart" || timeoutAtMs < this.goal.untilMs;
  }

  #hurry(stream: Stream): void {
    const { streams, context } = this.#shipping;
    const file = streams.files.get(stream);
    if (file === undefined) {
      if (this.goal.kind !== "restart") stream.lastClose &&= { ...stream.lastClose, flushAtMs: 0 };
      if (stream.isActive) context.timing.hurry();
      else if (!stream.isInFlight && stream.state !== "queued") context.timing.searchSoon();
      return;
    }
    const awaitsFlush = !file.hasUnread && file.size > file.cursor.offset;
    if (file.failedReads === 0 && (awaitsFlush || file.mayHideText)) file.pollAt(0);
  }
}
