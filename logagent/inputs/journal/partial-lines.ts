import { BEFORE_BYTES_MAX, type Message } from "../../pipeline/messages/message.ts";
import { AmbiguousPieces, PIPE_PRIORITIES, STDIO_BUF_SIZE } from "./ambiguous-pieces.ts";
import type { Cursor } from "./cursor.ts";
import { fieldOf, JOURNAL_MESSAGE_BYTES_MAX, type JournalRecord } from "./export-parser.ts";

export const PARTIAL_FIELDS = [
  "CONTAINER_ID",
  "CONTAINER_PARTIAL_MESSAGE",
  "CONTAINER_PARTIAL_ORDINAL",
  "_STREAM_ID",
  "_LINE_BREAK",
];

/** journald and conmon 2.2 remove a prefix such as `<4>`, and give its priority only to the line's first piece. */
const PREFIX_BYTES = 3;
/** conmon's pieces have at least STDIO_BUF_SIZE bytes, or exactly this many without a prefix (`write_journald()`). */
const CONMON_PREFIXED_BYTES = STDIO_BUF_SIZE - PREFIX_BYTES;
/** In place of a pipe in a stored stream: the container writes prefixes. */
const PREFIXED = "prefixed";
/** Stand-ins for the priorities of the pipes, until the second piece of a prefixed line shows its pipe. */
const UNKNOWN_PIPES = ["first", "second"];
/** The default of `LineMax=` in journald.conf. */
const LINE_MAX_BYTES = 48 * 1024;
/** A piece that lacks more than this was split at another `LineMax=`. */
const STRIPPED_BYTES_MAX = 128;
/** The default of `SyslogLevel=`, which journald gives to the rest of a line. */
const DEFAULT_PRIORITY = "6";
const REST_WITHIN_US = 60_000_000;
const NEWLINE = 10;
const CARRIAGE_RETURN = 13;

export const HELD_ENTRIES_MAX = 10_000;
/** A container that exits within a line never finishes it, so the oldest are forgotten. */
const UNFINISHED_MAX = 256;

interface Line<Piece> {
  readonly first: Piece;
  /** Whether the first piece has a priority that the entry ships. */
  readonly isSelected: boolean;
  readonly isContainer: boolean;
  readonly pieces: Uint8Array[];
  readonly before: Message["before"];
  /** Docker numbers the pieces from 1. Podman doesn't, and they all have 0. */
  ordinal: number;
  isOpen: boolean;
  skippedBytes: number | undefined;
}

/**
 * Joins the entries into which journald, or the journald driver of Docker or Podman, splits a line. Later messages are
 * held too, so that one cursor says what was shipped.
 */
export class PartialLines<Piece extends Message & { readonly cursor?: Pick<Cursor, "timeUs"> }> {
  heldBytes = 0;
  #heldEntries = 0;
  #held: Line<Piece>[] = [];
  /** By stream: the held line that lacks its last piece. */
  readonly #open = new Map<string, Line<Piece>>();
  /** By stream: the end of a line that was released without its last piece. The rules need it for the rest. */
  readonly #unfinished: Map<string, Buffer | "lost">;
  /** By stream: the last piece that journald has split off. */
  readonly #splits = new Map<string, { readonly priority: string | undefined; readonly timeUs: number }>();
  /** By their PREFIXED stream: the containers whose pieces are not joined. Undefined if a wrong join is harmless. */
  readonly #ambiguous: Map<string, AmbiguousPieces> | undefined;

  constructor(unfinished: readonly string[] = [], { mayGuess = true } = {}) {
    this.#ambiguous = mayGuess ? undefined : new Map();
    this.#unfinished = new Map(unfinished.map((stream) => [stream, "lost"]));
  }

  /** Whether all held lines are complete, or no more can be held. */
  get isDue(): boolean {
    const isFull = this.heldBytes >= JOURNAL_MESSAGE_BYTES_MAX || this.#heldEntries >= HELD_ENTRIES_MAX;
    return isFull || this.#open.size === 0;
  }

