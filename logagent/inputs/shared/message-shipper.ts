import { hostname } from "node:os";
import { untilAborted } from "../../../base/async/abort.ts";
import { type BackoffLimits, doubledMs } from "../../../base/async/backoff.ts";
import { TimeSlice } from "../../../base/async/slice.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { rateLimitText } from "../../../conf/collect/volume-fields.ts";
import { definitionOf, mayHideLines, type Problem, problem } from "../../../conf/diagnostics/problems.ts";
import { topicProblems } from "../../outputs/output.ts";
import type { Message, MessageParser } from "../../pipeline/messages/message.ts";
import { MessageRules, type ProcessedMessage } from "../../pipeline/messages/message-rules.ts";
import { RateLimit } from "../../pipeline/rules/rate-limit.ts";
import { RuleScheduler } from "../../pipeline/scheduling/rule-scheduler.ts";
import type { Backlog } from "../stop-goal.ts";
import type { MessageDeps, TaskStatus } from "../task.ts";
import { type Chunk, SMALL_CHUNK_BYTES } from "./chunk-pool.ts";
import { MessageBatch } from "./message-batch.ts";
import { MessageLedger, type Progress } from "./message-ledger.ts";
import { Problems } from "./problems.ts";
import { RecentSenders } from "./recent-senders.ts";
import { RedactionCounts } from "./redaction-counts.ts";
import { RefusedLines } from "./refused-lines.ts";
import { newTotals, type TailTotals } from "./totals.ts";
import type { Source } from "./volume-meter.ts";

/** Backoff after an unexpected error, the same as for files. */
const RETRY: BackoffLimits = { baseMs: 1_000, maxMs: 30_000 };
/** A wait for the rate limit notices a final stop within this time. */
const LIMIT_SLEEP_MAX_MS = 1_000;

export interface ShipperOptions<Mark, Input extends Message<Mark>> {
  /** The input's name in log messages, as in "problem with the journal". */
  readonly source: string;
  /** All messages up to this mark are acknowledged, permanently rejected or dropped. Marks may be skipped. */
  readonly onAcked?: (mark: Mark) => void;
  /** For inputs whose timestamp and attributes are part of the text. Add it to inputs/parsers.ts too. */
  readonly parser?: MessageParser<Input>;
}

/** A delivery that is being assembled. */
interface Draft<Mark> {
  batch?: MessageBatch;
  progress?: Progress<Mark>;
  /** The messages that `progress` covers. Counted once the sink accepts them, so that a retry doesn't count twice. */
  readonly processed: ProcessedMessage[];
  /** The size of those that the rules dropped. */
  droppedBytes: number;
  readonly readAtMs: number;
}

/**
 * Ships the messages of one task: rules, rate limit, delivery, acks and stats. The task reads messages, calls `ship()`,
 * and checkpoints the marks that `onAcked` reports.
 */
export class MessageShipper<Mark, Input extends Message<Mark> = Message<Mark>> {
  readonly logger: Logger;
  /** The task adds its own problems. */
  readonly problems: Problems;
  /** The task adds its losses. Byte counts are message bytes. */
  readonly totals: TailTotals = newTotals();
  readonly #entry: Entry;
  readonly #topics: readonly string[];
  readonly #source: Source;
  readonly #deps: MessageDeps;
  readonly #rules: MessageRules<Input>;
  readonly #scheduler: RuleScheduler;
  readonly #rateLimit: RateLimit | undefined;
  readonly #senders = new RecentSenders();
  readonly #ledger: MessageLedger<Mark>;
  readonly #redactions: RedactionCounts;
  readonly #refused: RefusedLines;
  readonly #stopping = new AbortController();
  #stopped: Promise<void> | undefined;
  /** The index of the first message of the current `ship()` call that the sink has not fully accepted. */
  #next = 0;
  /** Consecutive failures. */
  #failures = 0;

