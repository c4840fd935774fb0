import { invariant } from "../../../../base/invariant.ts";
import type { Rejection, ShippedFile } from "../../../outputs/output.ts";
import { isLineStart, type LinePosition } from "../../../pipeline/framing/types.ts";
import type { BytesHash, Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { CheckpointStore } from "../../../state/checkpoints/checkpoint-store.ts";
import { raiseSeen } from "../../../state/checkpoints/transitions.ts";
import { AckedRanges } from "./acked-ranges.ts";
import type { RefusedRange } from "./refused-lines.ts";
import type { TailTotals } from "./totals.ts";

/** One delivery that is not wholly acknowledged. */
interface Pending {
  readonly from: number;
  readonly to: number;
  /** The hash of the bytes before `to`, taken when they were read. */
  readonly tail: BytesHash;
  /** The position within a line at `to`. */
  readonly position: LinePosition;
  /** Monotonic milliseconds. */
  readonly readAtMs: number;
}

export interface ContentLedgerOptions {
  readonly ip: string;
  readonly partitionBy?: string | undefined;
  readonly checkpoints: CheckpointStore;
  readonly totals: TailTotals;
  /** Called for lines that the destination refused permanently. */
  readonly onRejected: (record: Checkpoint, rejected: RefusedRange) => void;
}

/**
 * Tracks the delivered and acknowledged bytes of one content of a file, from creation to truncation. The checkpoint moves only over
 * contiguous acknowledged bytes. It stops only at the end of a delivery, because the bytes before that offset were hashed when they
 * were read. They may have changed since.
 */
export class ContentLedger implements ShippedFile {
  readonly id: string;
  readonly ip: string;
  readonly path: string;
  readonly record: Checkpoint;
  readonly #options: ContentLedgerOptions;
  readonly #acked: AckedRanges;
  readonly #pending: Pending[] = [];
  readonly #waiters: (() => void)[] = [];
  #detached = false;

  constructor(record: Checkpoint, options: ContentLedgerOptions) {
    this.#options = options;
    this.record = record;
    this.id = record.id;
    this.ip = options.ip;
    this.path = record.path;
    this.#acked = new AckedRanges(record.offset);
  }

  get partitionBy(): string | undefined {
    return this.#options.partitionBy;
  }

  /** Dead letters include this value. */
  get entry(): string {
    return this.record.entry;
  }

  /** Every byte before it is acknowledged. */
  get ackedTo(): number {
    return this.#acked.contiguousTo;
  }

  /** The offset after the last byte that is acknowledged or in flight. */
  get sentTo(): number {
    return this.#pending.at(-1)?.to ?? this.ackedTo;
  }

  /** Is everything delivered acknowledged? */
  get isSettled(): boolean {
    return this.#pending.length === 0;
  }

  /** When the oldest unacknowledged byte was read, in monotonic milliseconds; undefined when there is none. */
  get oldestReadAtMs(): number | undefined {
    return this.#pending[0]?.readAtMs;
  }

  /** Records a delivery. Call this before the sink gets it: acks may come before `deliver()` resolves. */
  enter(pending: Pending): void {
    this.#pending.push(pending);
    this.record.account.framed += pending.to - pending.from;
  }

  /** Takes back the delivery entered last, which the sink refused. */
  withdraw(): void {
    const pending = this.#pending.pop();
    invariant(pending !== undefined, "a withdrawn delivery was pending");
    this.record.account.framed -= pending.to - pending.from;
    this.#wakeWhenSettled();
  }

  /** A copy of the record as it will be when all before `to` is acknowledged. `to` is the end of a pending delivery. */
  recordAt(to: number): Checkpoint {
    const pending = this.#pending.find((one) => one.to === to);
    invariant(pending !== undefined, "a position is at the end of a pending delivery");
    const { position: _, ...record } = this.record;
    const { tail, position } = pending;
    const state = { ...record, account: { ...record.account }, offset: to, tail };
    raiseSeen(state, to);
    return isLineStart(position) ? state : { ...state, position };
  }

  acked(from: number, to: number, lines: number): void {
    this.#options.totals.bytesAcked += to - from;
    this.#options.totals.linesAcked += lines;
    this.#settle(from, to);
  }

  rejected(from: number, to: number, lines: number, error: Rejection): void {
    this.#options.totals.linesRejected += lines;
    if (!this.#detached) this.record.account.bytesRefused += to - from;
    this.#options.onRejected(this.record, { from, to, lines, error });
    this.#settle(from, to);
  }

  /** Stops updating the record, which now has another owner. */
  detach(): void {
    this.#detached = true;
  }

  /** Resolves when everything delivered is acknowledged. */
  whenSettled(): Promise<void> {
    if (this.isSettled) return Promise.resolve();
    return new Promise((resolve) => this.#waiters.push(resolve));
  }

  #settle(from: number, to: number): void {
    this.#acked.add(from, to);
    let reached: Pending | undefined;
    while ((this.#pending[0]?.to ?? Number.POSITIVE_INFINITY) <= this.#acked.contiguousTo) {
      reached = this.#pending.shift();
    }
    if (reached !== undefined && !this.#detached) {
      // These bytes may have been truncated, and reported as lost, between the read and the delivery.
      this.#options.checkpoints.raiseSeen(this.record, reached.to);
      this.record.account.acked += reached.to - this.record.offset;
      this.record.offset = reached.to;
      this.record.tail = reached.tail;
      if (isLineStart(reached.position)) delete this.record.position;
      else this.record.position = reached.position;
      this.#options.checkpoints.touch(this.record);
    }
    this.#wakeWhenSettled();
  }

  #wakeWhenSettled(): void {
    if (!this.isSettled) return;
    // This frees the memory that `shift` leaves allocated.
    this.#pending.length = 0;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}
