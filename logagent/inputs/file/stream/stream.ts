import { invariant } from "../../../../base/invariant.ts";
import type { FileStamp } from "../../../files/times.ts";
import { type Flush, LINE_START, type LinePosition } from "../../../pipeline/framing/types.ts";
import { type BytesHash, type Checkpoint, isDone, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import type { AckTracker } from "./acks.ts";
import { type Age, compareAges, UNKNOWN_AGE } from "./age.ts";
import { wasAtPath } from "./blind-window.ts";
import type { Known } from "./compare.ts";
import { type Location, restoredLocation } from "./transitions.ts";

/** Another task may keep an older stream of a path open while its topic is unavailable. Newer streams wait this long. */
export const HANDOVER_WAIT_MS = 60_000;

/** Rereading an unfinished line each time its file grows may cost this many bytes per second and file. */
export const HELD_LINE_BYTES_PER_SECOND = 8 * 1024 * 1024;

/** Long enough for a busy file of another path to finish its turn. */
const STARVED_WAIT_MS = 5_000;

/** Separates the `startedAtMs` of two streams whose mtimes don't show their order. */
const ORDER_STEP_MS = 0.01;

/** What the task is doing with a stream. Unlike the location, this is never stored. */
export type ReadState =
  /** A scan found it, but could not or need not open it. It blocks no other stream. */
  | "pending"
  /** The stream has bytes to ship, and waits for a descriptor, for acknowledgments or for an older stream. */
  | "queued"
  /** The stream's file is open. Newer streams of its path wait. */
  | "reading"
  /** The stream is rotated and read to its end. Its file stays open for late writes, and newer streams proceed. */
  | "lingering"
  /** The stream's file is closed. A scan reopens it when it changes. */
  | "closed";

/** A file that was closed with nothing left to read. Times are monotonic milliseconds. */
export interface LastClose {
  readonly stamp: FileStamp;
  readonly grownAtMs: number;
  /** When its unfinished last line is due. */
  readonly flushAtMs: number;
  /** A timeout of its rules will ship that line, so the watermark waits for it. The idle hour of a series is no such timeout. */
  readonly awaitsTimeout?: boolean;
}

/** Older streams may exist that only a search can find. */
export interface PendingSearch {
  /** The number of the first scan whose search counts. */
  readonly fromScan: number;
  /** The fingerprint before the writes that no search has covered. A missed stream starts with the same bytes. */
  readonly formerHead: BytesHash | undefined;
  /** The stream waits for the search until this monotonic time. Undefined: it does not wait. */
  readonly waitsUntilMs: number | undefined;
}

/** A task's in-memory state of one stream. See transitions.ts. Times are monotonic milliseconds. */
export class Stream {
  /** Undefined for a file that has not been opened yet, or that has no lines to ship. */
  readonly checkpoint: Checkpoint | undefined;
  readonly path: LogPath;
  /** The key of its last scan result. */
  key: string;
  /** The entry's glob matches its file. */
  isMatched = false;
  /** Its file may be a new log or a copy, like an `app2.log` with the header of `app.log`. It is shipped later, unless a truncation follows. */
  waitsAsCopy = false;
  age: Age = UNKNOWN_AGE;
  /** Set if the file existed before an entry with `from: end`, and has no checkpoint yet: its size at that time. */
  skipTo: number | undefined;
  /** Its file as of the last scan, if `ignoreOlderThanSeconds` skips it. It has no checkpoint that would show a truncation. */
  ignoredAs: FileStamp | undefined;
  /** The stream's path now belongs to another entry. The file is closed once its lines are acknowledged. */
  isLeaving = false;
  /** Why it is queued, if not for acknowledgments or an older stream. See `Streams.hasSlotFor` for slots. */
  lacks: "descriptor" | "slot" | undefined;
  /** All its bytes were acknowledged at some time after its rotation. */
  hasCaughtUp = false;
  /** Its archive was made before the last lines that were sent, so only the sink may have those. */
  hasSentPastArchive = false;
  lastClose: LastClose | undefined;
  /** Its size when its program moved on to the next file of a series. `Series` only knows open files. */
  endedAtSize: number | undefined;
  pendingSearch: PendingSearch | undefined;
  /** Set while its file is open or its bytes are in flight. */
  cursor: Cursor | undefined;
  shipment: ShipmentState | undefined;
  /** When the bytes at its cursor were first offered to a sink that has not taken them yet. */
  offeredAtMs: number | undefined;
  #location: Location;
  #movedAtMs: number | undefined;
  #state: ReadState = "pending";
  #sinceMs: number;

  constructor({ checkpoint, path, key }: Pick<Stream, "checkpoint" | "path" | "key">, nowMs: number) {
    this.checkpoint = checkpoint;
    this.path = path;
    this.key = key;
    this.#location = checkpoint === undefined ? "missing" : restoredLocation(checkpoint);
    this.#movedAtMs = nowMs;
    this.#sinceMs = nowMs;
  }

  get logPath(): string {
    return this.path.name;
  }

  get location(): Location {
    return this.#location;
  }

  get startsAtEnd(): boolean {
    return this.skipTo !== undefined;
  }

  get isActive(): boolean {
    return this.#location === "active";
  }

  /** When it was first found away from its path. Undefined while it is active. */
  get movedAtMs(): number | undefined {
    return this.#movedAtMs;
  }

  get state(): ReadState {
    return this.#state;
  }

  /** When it entered its read state. */
  get sinceMs(): number {
    return this.#sinceMs;
  }

  get isOpen(): boolean {
    return this.#state === "reading" || this.#state === "lingering";
  }

  /** Whether it is open, or some of its bytes are on their way to the destination. */
  get isInFlight(): boolean {
    return this.cursor !== undefined;
  }

  /** The end of the bytes that are acknowledged, in flight or in memory. These no longer need the file. */
  get sentTo(): number {
    return Math.max(this.cursor?.acks.sentTo ?? this.checkpoint?.offset ?? 0, this.shipment?.chunkTo ?? 0);
  }

  /** Whether it can order other streams. `shred` may have changed the times of a file that is fully shipped. */
  get hasOrder(): boolean {
    const { checkpoint, age } = this;
    if (checkpoint?.startedAtMs !== undefined) return true;
    return age.path !== "" && (checkpoint === undefined || !isDone(checkpoint));
  }

  /** Takes the location that a transition returned. */
  moveTo(location: Location, nowMs: number): void {
    this.#location = location;
    this.#movedAtMs = location === "active" ? undefined : (this.#movedAtMs ?? nowMs);
  }

  become(state: ReadState, nowMs: number): void {
    if (state === this.#state) return;
    invariant(state !== "lingering" || this.isOpen, "only an open stream lingers");
    invariant(!this.isOpen || (state !== "pending" && state !== "queued"), `an open stream is not ${state}`);
    this.#state = state;
    this.#sinceMs = nowMs;
  }
}

/** One run of reading and delivering. A stream has one at a time. */
export interface ShipmentState {
  readonly abort: AbortController;
  /** The bytes up to here are in memory. */
  chunkTo: number;
  /** Since when a delivery has waited for the sink, in monotonic milliseconds. */
  deliveringSinceMs: number | undefined;
}

/** The streams that were written at one path, oldest first. They are opened and read in this order. */
export class LogPath {
  /** Since when its files are read although no search has been sure of them, in monotonic milliseconds. */
  unsureSinceMs: number | undefined;
  readonly name: string;
  /** Since when another task has had one of its streams open, in monotonic milliseconds. */
  handoverSinceMs: number | undefined;
  #streams: readonly Stream[] = [];

  constructor(name: string) {
    this.name = name;
  }

  get streams(): readonly Stream[] {
    return this.#streams;
  }

  /** Places a stream by its age. The others keep their order, even if the clock has jumped. */
  insert(stream: Stream): void {
    this.remove(stream);
    const compareTo = (other: Stream) => (other.hasOrder ? compareStreams(stream, other) : 0);
    // A late write or a clock change can make an old file look new.
    const lastOlder = this.#streams.findLastIndex((other) => !other.isActive && compareTo(other) > 0);
    const isNewer = (other: Stream, at: number) => other.isActive || (at > lastOlder && compareTo(other) < 0);
    const next = stream.isActive ? -1 : this.#streams.findIndex(isNewer);
    this.#streams = this.#streams.toSpliced(next === -1 ? this.#streams.length : next, 0, stream);
  }

  /** The `startedAtMs` that preserves a stream's current place across restarts and clock changes. */
  startTimeFor(stream: Stream, mtimeMs: number): number {
    const at = this.#streams.indexOf(stream);
    const starts = (streams: readonly Stream[]) =>
      streams.flatMap((one) => one.checkpoint?.startedAtMs ?? []);
    const earliestMs = Math.max(...starts(this.#streams.slice(0, at))) + ORDER_STEP_MS;
    const latestMs = Math.min(...starts(this.#streams.slice(at + 1))) - ORDER_STEP_MS;
    return earliestMs > latestMs
      ? (earliestMs + latestMs) / 2
      : Math.min(Math.max(mtimeMs, earliestMs), latestMs);
  }

  insertAfter(before: Stream, stream: Stream): void {
    this.#streams = this.#streams.toSpliced(this.#streams.indexOf(before) + 1, 0, stream);
  }

  remove(stream: Stream): void {
    if (this.#streams.includes(stream)) this.#streams = this.#streams.filter((other) => other !== stream);
  }

  /** An older stream may lack a slot throughout an outage. Newer ones are opened meanwhile, or rotation would delete them. */
  mayOpen(stream: Stream): boolean {
    return !this.hasOlder(stream, (older) => isQueued(older) && older.lacks !== "slot");
  }

  /**
   * A stream waits for older ones that are queued or being read. It waits only briefly for one that lacks a descriptor,
   * because it may hold the only one. It yields its own if it can.
   */
  mayRead(stream: Stream, nowMs: number): boolean {
    if (this.handoverSinceMs !== undefined && nowMs - this.handoverSinceMs < HANDOVER_WAIT_MS) return false;
    if (nowMs < (stream.pendingSearch?.waitsUntilMs ?? 0) || this.hasOlder(stream, isBeingRead)) return false;
    return (
      !this.hasOlder(stream, isQueued) ||
      this.hasOlder(stream, (older) => isStarved(older) && nowMs - older.sinceMs >= STARVED_WAIT_MS)
    );
  }

  /** Whether an older stream needs this stream's descriptor. */
  mustYield(stream: Stream): boolean {
    return this.hasOlder(stream, isStarved);
  }

  hasOlder(stream: Stream, test: (older: Stream) => boolean): boolean {
    for (const other of this.#streams) {
      if (other === stream) break;
      if (test(other)) return true;
    }
    return false;
  }
}

/**
 * Negative if `a` is older. File times decide only between streams that the agent has not read yet: a creation time says
 * nothing about a copy, or about a file that was truncated.
 */
function compareStreams(a: Stream, b: Stream): number {
  const [startOfA, startOfB] = [a.checkpoint?.startedAtMs, b.checkpoint?.startedAtMs];
  if (startOfA !== undefined && startOfB !== undefined) return startOfA - startOfB;
  // An unseen file gets its `startedAtMs` from its mtime, which a late write or a compression may have moved.
  if (isUnseenAndUnshipped(a) && isUnseenAndUnshipped(b)) return compareAges(earliestAge(a), earliestAge(b));
  // After the clock was set back, `startedAtMs` may be later than the mtime.
  const startOf = ({ checkpoint, age }: Stream) =>
    Math.min(checkpoint?.startedAtMs ?? age.writtenMs, age.writtenMs || Number.POSITIVE_INFINITY);
  // An empty file that was seen at the path may have been copied since, so its creation time is no evidence either.
  const hasPlace = ({ checkpoint }: Stream) =>
    checkpoint?.startedAtMs !== undefined || (checkpoint?.seen === 0 && wasAtPath(checkpoint));
  const byStart = [a, b].some(hasPlace) && startOf(a) > 0 && startOf(b) > 0 ? startOf(a) - startOf(b) : 0;
  return byStart || compareAges(a.age, b.age);
}

/** A stream that has resumed in its copy is partly shipped, although that file was never at the path. */
function isUnseenAndUnshipped({ checkpoint }: Stream): boolean {
  return checkpoint === undefined || (!wasAtPath(checkpoint) && checkpoint.offset === 0);
}

/** A compressor may have given the file a new mtime since the stream got its place. */
function earliestAge({ age, checkpoint }: Stream): Age {
  return { ...age, writtenMs: Math.min(age.writtenMs, checkpoint?.startedAtMs ?? age.writtenMs) };
}

/** Whether its file is closed, and has nothing to ship or waits for a descriptor. */
export const isWatchedByName = ({ state, isMatched }: Stream): boolean =>
  state === "queued" || (state === "closed" && isMatched);
const isQueued = ({ state }: Stream): boolean => state === "queued";
const isStarved = ({ state, lacks }: Stream): boolean => state === "queued" && lacks === "descriptor";
/** A truncated stream may still be delivering its last chunk. */
const isBeingRead = ({ state, isOpen, shipment }: Stream): boolean =>
  state === "reading" || (!isOpen && shipment !== undefined);

/** The read position in a stream. Times are monotonic milliseconds. */
export class Cursor {
  readonly acks: AckTracker;
  /** The next byte to deliver: the start of a line, or of a part of one. */
  offset: number;
  /** The hash of the bytes before `offset`, as they were read. */
  tail: BytesHash;
  /** The framing state at `offset`. */
  position: LinePosition;
  /** The bytes before this offset contain no further complete line. */
  readTo: number;
  /** Bytes up to here may have been sent under the stream's id, possibly by an earlier run. */
  sentTo: number;
  /** The stream's decoder, and the number of first bytes that it was chosen by. */
  encoding:
    | { readonly name: string; readonly headBytes: number; readonly isDockerLocal: boolean }
    | undefined;
  /** Which parts of the unfinished end were shipped, and when the file had last grown then. */
  flushed: { readonly grownAtMs: number; readonly flush: Flush } | undefined;
  #isBuffered = false;
  #caughtUpAtMs = 0;
  #pausedUntilMs = 0;

  constructor(acks: AckTracker) {
    const { offset, tail, furthest, position = LINE_START } = acks.checkpoint;
    this.acks = acks;
    this.offset = offset;
    this.tail = tail;
    this.position = position;
    this.readTo = offset;
    this.sentTo = furthest?.to ?? 0;
  }

  /** What is known about the stream, including the bytes that are read but not acknowledged. */
  get known(): Known {
    const { fingerprint, furthest, seen } = this.acks.checkpoint;
    const { offset, tail, sentTo } = this;
    if (this.#isBuffered) return { fingerprint: NO_BYTES, offset, tail: NO_BYTES, seen, sentTo };
    return { fingerprint, offset, tail, furthest, seen, sentTo };
  }

  /** When the end of the file was last reached, or 0. */
  get caughtUpAtMs(): number {
    return this.#caughtUpAtMs;
  }

  /** In the disk buffer, changed or missing bytes mean damage, and not another stream. */
  setBuffered(isBuffered: boolean): void {
    this.#isBuffered = isBuffered;
    if (isBuffered) this.sentTo = this.offset;
  }

  /** Moves past the delivered bytes. */
  advance(to: number, tail: BytesHash, position: LinePosition): void {
    this.offset = to;
    this.tail = tail;
    this.position = position;
  }

  caughtUp(nowMs: number): void {
    this.#caughtUpAtMs = nowMs;
    this.#pausedUntilMs =
      nowMs + Math.floor(((this.readTo - this.offset) * 1000) / HELD_LINE_BYTES_PER_SECOND);
  }

  /** True shortly after a long unfinished line was read. */
  isPaused(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }

  /** The stream has moved to a copy of this size, which has every byte before `offset`. */
  continueIn(size: number): void {
    this.sentTo = Math.min(this.sentTo, size);
    this.flushed = undefined;
    this.rewind();
  }

  /** The bytes from `offset` on will be read again. */
  rewind(): void {
    this.readTo = this.offset;
  }
}
