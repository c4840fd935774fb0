import type { ShippedFile } from "../../outputs/port.ts";
import type { LineSpans } from "../../pipeline/framing/types.ts";
import { AckedRanges } from "../file/context/acked-ranges.ts";
import type { RefusedRange } from "../file/context/refused-lines.ts";
import type { TailTotals } from "../file/context/totals.ts";

/** Settled deliveries are joined when there are so many, and again at twice what is left. */
const JOIN_AT_MIN = 1_024;

/** The messages that end within a delivery, or that the rules left out behind it. */
export interface Passed<Mark> {
  /** Of the last of them. */
  readonly mark: Mark;
  /** Of their texts, as they were read. */
  readonly bytes: number;
}

/** One delivery that is not settled, or stands behind one that is not. */
interface Pending<Mark> {
  readonly file: ShippedFile;
  /** Monotonic milliseconds. */
  readonly readAtMs: number;
  isSettled: boolean;
  passed: Passed<Mark> | undefined;
}

interface LedgerParts<Mark> {
  readonly sender: Pick<ShippedFile, "ip" | "partitionBy" | "path" | "entry">;
  readonly totals: TailTotals;
  readonly onAcked: (mark: Mark) => void;
  readonly onRejected: (id: string, refused: RefusedRange) => void;
}

/** Deliveries are acknowledged in any order and in parts. The ledger tells up to which message all of them are. */
export class MessageLedger<Mark> {
  readonly #parts: LedgerParts<Mark>;
  /** The oldest first. The sink's limit of bytes in flight bounds those that are not settled, and the others are joined. */
  readonly #pending = new Set<Pending<Mark>>();
  #joinAt = JOIN_AT_MIN;
  #newest: Pending<Mark> | undefined;
  #settled: PromiseWithResolvers<void> | undefined;

  constructor(parts: LedgerParts<Mark>) {
    this.#parts = parts;
  }

  get oldestReadAtMs(): number | undefined {
    return this.#pending.values().next().value?.readAtMs;
  }

  /** Enters a delivery, and returns what the sink reports to. Call it first: acknowledgements may come before `deliver()` resolves. */
  enter(id: string, spans: Pick<LineSpans, "from" | "to">, readAtMs: number): ShippedFile {
    const { sender, totals, onRejected } = this.#parts;
    const end = spans.to;
    const ranges = new AckedRanges(spans.from);
    const settle = (from: number, to: number) => {
      ranges.add(from, to);
      pending.isSettled = ranges.contiguousTo >= end;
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
        onRejected(id, { from, to, lines, error });
        settle(from, to);
      },
    };
    const pending: Pending<Mark> = { file, readAtMs, isSettled: false, passed: undefined };
    if (this.#pending.size >= this.#joinAt) this.#joinSettled();
    this.#pending.add(pending);
    this.#newest = pending;
    return file;
  }

  /** These messages are done when all deliveries so far are. */
  pass(passed: Passed<Mark>): void {
    const newest = this.#newest;
    if (newest === undefined) this.#done(passed);
    else newest.passed = joined(newest.passed, passed);
  }

  /** Takes back the delivery entered last, which the sink did not take. What was passed with it is taken back too. */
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

  /** Later acknowledgements move no mark. Returns the deliveries that are not settled. */
  close(): readonly ShippedFile[] {
    const files = [...this.#pending].map(({ file }) => file);
    this.#pending.clear();
    this.#advance();
    return files;
  }

  /** One partition may take nothing for hours, while the others go on. */
  #joinSettled(): void {
    let before: Pending<Mark> | undefined;
    for (const pending of this.#pending) {
      if (before?.isSettled && pending.isSettled) {
        pending.passed = joined(before.passed, pending.passed);
        this.#pending.delete(before);
      }
      before = pending;
    }
    this.#joinAt = Math.max(JOIN_AT_MIN, 2 * this.#pending.size);
  }

  #advance(): void {
    for (const pending of this.#pending) {
      if (!pending.isSettled) return;
      this.#pending.delete(pending);
      if (pending.passed !== undefined) this.#done(pending.passed);
    }
    this.#newest = undefined;
    this.#settled?.resolve();
    this.#settled = undefined;
  }

  #done({ mark, bytes }: Passed<Mark>): void {
    this.#parts.totals.bytesAcked += bytes;
    this.#parts.onAcked(mark);
  }
}

function joined<Mark>(
  first: Passed<Mark> | undefined,
  next: Passed<Mark> | undefined,
): Passed<Mark> | undefined {
  return first && next ? { mark: next.mark, bytes: first.bytes + next.bytes } : (next ?? first);
}
