import type { CodedError } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { PositionWrite } from "../../../kafka/records/committed-records.ts";
import { retryAtMs } from "../batching/retry-window.ts";
import { keyPrefixOf, type Position, type SessionFailure, type SessionLoss } from "../output.ts";
import { sinkProblem } from "../problems.ts";
import type { SessionContext } from "./context.ts";
import { encodeMark, isForeign, markKeyOf, type Resolution, resolveOutcome, SUPERSEDED } from "./run-mark.ts";
import { type Producer, ProducerLost } from "./transactional-destination.ts";

/** A successor writes its mark right after fencing us. Wait this long for it before reading the mark. */
const SUCCESSOR_GRACE_MS = 1_000;
/** The topic label of the error metric for errors that block all transactions. */
const NO_TOPIC = "";

export interface OpenResult {
  readonly positions: readonly Position[];
  /** Set if the session was lost before it began. */
  readonly loss: SessionLoss | undefined;
}

/** Manages a session's successive producers: fencing, recovery after a loss, and errors that block all transactions. */
export class SessionProducers {
  readonly #context: SessionContext;
  readonly #run: string;
  readonly #markKey: Buffer;
  /** Error codes logged since the last commit. */
  readonly #loggedCodes = new Set<string>();
  #producer: Producer | undefined;
  #extendedTimeoutMs: number | undefined;
  #attempts = 0;
  #lastCommitted = 0;
  #failureCount = 0;
  #failure: SessionFailure | undefined;

  constructor(context: SessionContext) {
    this.#context = context;
    this.#run = context.deps.random.uint64().toString(16).padStart(16, "0");
    this.#markKey = markKeyOf(context.identity);
  }

  get failure(): SessionFailure | undefined {
    return this.#failure;
  }

  /** Only a new producer can have another transaction timeout. */
  get hasOutdatedTimeout(): boolean {
    return this.#extendedTimeoutMs !== this.#context.history.extendedTimeoutMs;
  }

  get producer(): Producer {
    invariant(this.#producer !== undefined, "a session has a producer once it is open");
    return this.#producer;
  }

  /**
   * Fences all earlier runs and reads their committed positions. A sink that had an earlier session does not fence its
   * successor. Retries until it succeeds, and rejects when the session ends.
   */
  async open(): Promise<OpenResult> {
    const { destination, identity, ownRuns, signal } = this.#context;
    const isSuperseded = await this.#retryForever(async () => {
      if (await this.#hasSuccessor()) return true;
      this.#producer = await this.#fence();
      await this.#commitMark(this.#producer);
      return false;
    });
    const stored = await this.#retryForever(() =>
      destination.read(Buffer.from(keyPrefixOf(identity)), { signal }),
    );
    signal.throwIfAborted();
    const positions = stored.filter(({ key }) => !this.#markKey.equals(key));
    if (isSuperseded) return { positions, loss: SUPERSEDED };
    ownRuns.clear();
    ownRuns.add(this.#run);
    this.committed();
    return { positions, loss: undefined };
  }

  nextMark(): PositionWrite {
    this.#attempts += 1;
    return { key: this.#markKey, value: encodeMark({ run: this.#run, transaction: this.#attempts }) };
  }

  /** Records that the transaction with the latest mark is committed. */
  committed(): void {
    const { clock, logger } = this.#context.deps;
    if (this.#failure !== undefined)
      logger.info({ heldUpMs: clock.wallMs() - this.#failure.sinceMs }, "transactions resumed");
    this.#lastCommitted = this.#attempts;
    this.#failureCount = 0;
    this.#failure = undefined;
    this.#loggedCodes.clear();
  }

  /** Reports a lost producer, and replaces it. */
  recover(
    lost: ProducerLost | DeliveryError,
    options: { readonly wasCommitRequested: boolean },
  ): Promise<Resolution> {
    this.#context.counts.fenced += 1;
    this.#report(lost);
    return this.replace(options);
  }

  /**
   * Replaces the producer, unless a successor has taken over, and determines the outcome of the open transaction.
   * Retries until the outcome is known, and rejects when the session ends.
   */
  async replace({ wasCommitRequested }: { readonly wasCommitRequested: boolean }): Promise<Resolution> {
    const { destination, deps, signal } = this.#context;
    const own = {
      run: this.#run,
      committed: this.#lastCommitted,
      inDoubt: wasCommitRequested ? this.#attempts : undefined,
    };
    const readOutcome = async () =>
      resolveOutcome(this.#markIn(await destination.read(this.#markKey, { signal })), own);
    await deps.clock.sleep(SUCCESSOR_GRACE_MS, { signal });
    return await this.#retryForever(async () => {
      const first = await readOutcome();
      if (first.kind === "superseded") return first;
      this.#producer = await this.#fence();
      // Read again: until the fencing, our commit or a successor's could still complete.
      return await readOutcome();
    });
  }

  /** Reports the error and sleeps for the backoff. */
  async backOff(error: DeliveryError | ProducerLost): Promise<void> {
    const { deps, signal } = this.#context;
    const nowMs = deps.clock.monotonicMs();
    this.#report(error);
    await deps.clock.sleep(retryAtMs(error, this.#failureCount++, { nowMs, random: deps.random }) - nowMs, {
      signal,
    });
  }

  #fence(): Promise<Producer> {
    const { destination, history, signal } = this.#context;
    this.#extendedTimeoutMs = history.extendedTimeoutMs;
    return destination.fence({ signal, extendedTimeoutMs: this.#extendedTimeoutMs });
  }

  async #hasSuccessor(): Promise<boolean> {
    const { destination, ownRuns, signal } = this.#context;
    if (ownRuns.size === 0) return false;
    ownRuns.add(this.#run);
    // Otherwise the read would block on a transaction that the previous session left open.
    await destination.retire({ signal });
    return isForeign(this.#markIn(await destination.read(this.#markKey, { signal })), ownRuns);
  }

  /** The mark is committed before the positions are read, so an earlier run quickly sees that it has a successor. */
  async #commitMark(producer: Producer): Promise<void> {
    const { signal } = this.#context;
    try {
      await producer.put([this.nextMark()]);
      await producer.commit({ signal });
    } catch (error) {
      // An open transaction would block the topic's other readers during the backoff.
      if (error instanceof DeliveryError) await producer.abort({ signal });
      throw error;
    }
  }

  #markIn(stored: readonly Position[]): Uint8Array | undefined {
    return stored.find(({ key }) => this.#markKey.equals(key))?.value;
  }

  async #retryForever<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      this.#context.signal.throwIfAborted();
      try {
        return await attempt();
      } catch (error) {
        this.#context.signal.throwIfAborted();
        if (!(error instanceof DeliveryError || error instanceof ProducerLost)) throw error;
        await this.backOff(error);
      }
    }
  }

  #report(error: CodedError): void {
    const { clock, logger, observer } = this.#context.deps;
    const { code, message: reason } = error;
    observer?.onError({ topic: NO_TOPIC, code });
    this.#failure = { problem: sinkProblem(error), sinceMs: this.#failure?.sinceMs ?? clock.wallMs() };
    if (this.#loggedCodes.has(code)) return;
    this.#loggedCodes.add(code);
    if (error instanceof DeliveryError && error.remedy === "wait")
      logger.error({ code, reason }, "cannot run transactions; they are paused until the cause is fixed");
    else logger.warn({ code, reason }, "transaction failed, retrying");
  }
}
