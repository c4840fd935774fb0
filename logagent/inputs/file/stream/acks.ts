import { invariant } from "../../../../base/invariant.ts";
import type { Rejection, ShippedFile } from "../../../outputs/output.ts";
import type { LinePosition } from "../../../pipeline/framing/types.ts";
import { applyChanges, type BytesHash, type Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { FileSegment } from "../../../state/deliveries/segment-codec.ts";
import { AckedRanges } from "../../shared/acked-ranges.ts";
import type { RefusedRange } from "../../shared/refused-lines.ts";
import type { TailTotals } from "../../shared/totals.ts";
import type { OnSettled } from "../../shared/volume-meter.ts";
import { type StreamEvent, transition } from "./transitions.ts";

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
  /** Absent if there is no delivery log. */
  segment?: FileSegment | undefined;
  rejectedBytes?: number;
  onSettled?: OnSettled;
}

export interface AckTrackerOptions {
  readonly ip: string;
  readonly partitionBy?: string | undefined;
  readonly dispatch: (checkpoint: Checkpoint, event: StreamEvent) => void;
  readonly totals: TailTotals;
  /** Called for each delivery that the checkpoint moves over. */
  readonly onDelivered?: ((segment: FileSegment) => void) | undefined;
  /** Called for lines that the destination refused permanently. */
  readonly onRejected: (checkpoint: Checkpoint, rejected: RefusedRange) => void;
  readonly beforeRejected?: (checkpoint: Checkpoint, rejected: Omit<RefusedRange, "lines">) => void;
  /** Returns a listener for acknowledged bytes if the ledger has rejected lines of the stream, which may now be sent again. */
  readonly watchResent?:
    | ((checkpoint: Checkpoint) => ((from: number, to: number) => void) | undefined)
    | undefined;
}

/**
 * Tracks the delivered and acknowledged bytes of one content of a file, from creation to truncation. The checkpoint moves only over
 * contiguous acknowledged bytes. It stops only at the end of a delivery, because the bytes before that offset were hashed when they
 * were read. They may have changed since.
 */
export class AckTracker implements ShippedFile {
  readonly id: string;
  readonly ip: string;
  readonly path: string;
  readonly checkpoint: Checkpoint;
  readonly #onAccepted: ((from: number, to: number) => void) | undefined;
  readonly #options: AckTrackerOptions;
  readonly #acked: AckedRanges;
  readonly #pending: Pending[] = [];
  readonly #waiters: (() => void)[] = [];
  #detached = false;

  constructor(checkpoint: Checkpoint, options: AckTrackerOptions) {
    this.#options = options;
    this.#onAccepted = options.watchResent?.(checkpoint);
    this.checkpoint = checkpoint;
    this.id = checkpoint.id;
    this.ip = options.ip;
    this.path = checkpoint.path;
    this.#acked = new AckedRanges(checkpoint.offset);
  }

  get partitionBy(): string | undefined {
    return this.#options.partitionBy;
  }

  /** Dead letters include this value. */
  get entry(): string {
    return this.checkpoint.entry;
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
    this.checkpoint.account.framed += pending.to - pending.from;
  }

  /** Calls back once the delivery that ends at `to` is settled, and all before it. */
  onSettled(to: number, callback: OnSettled): void {
    const pending = this.#pending.findLast((one) => one.to === to);
    if (pending === undefined) callback(0);
    else pending.onSettled = callback;
  }

  /** Takes back the delivery entered last, which the sink refused. */
  withdraw(): void {
    const pending = this.#pending.pop();
    invariant(pending !== undefined, "a withdrawn delivery was pending");
    this.checkpoint.account.framed -= pending.to - pending.from;
    this.#wakeWhenSettled();
  }

  /** A copy of the checkpoint as it will be when all before `to` is acknowledged. `to` is the end of a pending delivery. */
  checkpointAt(to: number): Checkpoint {
    const pending = this.#pending.find((one) => one.to === to);
    invariant(pending !== undefined, "a position is at the end of a pending delivery");
    const checkpoint = { ...this.checkpoint };
    applyChanges(
      checkpoint,
      transition({ location: "active", checkpoint }, { kind: "acknowledged", ...pending }).changes,
    );
    return checkpoint;
  }

  acked(from: number, to: number, lines: number): void {
    this.#onAccepted?.(from, to);
    this.#options.totals.bytesAcked += to - from;
    this.#options.totals.linesAcked += lines;
    this.#settle(from, to);
  }

  rejected(from: number, to: number, lines: number, error: Rejection): void {
    this.#options.totals.linesRejected += lines;
    if (!this.#detached) this.checkpoint.account.bytesRefused += to - from;
    this.#countRejected(from, to, lines);
    this.#options.onRejected(this.checkpoint, { from, to, lines, error });
    this.#settle(from, to);
  }

  willReject(from: number, to: number, error: Rejection): void {
    this.#options.beforeRejected?.(this.checkpoint, { from, to, error });
  }

  /** Stops updating the checkpoint, which now has another owner. */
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
      reached?.onSettled?.((reached.rejectedBytes ?? 0) / (reached.to - reached.from));
      if (reached?.segment !== undefined && !this.#detached) this.#options.onDelivered?.(reached.segment);
    }
    if (reached !== undefined && !this.#detached) {
      const { to, tail, position } = reached;
      this.#options.dispatch(this.checkpoint, { kind: "acknowledged", to, tail, position });
    }
    this.#wakeWhenSettled();
  }

  /** A rejected range may span several deliveries. Those that lie wholly in it have lost all their records. */
  #countRejected(from: number, to: number, lines: number): void {
    const overlapping = this.#pending.filter((pending) => pending.from < to && pending.to > from);
    const isWhole = (pending: Pending) => pending.from >= from && pending.to <= to;
    let left = lines;
    for (const pending of overlapping.sort((a, b) => Number(isWhole(b)) - Number(isWhole(a)))) {
      const { segment, rejectedBytes = 0 } = pending;
      pending.rejectedBytes = rejectedBytes + Math.min(to, pending.to) - Math.max(from, pending.from);
      if (segment === undefined) continue;
      const rejected = Math.min(left, segment.records - segment.rejected);
      pending.segment = { ...segment, rejected: segment.rejected + rejected };
      left -= rejected;
    }
  }

  #wakeWhenSettled(): void {
    if (!this.isSettled) return;
    // This frees the memory that `shift` leaves allocated.
    this.#pending.length = 0;
    for (const resolve of this.#waiters.splice(0)) resolve();
  }
}
