import { setMaxListeners } from "node:events";
import { TIMER_MS_MAX } from "../../../base/clock.ts";
import { CodedError } from "../../../base/errors.ts";
import { Wakeable } from "../../../base/wakeable.ts";
import type { ShippedFile } from "../port.ts";
import type { ProducerLost } from "../transaction-log.ts";
import type { Position, SessionLoss, SessionTrouble } from "../transactional-port.ts";
import { Backlog } from "./backlog.ts";
import { Epochs } from "./epochs.ts";
import type { SessionParts, SinkParts } from "./parts.ts";
import { Schedule } from "./schedule.ts";
import type { TopicParcel } from "./topic-parcels.ts";
import { Transaction } from "./transaction.ts";

const SIZE_SHARE_MIN = 1 / 16;
const LEFT_IN_DOUBT: SessionLoss = {
  kind: "in-doubt",
  reason: "A task has ended while the commit of its lines was not answered. The positions are read again.",
};

/** One session: it makes one transaction after another of its backlog, until it is ended or lost. */
export class Committer {
  readonly backlog: Backlog;
  readonly #parts: SessionParts;
  readonly #onLoss: (loss: SessionLoss) => void;
  readonly #ending = new AbortController();
  readonly #epochs: Epochs;
  readonly #schedule = new Schedule();
  readonly #pause: Wakeable;
  #running: Promise<unknown> = Promise.resolve();
  #transaction: Transaction | undefined;
  /** Of the usual size of a transaction. A lost producer halves it, and a commit doubles it. */
  #sizeShare = 1;

  constructor(parts: SinkParts, onLoss: (loss: SessionLoss) => void) {
    this.#parts = { ...parts, signal: this.#ending.signal };
    // Each topic that waits is a listener.
    setMaxListeners(0, this.#ending.signal);
    this.#onLoss = onLoss;
    this.#pause = new Wakeable(parts.deps.clock);
    this.#epochs = new Epochs(this.#parts);
    this.backlog = new Backlog(this.#parts, () => this.#pause.wake());
  }

  get trouble(): SessionTrouble | undefined {
    return this.#epochs.trouble;
  }

  /** Begins once the session before it has come to rest. Rejects when it is ended first. */
  async open(before: Promise<void> | undefined): Promise<readonly Position[]> {
    const opening = Promise.resolve(before).then(() => this.#epochs.open());
    // A rejection of the loop is a bug of ours, and ends the process as one.
    this.#running = opening.then(
      () => this.#run(),
      () => undefined,
    );
    return await opening;
  }

  letGo(files: readonly ShippedFile[]): void {
    const unwanted = new Set(files);
    this.backlog.letGo(files);
    if (this.#transaction?.holds((file) => unwanted.has(file)) !== true) return;
    if (this.#transaction.isCommitAsked) this.#lose(LEFT_IN_DOUBT);
    else this.#transaction.callOff();
  }

  /** Nothing is acknowledged from now on. Resolves when nothing is on its way, and the memory is given back. */
  async end(): Promise<void> {
    this.#ending.abort(new CodedError("ECANCELED", "the session has ended"));
    await this.#running;
  }

  #lose(loss: SessionLoss): void {
    if (this.#ending.signal.aborted) return;
    void this.end();
    this.#onLoss(loss);
  }

  async #run(): Promise<void> {
    const { signal } = this.#parts;
    try {
      while (!signal.aborted) await this.#step();
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.backlog.discard();
    }
  }

  async #step(): Promise<void> {
    if (this.backlog.hasUnwanted) return await this.backlog.dropUnwanted();
    const situation = this.backlog.situation();
    const plan = this.#schedule.next({
      ...situation,
      chargedBytesMax: situation.chargedBytesMax * this.#sizeShare,
    });
    if (plan.kind === "wait") {
      const waitMs = plan.untilMs === undefined ? TIMER_MS_MAX : Math.ceil(plan.untilMs - situation.nowMs);
      return await this.#pause.pause(waitMs, this.#parts.signal);
    }
    await this.#transact(plan.parcels, { isTrial: plan.kind === "trial" });
    this.#transaction = undefined;
  }

  async #transact(
    parcels: readonly TopicParcel[],
    { isTrial }: { readonly isTrial: boolean },
  ): Promise<void> {
    const { deps, counts, signal } = this.#parts;
    const transaction = new Transaction(parcels);
    this.#transaction = transaction;
    const staged = this.backlog.takeStaged();
    const positions = [...staged.flatMap((changes) => changes.writes()), ...transaction.positions()];
    if (parcels.length + positions.length === 0) return this.backlog.committed([]);
    const beganAtMs = deps.clock.monotonicMs();
    const outcome = await transaction.run(this.#epochs.producer, [...positions, this.#epochs.nextMark()], {
      signal,
    });
    const isCommitted =
      typeof outcome === "string" ? outcome === "committed" : await this.#recover(outcome, transaction);
    signal.throwIfAborted();
    this.#transaction = undefined;
    if (!isCommitted) return await this.#aborted(transaction, isTrial ? beganAtMs : undefined);
    counts.committed += 1;
    counts.commitSeconds += (deps.clock.monotonicMs() - beganAtMs) / 1000;
    this.#sizeShare = Math.min(1, this.#sizeShare * 2);
    this.#epochs.committed();
    this.backlog.committed(parcels);
  }

  /** Resolves to whether the transaction is committed. */
  async #recover(lost: ProducerLost, { isCommitAsked }: Transaction): Promise<boolean> {
    this.#parts.signal.throwIfAborted();
    this.#sizeShare = Math.max(SIZE_SHARE_MIN, this.#sizeShare / 2);
    const verdict = await this.#epochs.recover(lost, { wasAsked: isCommitAsked });
    if ("reason" in verdict) this.#lose(verdict);
    return verdict.kind === "committed";
  }

  async #aborted({ failures, ownFailure }: Transaction, trialBeganAtMs: number | undefined): Promise<void> {
    const { deps, counts } = this.#parts;
    counts.aborted += 1;
    this.backlog.aborted();
    // When the positions fail too, passing trouble is that of the cluster, and no topic is singled out.
    const blamed = failures.filter(({ error }) => ownFailure === undefined || error.remedy !== "again");
    const heldUp = new Set<object>();
    for (const { parcel, piece, error } of blamed)
      if (!heldUp.has(parcel.topic) && !(await parcel.topic.failed(parcel, piece, error)))
        heldUp.add(parcel.topic);
    if (trialBeganAtMs !== undefined && heldUp.size > 0)
      this.#schedule.trialFailed({ beganAtMs: trialBeganAtMs, nowMs: deps.clock.monotonicMs() });
    if (ownFailure !== undefined) await this.#epochs.backOff(ownFailure);
  }
}
