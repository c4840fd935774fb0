import { invariant } from "../../../base/invariant.ts";
import type { Problem, SinkProblemCode } from "../../../conf/diagnostics/problems.ts";
import type { Batch, TopicInfo } from "../destination.ts";
import { DeliveryError } from "../destination.ts";
import type { ByteAccount } from "../fair-bytes.ts";
import { mend } from "../mend.ts";
import { UNPREPARED_BYTES_MAX } from "../partition-queue.ts";
import type { Delivery, ShippedFile, TopicStatus } from "../port.ts";
import { retryAtMs } from "../send-window.ts";
import { sinkProblem } from "../sink-problem.ts";
import { TopicInfoCache } from "../topic-info-cache.ts";
import type { Admitted, ParcelHost, Piece } from "./parcel.ts";
import { Parcel } from "./parcel.ts";
import type { SessionParts } from "./parts.ts";

export type TopicParcel = Parcel<TopicParcels>;

/** One topic's metadata and uncommitted lines within a session. */
export class TopicParcels implements ParcelHost {
  readonly name: string;
  readonly account: ByteAccount;
  /** Oldest first. Only the last one can be open. */
  readonly parcels: TopicParcel[] = [];
  readonly #context: SessionParts;
  readonly #onDescribed: () => void;
  readonly #metadata: TopicInfoCache;
  #trouble: { readonly problem: Problem<SinkProblemCode>; readonly sinceMs: number } | undefined;
  #trialAtMs: number | undefined;
  #failures = 0;
  #unpreparedBytes = 0;
  #waitingDeliveries = 0;

