import { type ByteRange, rangeOf } from "../../../base/patterns/linear-pattern.ts";
import type { Multiline } from "../../../conf/collect/inputs/file.ts";
import { CLOSED, COMPLETE, type LineJoiner, NO_LINE } from "../../pipeline/framing/joiner.ts";
import { groupLines, lineJoiner } from "../../pipeline/framing/multiline.ts";
import { LINE_START } from "../../pipeline/framing/types.ts";
import type { GroupContext, Message } from "../../pipeline/messages/message.ts";
import { SECRET_BYTES_MAX } from "../../pipeline/redact/redactor.ts";
import { UNLIMITED } from "../../pipeline/rules/work-budget.ts";
import type { JournalProgress, PositionedProgress } from "./checkpointer.ts";
import { type Cursor, parseCursor } from "./cursor.ts";
import { fieldOf, JOURNAL_MESSAGE_BYTES_MAX, type JournalRecord } from "./export-parser.ts";
import { HELD_ENTRIES_MAX, streamOf } from "./partial-lines.ts";
import { wasRead } from "./position.ts";

/** A wrong pattern makes one group of a whole stream. Its start decides about this many records, and holds the cursor as long. */
const GROUP_RECORDS_MAX = 16;
/** The streams whose last record is remembered, in case a late line continues it. */
const PRECEDING_MAX = 256;
const NEWLINE = Buffer.from("\n");
const EMPTY = Buffer.alloc(0);

/** A whole line, with the cursor of its first entry. */
export interface JournalLine extends Message<JournalProgress> {
  readonly cursor: Cursor;
  /** The result of `writerOf()`. Empty without `multiline`. */
  readonly writer: string;
}

export interface Expiry {
  readonly nowMs: number;
  /** Counts from a record's first line, so that a record that keeps growing can't delay a stop. */
  readonly holdMsMax: number;
}

interface HeldLine {
  readonly line: JournalLine;
  readonly kind: number;
  /** A restart from here reads the line again. */
  readonly resume: PositionedProgress;
  readonly readAtMs: number;
  state:
    | { readonly kind: "waiting" | "joined" }
    /** `last` is undefined if a restart must send the record again, because its rest depends on it. */
    | { readonly kind: "first"; readonly record: JournalLine; readonly last: Cursor | undefined };
}

/** A record that a limit or a timeout has ended. */
interface Preceding {
  /** The start and the end of its group so far. */
  readonly text: Buffer;
  readonly state: number;
  readonly records: number;
}

/**
 * Applies `multiline` to each writer's lines. Records leave in the order of their first lines, and the cursor stays before
 * the oldest held line. Writers interleave, so the progress also lists the lines after the cursor that were shipped.
 */
export class LineGroups {
  heldBytes = 0;
  readonly #multiline: Multiline;
  readonly #joiner: LineJoiner;
  readonly #held: HeldLine[] = [];
  // The maps are by writer.
  readonly #waiting = new Map<string, { readonly lines: HeldLine[]; part: number }>();
  readonly #preceding = new Map<string, Preceding>();
  /** Where the groups begin that are only partly released, oldest first. */
  readonly #begun = new Map<string, PositionedProgress>();
  readonly #shipped: Map<string, Cursor>;

  constructor(multiline: Multiline, shipped: JournalProgress["shipped"] = {}) {
    const joiner = lineJoiner(multiline, UNLIMITED);
    this.#multiline = multiline;
    this.#joiner = multiline.preset === undefined ? joiner : withImpliedBlanks(joiner);
    this.#shipped = new Map(Object.entries(shipped).map(([writer, text]) => [writer, parseCursor(text)]));
  }

