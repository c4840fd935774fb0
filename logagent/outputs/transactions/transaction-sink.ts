import { setMaxListeners } from "node:events";
import { type Abortable, rejectWhenAborted, untilAborted } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { CodedError } from "../../../base/errors.ts";
import { MAX_IN_FLIGHT_BYTES_DEFAULT } from "../../../conf/agent/config.ts";
import { FailureLog } from "../batching/failure-log.ts";
import { MemoryBudget } from "../batching/memory-budget.ts";
import type { QueueDeps } from "../options.ts";
import type {
  Delivery,
  PositionedFile,
  Session,
  SessionLoss,
  SessionOptions,
  SessionState,
  ShippedFile,
  StagedChanges,
  StoppedTask,
  TopicStatus,
  TransactionalSink,
  TransactionCounts,
} from "../output.ts";
import { Committer } from "./committer.ts";
import type { SinkContext, TransactionLimits } from "./context.ts";
import { FailureHistory } from "./failure-history.ts";
import type { TransactionalDestination } from "./transactional-destination.ts";

/** How long `close()` waits for the open transaction to abort. */
export const LAST_ABORT_MS = 1_000;

export interface TransactionSinkOptions {
  readonly identity: string;
  /** Closed by the sink. */
  readonly destination: TransactionalDestination;
  readonly limits: TransactionLimits;
  readonly deps: QueueDeps;
  /** Shared with other sinks. If absent, the sink gets its own budget of the default size. */
  readonly budget?: MemoryBudget;
  readonly onClose?: () => void;
}

/** The exactly-once sink. It runs one session at a time, and ties each file to the session that first saw it. */
export class TransactionSink implements TransactionalSink {
  readonly #context: SinkContext;
  readonly #onClose: (() => void) | undefined;
  readonly #closing = new AbortController();
  /** Ordinal of the current session. */
  #session = 0;
  readonly #sessionOf = new WeakMap<ShippedFile, number>();
  #committer: Committer | undefined;
  #phase: SessionState["kind"] = "closed";
  #loss: SessionLoss | undefined;
  #closed: Promise<void> | undefined;

  constructor({
    budget = new MemoryBudget(MAX_IN_FLIGHT_BYTES_DEFAULT),
    onClose,
    ...given
  }: TransactionSinkOptions) {
    const counts = { committed: 0, aborted: 0, fenced: 0, commitSeconds: 0 };
    this.#context = {
      ...given,
      budget,
      counts,
      failureLog: new FailureLog(given.deps),
      history: new FailureHistory(given.limits),
      ownRuns: new Set(),
    };
    this.#onClose = onClose;
    // Every waiting delivery adds a listener.
    setMaxListeners(0, this.#closing.signal);
  }

  get state(): SessionState {
    const kind = this.#phase;
    return kind === "closed" ? { kind, loss: this.#loss } : { kind, failure: this.#committer?.failure };
  }

  get counts(): TransactionCounts {
    return { ...this.#context.counts };
  }

  get inFlightBytes(): number {
    return this.#committer?.backlog.inFlightBytes ?? 0;
  }

  async open({ signal, barrier }: SessionOptions): Promise<Session> {
    signal.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    const lost = Promise.withResolvers<SessionLoss>();
    const before = this.#committer?.end();
    const lose = (loss: SessionLoss) => {
      // The caller decides when the successor is gone, so its next `open()` must fence.
      if (loss.kind === "superseded") this.#context.ownRuns.clear();
      this.#enter("closed", loss);
      lost.resolve(loss);
    };
    const committer = new Committer(this.#context, lose, barrier);
    this.#committer = committer;
    this.#session += 1;
    this.#enter("opening");
    try {
      const { positions, loss } = await untilAborted(committer.open(before), { signal });
      this.#closing.signal.throwIfAborted();
      if (this.#committer !== committer)
        throw new CodedError("ECANCELED", "Cannot open a session: another one was opened");
      if (loss === undefined) this.#enter("open");
      else lose(loss);
      return { positions, lost: lost.promise };
    } catch (error) {
      void committer.end();
      if (this.#committer === committer) this.#enter("closed");
      throw error;
    }
  }

  async deliver(delivery: Delivery & { readonly file: PositionedFile }, options: Abortable): Promise<void> {
    const { file, spans } = delivery;
    options.signal.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    if (!this.#sessionOf.has(file) && this.#session > 0) this.#sessionOf.set(file, this.#session);
    const backlog = this.#sessionOf.get(file) === this.#session ? this.#open?.backlog : undefined;
    if (backlog !== undefined && spans.count === 0 && spans.to === spans.from) return;
    await untilAborted(backlog?.accept(delivery, options) ?? rejectWhenAborted(options), this.#closing);
  }

  stage(changes: StagedChanges): void {
    this.#open?.backlog.stage(changes);
  }

  /** Also resolves when the session is lost, because its backlog is dropped. */
  async flush(options: Abortable): Promise<void> {
    const signal = AbortSignal.any([options.signal, this.#closing.signal]);
    signal.throwIfAborted();
    await untilAborted(Promise.resolve(this.#open?.backlog.flush()), { signal });
  }

  topic(name: string): TopicStatus {
    if (this.#phase === "closed") return { kind: "unknown" };
    const failure = this.#committer?.failure;
    if (failure !== undefined) return { kind: "waiting", ...failure };
    return this.#committer?.backlog.topicStatus(name) ?? { kind: "unknown" };
  }

  abandon({ topics, files }: StoppedTask): void {
    this.#context.deps.rack?.forget(topics);
    this.#open?.abandon(files);
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  get #open(): Committer | undefined {
    return this.#phase === "open" ? this.#committer : undefined;
  }

  #enter(phase: SessionState["kind"], loss?: SessionLoss): void {
    this.#phase = phase;
    this.#loss = loss;
  }

  async #close(): Promise<void> {
    this.#closing.abort(new CodedError("ESINKCLOSED", "Cannot deliver: the sink is closed"));
    this.#enter("closed");
    const ended = this.#committer?.end();
    await this.#abortLast();
    await Promise.all([ended, this.#context.destination.close()]);
    this.#onClose?.();
  }

  /** An open transaction would block `read_committed` consumers of its partitions until it times out. */
  async #abortLast(): Promise<void> {
    const { destination, deps } = this.#context;
    const over = new AbortController();
    await Promise.race([destination.retire(over), sleepUnlessAborted(deps.clock, LAST_ABORT_MS, over)]);
    over.abort(new CodedError("ESINKCLOSED", "Cannot abort a transaction: the sink is closed"));
  }
}