  constructor(name: string, context: SessionParts, onDescribed: () => void) {
    this.name = name;
    this.#context = context;
    this.#onDescribed = onDescribed;
    this.account = context.budget.newAccount();
    this.#metadata = new TopicInfoCache(name, {
      ...context,
      destination: context.log,
      isUnused: () => this.#isUnused,
      onUpdate: (info, previous) => this.#onMetadata(info, previous),
      onError: (error) => {
        if (this.#metadata.isStale) this.#report(error);
      },
    });
  }

  get status(): TopicStatus {
    if (this.#trouble !== undefined) return { kind: "waiting", ...this.#trouble };
    if (!this.#metadata.isLoaded) return { kind: "unknown" };
    return { kind: "ready", warnings: this.#metadata.info.warnings };
  }

  get partitions(): number {
    return this.#metadata.info.partitions;
  }

  get trialAtMs(): number | undefined {
    return this.#trialAtMs;
  }

  /** Whether it has lines that are ready for a transaction. */
  get isCandidate(): boolean {
    return this.parcels.length > 0 && !this.#metadata.isStale;
  }

  get takesLines(): boolean {
    return (
      !this.#metadata.isStale && this.#trouble === undefined && this.#unpreparedBytes < UNPREPARED_BYTES_MAX
    );
  }

  /** Acquires memory for a delivery without waiting, or returns false. */
  tryAdmit(chargedBytes: number, isPaused: () => boolean): boolean {
    if (this.#metadata.isExpired && !this.#metadata.isStale) void this.#metadata.refresh();
    return this.#context.budget.tryTake(this.account, chargedBytes, isPaused);
  }

  async admit(
    chargedBytes: number,
    options: { readonly signal: AbortSignal; readonly isPaused: () => boolean },
  ): Promise<void> {
    this.#waitingDeliveries += 1;
    if (this.#metadata.isStale) void this.#metadata.refresh();
    try {
      await this.#context.budget.take(this.account, chargedBytes, options);
    } finally {
      this.#waitingDeliveries -= 1;
    }
  }

  /** Returns true if a transaction batch was started or closed. */
  append(admitted: Admitted, parcelBytes: number): boolean {
    const last = this.parcels.at(-1);
    const parcel = last?.isClosed === false ? last : new Parcel(this, this.#context.deps.clock.monotonicMs());
    if (parcel !== last) this.parcels.push(parcel);
    parcel.append(admitted);
    if (parcel.chargedBytes >= parcelBytes) parcel.close();
    return parcel !== last || parcel.isClosed;
  }

  newBatch(compression: Delivery["compression"]): Batch {
    return this.#context.log.newBatch(this.#metadata.info, compression);
  }

  async prepare(batch: Batch): Promise<void> {
    const { chargedBytes } = batch.ledger;
    this.#unpreparedBytes += chargedBytes;
    await batch.prepare();
    this.#unpreparedBytes -= chargedBytes;
    this.#context.budget.wake();
  }

  giveBack(bytes: number): void {
    this.#context.budget.give(this.account, bytes);
  }

  committed(parcel: TopicParcel): void {
    invariant(this.parcels[0] === parcel, "the parcels of a topic are committed in order");
    this.#recovered();
    this.#remove(parcel);
    parcel.acknowledge();
  }

  /** Handles a failed record batch after its transaction was aborted. */
  async failed(parcel: TopicParcel, piece: Piece, error: DeliveryError): Promise<"fixed" | "blocked"> {
    const { log, deps, troubleLog } = this.#context;
    if (!error.needsMending) {
      this.#holdUp(error);
      return "blocked";
    }
    deps.observer?.onError({ topic: this.name, code: error.code });
    try {
      const mended = await mend(piece.batch, error, { topic: this.name, destination: log, deps });
      parcel.replace(piece, mended, error);
      const { setAside } = mended;
      if (setAside !== undefined)
        troubleLog.refused(this.name, { error, lineBytes: setAside.bytes, lines: setAside.lines });
    } catch (thrown) {
      if (!(thrown instanceof DeliveryError)) throw thrown;
      this.#holdUp(thrown);
      return "blocked";
    }
    this.#trialAtMs = Math.max(this.#trialAtMs ?? 0, deps.clock.monotonicMs());
    if (error.isTopicStale) this.#metadata.invalidate();
    return "fixed";
  }

  /** Must not be called while a transaction is open. */
  async drop(isUnwanted: (file: ShippedFile) => boolean): Promise<void> {
    for (const parcel of this.parcels.filter((one) => one.holds(isUnwanted))) {
      await parcel.drop(isUnwanted);
      if (parcel.chargedBytes === 0) this.#remove(parcel);
    }
    // Without lines, no trial would ever clear the failure.
    if (this.parcels.length === 0 && (this.#isUnused || !this.#metadata.isStale)) this.#forgetTrouble();
  }

  /** Call after the session has ended, with no batch in flight. */
  discard(): void {
    for (const parcel of [...this.parcels]) this.#remove(parcel);
    this.#forgetTrouble();
  }

  get #isUnused(): boolean {
    return this.#context.signal.aborted || this.parcels.length + this.#waitingDeliveries === 0;
  }

  #remove(parcel: TopicParcel): void {
    this.parcels.splice(this.parcels.indexOf(parcel), 1);
    parcel.release();
  }

  #holdUp(error: DeliveryError): void {
    this.#report(error);
    this.#trialAtMs = this.#retryAtMs(error, this.#failures++);
    if (error.isTopicStale) this.#metadata.invalidate();
  }

  #report(error: DeliveryError): void {
    const { deps, troubleLog } = this.#context;
    deps.observer?.onError({ topic: this.name, code: error.code });
    troubleLog.failed(this.name, error);
    this.#trouble = {
      problem: sinkProblem(error, this.name),
      sinceMs: this.#trouble?.sinceMs ?? deps.clock.wallMs(),
    };
  }

  #forgetTrouble(): void {
    this.#context.troubleLog.letGo(this.name);
    this.#recovered();
    this.#context.budget.wake();
  }

  #recovered(): void {
    this.#context.troubleLog.over(this.name);
    this.#trouble = undefined;
    this.#trialAtMs = undefined;
    this.#failures = 0;
  }

  #retryAtMs(error: DeliveryError, failures: number): number {
    const { clock, random } = this.#context.deps;
    return retryAtMs(error, failures, { nowMs: clock.monotonicMs(), random });
  }

  #onMetadata(info: TopicInfo, previous: TopicInfo | undefined): void {
    const { deps, budget } = this.#context;
    for (const warning of info.warnings.filter((one) => previous?.warnings.includes(one) !== true))
      deps.logger.warn(
        { topic: this.name, warning },
        "An acknowledged line of this topic can be lost with one broker",
      );
    if (info.partitions !== previous?.partitions) this.parcels.at(-1)?.close();
    if (this.#trialAtMs === undefined || this.parcels.length === 0) this.#recovered();
    budget.wake();
    this.#onDescribed();
  }
}