  add(line: JournalLine, resume: PositionedProgress, readAtMs: number): void {
    if (this.#wasShipped(line)) return;
    const { writer, cursor } = line;
    if (this.#hasTimedOut(writer, cursor.timeUs)) this.#group(writer, { isEnd: true });
    // A view would keep journalctl's whole chunk in memory.
    const bytes = Buffer.from(line.bytes);
    const kind = this.#joiner.classifier(bytes)(rangeOf(bytes));
    const held: HeldLine = { line: { ...line, bytes }, kind, resume, readAtMs, state: { kind: "waiting" } };
    const waiting = this.#waiting.get(writer) ?? { lines: [], part: 1 };
    waiting.lines.push(held);
    this.#waiting.set(writer, waiting);
    this.#held.push(held);
    this.heldBytes += bytes.length + NEWLINE.length;
  }

  /** Whether the oldest incomplete record has waited long enough. */
  isOverdue(expiry: Expiry): boolean {
    const [oldest] = this.#held;
    return oldest !== undefined && this.#hasExpired(oldest, expiry);
  }

  /** The records that are complete at this time of the journal. Pass `expiry` only if the journal has no more entries. */
  release(timeUs: number, expiry?: Expiry): readonly JournalLine[] {
    const records: JournalLine[] = [];
    let released = 0;
    for (const held of this.#held) {
      const { writer, bytes } = held.line;
      if (held.state.kind === "waiting") this.#group(writer, { isEnd: false });
      if (held.state.kind === "waiting") {
        const isFull =
          this.heldBytes >= JOURNAL_MESSAGE_BYTES_MAX || this.#held.length - released >= HELD_ENTRIES_MAX;
        const hasExpired = expiry !== undefined && this.#hasExpired(held, expiry);
        if (!isFull && !this.#hasTimedOut(writer, timeUs) && !hasExpired) break;
        this.#group(writer, { isEnd: true });
      }
      if (held.state.kind === "first") {
        const { record, last } = held.state;
        records.push(record);
        if (last !== undefined) {
          this.#begun.delete(writer);
          this.#shipped.set(writer, last);
        } else if (record.group !== undefined && !this.#begun.has(writer))
          this.#begun.set(writer, held.resume);
      }
      this.heldBytes -= bytes.length + NEWLINE.length;
      released += 1;
    }
    this.#held.splice(0, released);
    return records;
  }

  /** What may be stored once the released records are acknowledged. `added` is the progress after the last added line. */
  checkpoint(added: PositionedProgress): PositionedProgress {
    const progress = this.#begun.values().next().value ?? this.#held[0]?.resume ?? added;
    for (const [writer, cursor] of this.#shipped)
      if (wasRead(progress.position, cursor)) this.#shipped.delete(writer);
    if (this.#shipped.size === 0) return progress;
    const shipped = Object.fromEntries([...this.#shipped].map(([writer, { text }]) => [writer, text]));
    return { ...progress, shipped };
  }

  #wasShipped({ writer, cursor }: JournalLine): boolean {
    const last = this.#shipped.get(writer);
    return last?.seqnumId === cursor.seqnumId && cursor.seqnum <= last.seqnum;
  }

  #lastOf(writer: string): HeldLine | undefined {
    return this.#waiting.get(writer)?.lines.at(-1);
  }

  #hasExpired(first: HeldLine, { nowMs, holdMsMax }: Expiry): boolean {
    const last = this.#lastOf(first.line.writer) ?? first;
    if (Math.abs(nowMs - last.readAtMs) >= this.#multiline.timeoutMs) return true;
    return Math.abs(nowMs - first.readAtMs) >= holdMsMax;
  }

  #hasTimedOut(writer: string, timeUs: number): boolean {
    const lastUs = this.#lastOf(writer)?.line.cursor.timeUs ?? timeUs;
    return Math.abs(timeUs - lastUs) > this.#multiline.timeoutMs * 1000;
  }

  /** Makes records of a writer's waiting lines, as if they were the lines of a file. */
  #group(writer: string, { isEnd }: { readonly isEnd: boolean }): void {
    const waiting = this.#waiting.get(writer);
    if (waiting === undefined) return;
    const { lines, part } = waiting;
    const { starts, ends, standalone, lineAt } = layoutOf(lines);
    // Each line was classified when it was added, so the text is not needed.
    const kindOf = ({ start }: ByteRange) => lines[lineAt.get(start) ?? 0]?.kind ?? NO_LINE;
    const groups = groupLines({
      joiner: { ...this.#joiner, classifier: () => kindOf },
      bytes: EMPTY,
      linesMax: this.#multiline.maxLines,
      bytesMax: this.#multiline.maxBytes,
      count: lines.length,
      starts,
      ends,
      standalone,
      parts: [],
      position: part > 1 ? { part, within: "group" } : LINE_START,
      isEnd,
    });
    const parts = new Map(groups.parts.map(({ record, ...mark }) => [record, mark]));
    const firsts = Array.from(starts.subarray(0, groups.count), (start) => lineAt.get(start));
    for (const [index, first] of firsts.entries()) {
      const next = firsts[index + 1] ?? groups.lines;
      const isInterrupted = (isEnd && next === lines.length) || standalone.has(next);
      this.#join(lines.slice(first, next), { part: parts.get(index), isInterrupted });
    }
    lines.splice(0, groups.lines);
    waiting.part = groups.position?.part ?? 1;
    if (lines.length === 0) this.#waiting.delete(writer);
  }

  #join(
    lines: readonly HeldLine[],
    { part, isInterrupted }: Pick<GroupContext, "part"> & { readonly isInterrupted: boolean },
  ): void {
    const [first] = lines;
    if (first === undefined) return;
    const { line } = first;
    const preceding = this.#takePreceding(first, part);
    const bytes = joined(lines.map((held) => held.line.bytes));
    const isCut = part?.isLast === false;
    const records = ((preceding?.records ?? 0) + 1) % GROUP_RECORDS_MAX;
    const mayContinue = isCut || isInterrupted || isFragment(line);
    if (mayContinue) {
      const text = preceding === undefined || records === 0 ? bytes : joined([preceding.text, bytes]);
      this.#remember(line.writer, {
        text: bothEnds(text),
        state: this.#stateAfter(lines, preceding),
        records,
      });
    }
    const hasContext = (mayContinue || preceding !== undefined || part !== undefined) && !isFragment(line);
    const group = hasContext ? { before: preceding?.text, part, mayContinue } : undefined;
    const mustRepeat = line.isOpen === true || (isCut && records > 0);
    for (const held of lines) held.state = { kind: "joined" };
    const last = mustRepeat ? undefined : lines.at(-1)?.line.cursor;
    first.state = { kind: "first", record: { ...line, bytes, group }, last };
  }

  /** The writer's previous record, if this line belongs to the same group. */
  #takePreceding({ line, kind }: HeldLine, part: GroupContext["part"]): Preceding | undefined {
    const preceding = this.#preceding.get(line.writer);
    this.#preceding.delete(line.writer);
    if (preceding === undefined || (part !== undefined && part.part > 1)) return preceding;
    return certainJoin(this.#joiner, preceding.state, kind) === undefined ? undefined : preceding;
  }

  #remember(writer: string, preceding: Preceding): void {
    this.#preceding.set(writer, preceding);
    for (const oldest of this.#preceding.keys()) {
      if (this.#preceding.size <= PRECEDING_MAX) return;
      if (!this.#waiting.has(oldest)) this.#preceding.delete(oldest);
    }
  }

  #stateAfter(lines: readonly HeldLine[], preceding: Preceding | undefined): number {
    return lines.reduce((state, { kind }) => {
      const after = state === CLOSED ? undefined : this.#joiner.join(state, kind);
      return after === undefined || after === COMPLETE ? this.#joiner.begin(kind) : after;
    }, preceding?.state ?? CLOSED);
  }
}

/** Identifies one stream of one process. Workers inherit their service's stream, and `syslog()` has none. */
export function writerOf(record: JournalRecord, { bootId }: Cursor): string {
  const fields = ["_PID", "_TRANSPORT", "SYSLOG_IDENTIFIER"].map((name) => fieldOf(record, name));
  return [bootId, streamOf(record), ...fields].join(" ");
}

/** journald drops empty lines, such as those between Python's chained tracebacks and between goroutines. */
function withImpliedBlanks(joiner: LineJoiner): LineJoiner {
  const blank = joiner.classifier(EMPTY)(rangeOf(EMPTY));
  return {
    ...joiner,
    join: (state, kind) =>
      joiner.join(state, kind) ?? certainJoin(joiner, joiner.join(state, blank) ?? CLOSED, kind),
  };
}

/** The state after a line, if the line joins whatever follows it. */
function certainJoin(joiner: LineJoiner, state: number, kind: number): number | undefined {
  const after = state === CLOSED || state === COMPLETE ? undefined : joiner.join(state, kind);
  return after === undefined || after === COMPLETE || joiner.isTentative(after) ? undefined : after;
}

/** The offsets that the lines would have in a file. */
function layoutOf(lines: readonly HeldLine[]) {
  const starts = new Uint32Array(lines.length);
  const ends = new Uint32Array(lines.length);
  const standalone = new Set<number>();
  const lineAt = new Map<number, number>();
  let at = 0;
  for (const [index, { line }] of lines.entries()) {
    if (isFragment(line)) standalone.add(index);
    lineAt.set(at, index);
    starts[index] = at;
    ends[index] = at + line.bytes.length;
    at += line.bytes.length + NEWLINE.length;
  }
  return { starts, ends, standalone, lineAt };
}

function isFragment({ before, starts, isOpen, skippedBytes = 0 }: JournalLine): boolean {
  return (before ?? starts) !== undefined || isOpen === true || skippedBytes > 0;
}

function joined(lines: readonly Uint8Array[]): Buffer {
  return Buffer.concat(lines.flatMap((line) => [NEWLINE, line]).slice(1));
}

/** Filters mostly match the start of a group, and redaction needs its end. */
function bothEnds(text: Buffer): Buffer {
  if (text.length <= 2 * SECRET_BYTES_MAX) return text;
  return joined([text.subarray(0, SECRET_BYTES_MAX), text.subarray(-SECRET_BYTES_MAX)]);
}