  /** Whether the entry is only a piece of a line. */
  isPiece(record: JournalRecord): boolean {
    return isContinued(record) || this.#isAmbiguous(record) || this.#continuedStream(record) !== undefined;
  }

  /** Returns the message if it can be shipped at once. Otherwise holds it. */
  add(record: JournalRecord, message: Piece, isSelected: boolean): Piece | undefined {
    if (this.#isAmbiguous(record)) {
      this.#addAmbiguous(record, message, isSelected);
      return undefined;
    }
    const isContainer = record.fields.has("CONTAINER_ID");
    const isOpen = isContinued(record);
    if (!isContainer) this.#endLineWithoutRest(record, message.cursor?.timeUs ?? 0);
    const continued = this.#continuedStream(record);
    const ordinal = Number(fieldOf(record, "CONTAINER_PARTIAL_ORDINAL")) || 0;
    const { bytes, skippedBytes } = message;
    let line = continued === undefined ? undefined : this.#open.get(continued);
    if (continued !== undefined) this.#open.delete(continued);
    if (line === undefined || !isNextPiece(line, ordinal)) {
      const before = this.#takeTextBefore(continued, ordinal);
      if (isSelected && !isOpen && before === undefined && this.#held.length === 0)
        return isContainer ? { ...message, bytes: withoutNewline(bytes) } : message;
      line = { first: message, isSelected, isContainer, pieces: [], before, ordinal, isOpen, skippedBytes };
      this.#held.push(line);
    }
    // A view would keep journalctl's whole chunk in memory.
    line.pieces.push(Buffer.from(bytes));
    if (isOpen && !isContainer) line.pieces.push(strippedSpaces(bytes, { isFirst: continued === undefined }));
    Object.assign(line, { ordinal, isOpen, skippedBytes });
    if (isOpen) this.#open.set(this.#streamToOpen(record), line);
    this.heldBytes += bytes.length;
    this.#heldEntries += 1;
    return undefined;
  }

  /** The held lines in the order of their first pieces, complete or not, and the streams that are then within a line. */
  release(): { readonly messages: readonly Piece[]; readonly unfinished: readonly string[] } {
    for (const [stream, line] of this.#open) this.#unfinished.set(stream, endOf(line));
    for (const stream of [...this.#unfinished.keys()].slice(0, -UNFINISHED_MAX)) {
      this.#unfinished.delete(stream);
      this.#splits.delete(stream);
      this.#ambiguous?.delete(stream);
    }
    const messages = this.#held
      .filter(({ isSelected }) => isSelected)
      .map(({ first, isContainer, pieces, before, isOpen, skippedBytes }) => ({
        ...first,
        attributes:
          isOpen || before !== undefined ? first.attributes : withoutPartialFields(first.attributes),
        bytes: isContainer ? withoutNewline(Buffer.concat(pieces)) : Buffer.concat(pieces),
        before,
        isOpen,
        skippedBytes,
      }));
    this.#open.clear();
    this.#held = [];
    this.heldBytes = 0;
    this.#heldEntries = 0;
    return { messages, unfinished: [...this.#unfinished.keys()] };
  }

  /** Whether the entry is the first to show that its container writes prefixes, or may be a piece in such a container. */
  #isAmbiguous(record: JournalRecord): boolean {
    if (this.#ambiguous === undefined || !record.fields.has("CONTAINER_ID")) return false;
    if (record.fields.has("CONTAINER_PARTIAL_ORDINAL")) return false;
    const key = streamOf(record, PREFIXED) ?? "";
    const pieces = this.#ambiguous.get(key);
    if (pieces !== undefined) return pieces.isWithinLine || isContinued(record);
    if (this.#unfinished.has(key) || hadPrefix(record)) return true;
    return !PIPE_PRIORITIES.includes(fieldOf(record, "PRIORITY") ?? DEFAULT_PRIORITY);
  }

  /** Holds the entry as a line of its own, so that its release stores which pipes are within a line. */
  #addAmbiguous(record: JournalRecord, message: Piece, isOwnSelected: boolean): void {
    const key = streamOf(record, PREFIXED) ?? "";
    const { bytes, skippedBytes, cursor } = message;
    const timeUs = cursor?.timeUs ?? 0;
    const isOpen = isContinued(record);
    const pieces = this.#ambiguous?.get(key) ?? this.#stopJoining(record, timeUs);
    this.#ambiguous?.set(key, pieces);
    const { starts, isSelected } = pieces.add({
      bytes,
      timeUs,
      isOpen,
      priority: fieldOf(record, "PRIORITY") ?? DEFAULT_PRIORITY,
      hadPrefix: hadPrefix(record),
      isSelected: isOwnSelected,
    });
    for (const pipe of [PREFIXED, ...PIPE_PRIORITIES]) this.#unfinished.delete(streamOf(record, pipe) ?? "");
    for (const pipe of [PREFIXED, ...pieces.awaitedPipes])
      this.#unfinished.set(streamOf(record, pipe) ?? "", "lost");
    this.#held.push({
      first: { ...message, starts },
      pieces: [Buffer.from(bytes)],
      isContainer: true,
      before: undefined,
      ordinal: 0,
      isSelected,
      isOpen,
      skippedBytes,
    });
    this.heldBytes += bytes.length;
    this.#heldEntries += 1;
  }

  /** Hands over the incomplete lines of the entry's container. */
  #stopJoining(record: JournalRecord, timeUs: number): AmbiguousPieces {
    const pieces = new AmbiguousPieces();
    for (const pipe of [...PIPE_PRIORITIES, ...UNKNOWN_PIPES]) {
      const stream = streamOf(record, pipe) ?? "";
      const line = this.#open.get(stream);
      const text = line === undefined ? this.#unfinished.get(stream) : endOf(line);
      this.#open.delete(stream);
      this.#unfinished.delete(stream);
      if (text === undefined) continue;
      // Without its text, a start masks each entry that may continue it. So only the first one counts.
      const start = { text, timeUs: text === "lost" ? Number.NEGATIVE_INFINITY : timeUs };
      pieces.addStart(
        { ...start, isSelected: line?.isSelected ?? false },
        UNKNOWN_PIPES.includes(pipe) ? PIPE_PRIORITIES : [pipe],
      );
    }
    return pieces;
  }

  /** A line has no rest if it ends exactly at `LineMax=`, or if journald has dropped the rest. It must not swallow the next line. */
  #endLineWithoutRest(record: JournalRecord, timeUs: number): void {
    const stream = streamOf(record);
    if (stream === undefined) return;
    const priority = fieldOf(record, "PRIORITY");
    const split = this.#splits.get(stream);
    if (isContinued(record)) this.#splits.set(stream, { priority, timeUs });
    else this.#splits.delete(stream);
    if (split === undefined) return;
    const hasOwnPrefix = priority !== split.priority && priority !== DEFAULT_PRIORITY;
    if (!hasOwnPrefix && timeUs - split.timeUs < REST_WITHIN_US) return;
    this.#open.delete(stream);
    this.#unfinished.delete(stream);
  }

  /** The stream whose incomplete line this entry continues. */
  #continuedStream(record: JournalRecord): string | undefined {
    if (this.#open.size + this.#unfinished.size === 0 || hadPrefix(record)) return undefined;
    const own = streamOf(record);
    if (own === undefined || this.#isWithinLine(own)) return own;
    if (!PIPE_PRIORITIES.includes(fieldOf(record, "PRIORITY") ?? "")) return undefined;
    return unknownStreams(record).find((stream) => this.#isWithinLine(stream));
  }

  #streamToOpen(record: JournalRecord): string {
    const unknown = hadPrefix(record) ? unknownStreams(record) : [];
    return unknown.find((stream) => !this.#isWithinLine(stream)) ?? streamOf(record) ?? "";
  }

  #isWithinLine(stream: string): boolean {
    return this.#open.has(stream) || this.#unfinished.has(stream);
  }

  #takeTextBefore(stream: string | undefined, ordinal: number): Message["before"] {
    const text = stream === undefined ? undefined : this.#unfinished.get(stream);
    if (stream !== undefined) this.#unfinished.delete(stream);
    if (ordinal === 1) return undefined;
    return text ?? (ordinal > 1 ? "lost" : undefined);
  }
}

/** Identifies a container's stdout or stderr, or a service's connection to journald. Cursor files store the result. */
export function streamOf(record: JournalRecord, pipe = fieldOf(record, "PRIORITY")): string | undefined {
  const container = fieldOf(record, "CONTAINER_ID");
  if (container === undefined) return fieldOf(record, "_STREAM_ID");
  return [container, pipe, fieldOf(record, "_UID")].join("/");
}

function unknownStreams(record: JournalRecord): readonly string[] {
  return UNKNOWN_PIPES.flatMap((pipe) => streamOf(record, pipe) ?? []);
}

/** Whether the line goes on in a later entry. */
function isContinued(record: JournalRecord): boolean {
  if (record.fields.has("CONTAINER_ID")) return fieldOf(record, "CONTAINER_PARTIAL_MESSAGE") === "true";
  return fieldOf(record, "_LINE_BREAK") === "line-max" && record.fields.has("_STREAM_ID");
}

/** Whether conmon took this first piece's priority from the text, and not from the pipe. */
function hadPrefix(record: JournalRecord): boolean {
  return (
    record.message.length === CONMON_PREFIXED_BYTES &&
    record.fields.has("CONTAINER_PARTIAL_MESSAGE") &&
    !record.fields.has("CONTAINER_PARTIAL_ORDINAL")
  );
}

/** journald strips the whitespace at the end of each piece, which would turn `Bearer abc` into `Bearerabc`. */
function strippedSpaces(piece: Uint8Array, { isFirst }: { readonly isFirst: boolean }): Buffer {
  const missing = LINE_MAX_BYTES - piece.length;
  const spaces = isFirst && missing >= PREFIX_BYTES ? missing - PREFIX_BYTES : missing;
  return Buffer.alloc(spaces > 0 && spaces <= STRIPPED_BYTES_MAX ? spaces : 0, " ");
}

/** Podman keeps the line terminator, which is CRLF if the container has a terminal. */
function withoutNewline(line: Uint8Array): Uint8Array {
  if (line.at(-1) !== NEWLINE) return line;
  return line.subarray(0, line.at(-2) === CARRIAGE_RETURN ? -2 : -1);
}

/** journald's rate limit can drop any piece. */
function isNextPiece(line: Line<unknown>, ordinal: number): boolean {
  return ordinal === (line.ordinal === 0 ? 0 : line.ordinal + 1);
}

/** A consumer that joins pieces itself must not take a whole line for a first piece. */
function withoutPartialFields(attributes: Message["attributes"]): Message["attributes"] {
  if (attributes.journal === undefined) return attributes;
  const fields = Object.entries(attributes.journal).filter(
    ([name, value]) =>
      !name.startsWith("CONTAINER_PARTIAL_") && !(name === "_LINE_BREAK" && value === "line-max"),
  );
  return { ...attributes, journal: Object.fromEntries(fields) };
}

function endOf({ before, pieces, skippedBytes = 0 }: Line<unknown>): Buffer | "lost" {
  const text = Buffer.concat(Buffer.isBuffer(before) ? [before, ...pieces] : pieces);
  const isLost = skippedBytes > 0 || (before === "lost" && text.length < BEFORE_BYTES_MAX);
  return isLost ? "lost" : Buffer.from(text.subarray(-BEFORE_BYTES_MAX));
}