  /** Throws PatternError. */
  constructor(entry: Entry, deps: MessageDeps, { source, onAcked, parser }: ShipperOptions<Mark, Input>) {
    const { path, topic, fields, rateLimit } = entry;
    const { ip, partitionBy, hashKey, clock } = deps;
    this.#entry = entry;
    this.#topics = topicsOfEntry(entry);
    this.#source = { entry: path, path, topic };
    this.#deps = deps;
    this.logger = deps.logger.child({ entry: path, topic });
    this.problems = new Problems(this.logger, source);
    this.#scheduler = new RuleScheduler(deps);
    const origin = { ip, host: deps.machineName ?? hostname(), path, fields };
    this.#rules = new MessageRules(entry, origin, { parser, budget: this.#scheduler.budget, hashKey });
    this.#rateLimit = rateLimit === undefined ? undefined : new RateLimit(rateLimit);
    this.#redactions = new RedactionCounts(entry.redact);
    this.#refused = new RefusedLines({
      entry,
      clock,
      onMissing: deps.onMissing,
      logger: this.logger,
      problems: this.problems,
    });
    this.#ledger = new MessageLedger({
      sender: { ip, partitionBy, path, entry: path },
      totals: this.totals,
      onAcked: onAcked ?? (() => undefined),
      onRejected: (id, refused) => this.#refused.add({ id, path }, refused),
    });
  }

  /** Aborted as soon as `stop()` is called. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  /** If false, the input need not extract attributes. */
  get usesAttributes(): boolean {
    return this.#rules.usesAttributes;
  }

  /**
   * Resolves when the sink has accepted the messages, not when they are acknowledged. Waits indefinitely for the rate
   * limit and for memory. Unexpected errors are reported and retried. Not reentrant. Rejects only with the reason of
   * `signal`.
   */
  async ship(messages: readonly Input[]): Promise<void> {
    const { clock } = this.#deps;
    const { signal } = this;
    const slice = new TimeSlice(clock);
    for (const { bytes } of messages) this.totals.bytesRead += bytes.length;
    for (this.#next = 0; this.#next < messages.length;) {
      signal.throwIfAborted();
      const end = await this.#allowedEnd(messages, this.#next);
      while (this.#next < end) await this.#tryToShip(messages.slice(this.#next, end), slice);
    }
  }

  /** Advances without shipping a message. `onAcked` gets the mark in order. Don't call while `ship()` runs. */
  advanceTo(mark: Mark): void {
    if (!this.signal.aborted) this.#ledger.addProgress({ mark, bytes: 0 });
  }

  /** `unreadBytes` is the input's backlog that has not been passed to `ship()` yet. */
  status(source: { readonly isStarting: boolean; readonly unreadBytes: number }): TaskStatus {
    const { path, topic, rateLimit } = this.#entry;
    const bytesBehind = source.unreadBytes + this.totals.bytesRead - this.totals.bytesAcked;
    const waiting = topicProblems(this.#deps.sink, this.#topics);
    const running = waiting.length > 0 ? "waiting" : "running";
    const nowMs = this.#deps.clock.monotonicMs();
    this.#refused.clearIfOver();
    return {
      path,
      topic,
      topics: [...new Set(this.#topics)],
      state: this.signal.aborted ? "stopped" : source.isStarting ? "starting" : running,
      problems: [...waiting, ...this.problems.list(), ...this.#scheduler.problems],
      ...(rateLimit &&
        this.#rateLimit?.isThrottling(nowMs) && {
          isHeldByRate: true,
          heldBy: { limit: rateLimitText(rateLimit), path, bytes: bytesBehind, topSender: this.#senders.top },
        }),
      ...NO_FILES,
      ...this.totals,
      ...this.#redactions.status,
      bytesBehind,
      oldestUnackedAgeMs: nowMs - (this.#ledger.oldestReadAtMs ?? nowMs),
    };
  }

  /** Whether the agent is about to restart, and leaves the messages that wait for the rate limit to its next run. */
  get isLeftToLimit(): boolean {
    const { stopGoal, clock } = this.#deps;
    return stopGoal?.()?.kind === "restart" && this.#rateLimit?.isThrottling(clock.monotonicMs()) === true;
  }

  /** See `InputTask`. `bytes` is the input's part of the {@link Backlog}. */
  catchUp(bytes: number | undefined, inputProblems: Iterable<Problem> = []): Backlog {
    this.#deps.flush?.hurry();
    const errors = [...inputProblems, ...this.problems.all].filter(
      (one) => mayHideLines(one) || definitionOf(one.code).isPositionUnsaved,
    );
    const isPending = bytes === undefined ? errors.length === 0 : bytes > 0 && !this.isLeftToLimit;
    return { bytes, isPending, errors };
  }

  /**
   * Aborts `ship()`. With `drain`, waits for acks until the signal is aborted. `onAcked` is not called after this
   * resolves. Idempotent.
   */
  stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopped ??= this.#stop(options);
    return this.#stopped;
  }

  async #stop(options: { readonly drain: boolean; readonly signal: AbortSignal }): Promise<void> {
    this.#stopping.abort(new Error("the task is stopping"));
    this.#deps.flush?.hurry();
    try {
      if (options.drain) await untilAborted(this.#ledger.whenSettled(), options);
    } catch (error) {
      if (!options.signal.aborted) throw error;
      this.logger.warn(
        "task stopped before everything was acknowledged; unacknowledged lines will be resent",
      );
    }
    this.#deps.sink.abandon?.({ topics: this.#topics, files: this.#ledger.close() });
  }

  /** Waits until the rate limit admits a message, and returns the end index of the admitted messages. */
  async #allowedEnd(messages: readonly Input[], first: number): Promise<number> {
    const { clock } = this.#deps;
    if (this.#rateLimit === undefined) return messages.length;
    let allowed = this.#rateLimit.allowance(clock.monotonicMs());
    while (allowed.waitMs > 0) {
      if (this.#deps.stopGoal?.()?.kind === "final") return messages.length;
      await clock.sleep(Math.min(allowed.waitMs, LIMIT_SLEEP_MAX_MS), { signal: this.signal });
      allowed = this.#rateLimit.allowance(clock.monotonicMs());
    }
    let [end, bytes] = [first, 0];
    while (end < messages.length && end - first < allowed.lines && bytes < allowed.bytes)
      bytes += messages[end++]?.bytes.length ?? 0;
    this.#rateLimit.consume({ bytes, lines: end - first }, clock.monotonicMs());
    for (const message of messages.slice(first, end))
      this.#senders.add(
        message.sender,
        this.#rateLimit.secondsFor({ bytes: message.bytes.length, lines: 1 }),
      );
    return end;
  }

  /** After an error, returns only when the backoff has elapsed. */
  async #tryToShip(messages: readonly Input[], slice: TimeSlice): Promise<void> {
    const { chunks, clock } = this.#deps;
    const { signal } = this;
    try {
      // Blocks while the agent is short of memory.
      const chunk = await chunks.acquire(SMALL_CHUNK_BYTES, { signal });
      await this.#shipIn(chunk, messages, slice).finally(() => chunks.release(chunk));
    } catch (error) {
      signal.throwIfAborted();
      this.problems.set(
        "shipping",
        problem("message-shipping-failed", { reason: errorMessage(error) }),
        error,
      );
      await clock.sleep(doubledMs(this.#failures++, RETRY), { signal });
    }
  }

  async #shipIn(chunk: Chunk, messages: readonly Input[], slice: TimeSlice): Promise<void> {
    const readAtMs = this.#deps.clock.wallMs();
    const readAt = new Date(readAtMs).toISOString();
    let draft: Draft<Mark> = { processed: [], droppedBytes: 0, readAtMs };
    for (const message of messages) {
      let processed: ProcessedMessage;
      try {
        processed = this.#rules.isCostly
          ? await this.#schedule(message, readAt)
          : this.#rules.apply(message, readAt);
      } catch (error) {
        // Don't hold back the earlier messages while this one is retried.
        await this.#deliver(draft);
        throw error;
      }
      for (const record of processed.records) {
        if (!draft.batch?.accepts(record.id, message.offset)) {
          await this.#deliver(draft);
          draft = { processed: [], droppedBytes: 0, readAtMs };
        }
        draft.batch ??= new MessageBatch(record.id, message.offset, chunk);
        draft.batch.add(record, message.offset, processed);
      }
      draft.processed.push(processed);
      if (processed.records.length === 0) draft.droppedBytes += message.bytes.length;
      draft.progress = { mark: message.mark, bytes: (draft.progress?.bytes ?? 0) + message.bytes.length };
      if (!this.#rules.isCostly && slice.isOver) await slice.yieldTurn({ signal: this.signal });
    }
    await this.#deliver(draft);
  }

  #schedule(message: Input, readAt: string): Promise<ProcessedMessage> {
    const rules = this.#rules;
    const run = { inline: () => rules.apply(message, readAt), job: () => rules.job(message, readAt) };
    return this.#scheduler.run(run, this);
  }

  async #deliver({ batch, progress, processed, droppedBytes, readAtMs }: Draft<Mark>): Promise<void> {
    const { sink, flush, meter, clock } = this.#deps;
    const { topic, headers, customHeaders, compression, partitioner } = this.#entry;
    const stripeSize = partitioner === "round-robin" ? STRIPE_MESSAGES : undefined;
    this.signal.throwIfAborted();
    if (batch !== undefined) {
      const { spans } = batch;
      const onSettled = meter?.shipping(this.#source, spans, this.#topics);
      const file = this.#ledger.enter(batch.id, spans, clock.monotonicMs(), onSettled);
      if (progress !== undefined) this.#ledger.addProgress(progress);
      try {
        await sink.deliver(
          {
            topic,
            topics: this.#topics,
            file,
            spans,
            readAtMs,
            headers,
            customHeaders,
            stripeSize,
            isRackAware: partitioner === "rack-aware",
            compression,
          },
          { signal: this.signal },
        );
      } catch (error) {
        this.#ledger.withdraw();
        throw error;
      }
      flush?.delivered(clock.monotonicMs());
    } else if (progress !== undefined) this.#ledger.addProgress(progress);
    if (progress === undefined) return;
    for (const one of processed) this.#count(one);
    this.totals.bytesWithheld += droppedBytes;
    meter?.count(this.#source, {
      readBytes: progress.bytes,
      readLines: processed.length,
      withheldBytes: droppedBytes,
      withheldLines: processed.reduce((sum, { records }) => sum + Number(records.length === 0), 0),
    });
    this.#next += processed.length;
    this.#failures = 0;
    this.problems.clear("shipping");
  }

  #count({ records, isSampledOut, truncatedBytes, hasParseError, redactions }: ProcessedMessage): void {
    const { totals } = this;
    if (isSampledOut) totals.linesSampled += 1;
    else if (records.length === 0) totals.linesDropped += 1;
    else totals.linesCut += records.length - 1;
    totals.recordsEmitted += records.length;
    if (hasParseError) totals.parseFailures += records.length;
    if (truncatedBytes > 0) totals.linesTruncated += 1;
    totals.bytesTruncated += truncatedBytes;
    this.#redactions.add(redactions);
  }
}

/** With round-robin, a source moves on to the next partition after this many offsets. */
const STRIPE_MESSAGES = 64;

const NO_FILES = { files: 0, openFiles: 0, closedFiles: 0, waitingFiles: 0, heldDeletedBytes: 0 };
