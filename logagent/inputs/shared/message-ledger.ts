import type { ShippedFile } from "../../outputs/output.ts";
import type { LineSpans } from "../../pipeline/framing/types.ts";
import { AckedRanges } from "./acked-ranges.ts";
import type { RefusedRange } from "./refused-lines.ts";
import type { TailTotals } from "./totals.ts";
import type { OnSettled } from "./volume-meter.ts";

/** Adjacent settled deliveries are merged at this many pending ones, and again whenever the remainder has doubled. */
const MERGE_AT_MIN = 1_024;

/** Covers the messages that end in a delivery, and any that the rules dropped after it. */
export interface Progress<Mark> {
  /** The mark of the last message. */
  readonly mark: Mark;
  /** The total size of the messages as they were read. */
  readonly bytes: number;
}

/** A delivery that is unsettled, or is queued after an unsettled one. */
interface Pending<Mark> {
  readonly file: ShippedFile;
  /** Monotonic milliseconds. */
  readonly readAtMs: number;
  isSettled: boolean;
  progress: Progress<Mark> | undefined;
}

interface LedgerDeps<Mark> {
  readonly sender: Pick<ShippedFile, "ip" | "partitionBy" | "path" | "entry">;
  readonly totals: TailTotals;
  readonly onAcked: (mark: Mark) => void;
  readonly onRejected: (id: string, refused: RefusedRange) => void;
}

/** Turns partial, out-of-order acks into a watermark: the last message up to which everything is acknowledged. */
export class MessageLedger<Mark> {
  readonly #deps: LedgerDeps<Mark>;
  /** Oldest first. Unsettled ones are bounded by the sink's in-flight limit, and settled ones by merging. */
  readonly #pending = new Set<Pending<Mark>>();
  #mergeAt = MERGE_AT_MIN;
  #newest: Pending<Mark> | undefined;
  #settled: PromiseWithResolvers<void> | undefined;

  constructor(deps: LedgerDeps<Mark>) {
    this.#deps = deps;
  }

  get oldestReadAtMs(): number | undefined {
    return this.#pending.values().next().value?.readAtMs;
  }

  /** Registers a delivery and returns its ack target. Call before `deliver()`: acks may arrive before it resolves. */
  enter(
    id: string,
    spans: Pick<LineSpans, "from" | "to">,
    readAtMs: number,
    onSettled?: OnSettled,
  ): ShippedFile {
    const { sender, totals, onRejected } = this.#deps;
    const { from: start, to: end } = spans;
    let rejectedOffsets = 0;
    const ranges = new AckedRanges(start);
    const settle = (from: number, to: number) => {
      ranges.add(from, to);
      pending.isSettled = ranges.contiguousTo >= end;
      if (pending.isSettled) onSettled?.(rejectedOffsets / (end - start));
      this.#advance();
    };
    const file: ShippedFile = {
      ...sender,
      id,
      acked(from, to, lines) {
        totals.linesAcked += lines;
        settle(from, to);
      },
      rejected(from, to, lines, error) {
        totals.linesRejected += lines;
        rejectedOffsets += to - from;
        onRejected(id, { from, to, lines, error });
        settle(from, to);
      },
    };
    const pending: Pending<Mark> = { file, readAtMs, isSettled: false, progress: undefined };
    if (this.#pending.size >= this.#mergeAt) this.#mergeSettled();
    this.#pending.add(pending);
    this.#newest = pending;
    return file;
  }

  /** Reports the progress once all deliveries so far are settled. */
  addProgress(progress: Progress<Mark>): void {
    const newest = this.#newest;
    if (newest === undefined) this.#done(progress);
    else newest.progress = merged(newest.progress, progress);
  }

  /** Removes the last delivery, which the sink did not accept, along with the progress attached to it. */
  withdraw(): void {
    if (this.#newest !== undefined) this.#pending.delete(this.#newest);
    this.#newest = [...this.#pending].at(-1);
    this.#advance();
  }

  /** Resolves when all deliveries are settled. */
  whenSettled(): Promise<void> {
    if (this.#pending.size === 0) return Promise.resolve();
    this.#settled ??= Promise.withResolvers();
    return this.#settled.promise;
  }

  /** Returns the pending deliveries. Later acks no longer advance the mark. */
  close(): readonly ShippedFile[] {
    const files = [...this.#pending].map(({ file }) => file);
    this.#pending.clear();
    this.#advance();
    return files;
  }

  /** Bounds memory when one partition is stalled for hours while the others make progress. */
  #mergeSettled(): void {
    let before: Pending<Mark> | undefined;
    for (const pending of this.#pending) {
      if (before?.isSettled && pending.isSettled) {
        pending.progress = merged(before.progress, pending.progress);
        this.#pending.delete(before);
      }
      before = pending;
    }
    this.#mergeAt = Math.max(MERGE_AT_MIN, 2 * this.#pending.size);
  }

  #advance(): void {
    for (const pending of this.#pending) {
      if (!pending.isSettled) return;
      this.#pending.delete(pending);
      if (pending.progress !== undefined) this.#done(pending.progress);
    }
    this.#newest = undefined;
    this.#settled?.resolve();
    this.#settled = undefined;
  }

  #done({ mark, bytes }: Progress<Mark>): void {
    this.#deps.totals.bytesAcked += bytes;
    this.#deps.onAcked(mark);
  }
}

function merged<Mark>(
  first: Progress<Mark> | undefined,
  next: Progress<Mark> | undefined,
): Progress<Mark> | undefined {
  return first && next ? { mark: next.mark, bytes: first.bytes + next.bytes } : (next ?? first);
}
