import {
  type Boundary,
  bestCount,
  CR,
  hasCountedFrame,
  hasPri,
  isPlausible,
  isTrailer,
  LF,
  mayBeginFrame,
  NUL,
  nextBoundary,
  PRI_BYTES_MAX,
  pastTrailers,
} from "./frame-boundary.ts";

/** Longer messages are emitted in pieces of this size. */
const SYSLOG_MESSAGE_BYTES_MAX = 1024 * 1024;

const EMPTY: Buffer = Buffer.alloc(0);
/** `999999999 <191>` */
const COUNT_BYTES_MAX = 15;
const COUNT = /^([1-9]\d{0,8}) /;
const COUNT_AND_PRI = /^([1-9]\d{0,8}) <\d{1,3}>/;
const MAY_BECOME_COUNT = /^[1-9]\d{0,8}(?: (?:<\d{0,3})?)?$/;
const MAY_BECOME_PRI = /^<\d{0,3}$/;

export interface FramerEvents {
  /**
   * `bytes` is valid only during the call. `isContinuation` means that it continues the previous piece, and `isOpen`
   * that the next piece may continue it.
   */
  onMessage(bytes: Buffer, isContinuation: boolean, isOpen: boolean): void;
  /** A message did not end where its octet count said. */
  onWrongCount(): void;
}

/**
 * Splits a TCP stream into messages, by octet counting (RFC 6587 §3.4.1) or non-transparent framing (§3.4.2). Only
 * framing bytes are dropped.
 *
 * - A number is a count only if a PRI follows it, or if the sender has used counts before. If the first message with a
 *   PRI has no count, counts are never recognized.
 * - A connection uses either LF or NUL as its trailer. The other one is text, unless a PRI follows it.
 * - If no frame starts where a count ends, the count was wrong. The framer then resynchronizes: messages end at the
 *   next count and PRI, until a count is correct again.
 */
export class StreamFramer {
  readonly #events: FramerEvents;
  readonly #bytesMax: number;
  #method: "unknown" | "counts" | "trailers" | "resync" = "unknown";
  #trailer: typeof LF | typeof NUL = LF;
  #isNew = true;
  /** Bytes of the current counted message that are not yet emitted. */
  #countLeft = 0;
  /** The length of the count, which stays buffered until its message is emitted because it may turn out to be text. */
  #countBytes = 0;
  /** While resynchronizing: the first buffered boundary, whose count is ambiguous until the next one arrives. */
  #boundary: Boundary | undefined;
  #isContinuation = false;
  #buffer = EMPTY;
  #heldBytes = 0;
  /** This many buffered bytes are known to contain no trailer or further boundary. */
  #searchedBytes = 0;

  constructor(events: FramerEvents, bytesMax: number = SYSLOG_MESSAGE_BYTES_MAX) {
    this.#events = events;
    this.#bytesMax = bytesMax;
  }

  /** Memory held for an incomplete message. */
  get memoryBytes(): number {
    return this.#buffer.length;
  }

  /** Keeps no reference to `chunk`. */
  push(chunk: Buffer): void {
    const bytes = this.#heldBytes === 0 ? chunk : this.#append(chunk);
    if (this.#isNew && endsWithNul(bytes)) this.#trailer = NUL;
    this.#isNew = false;
    const at = this.#frame(bytes, { isFinal: false });
    if (at === 0 && bytes !== chunk) return;
    this.#releaseBuffer();
    if (at < bytes.length) this.#append(bytes.subarray(at));
  }

  /** Emits the incomplete message as it is: on close, on timeout, or under memory pressure. */
  flush(): void {
    let held = this.#buffer.subarray(0, this.#heldBytes);
    if (held.length === 0) return;
    if (this.#method === "resync" || this.#countLeft > 0)
      held = held.subarray(this.#frame(held, { isFinal: true }));
    this.#releaseBuffer();
    this.#searchedBytes = 0;
    if (held.length === 0) return;
    const isCounted = this.#countLeft > 0;
    if (isCounted) {
      this.#countLeft -= held.length - this.#countBytes;
      if (hasPri(held, this.#countBytes)) held = held.subarray(this.#countBytes);
      this.#countBytes = 0;
    }
    this.#emit(isCounted ? held : withoutTrailer(held), { continues: isCounted || held.at(-1) !== NUL });
  }

  /** Emits every complete message, and returns where the rest starts. With `isFinal`, it doesn't wait for more bytes. */
  #frame(bytes: Buffer, options: { readonly isFinal: boolean }): number {
    const hasBoth = bytes.includes(this.#trailer === NUL ? LF : NUL, this.#searchedBytes);
    let at = 0;
    while (at < bytes.length) {
      let next: number | undefined;
      if (this.#method === "resync") next = this.#resync(bytes, at, options);
      else
        next =
          this.#countLeft > 0 ? this.#inCounted(bytes, at, options) : this.#inUncounted(bytes, at, hasBoth);
      if (next === undefined) break;
      at = next;
    }
    return at;
  }

  /** This and the next three methods return the index at which to continue, or undefined if they need more bytes. */
  #inCounted(bytes: Buffer, at: number, { isFinal }: { readonly isFinal: boolean }): number | undefined {
    const from = at + this.#countBytes;
    const end = from + Math.min(this.#countLeft, this.#bytesMax);
    if (end > bytes.length) {
      // The count may have been too large, in which case further messages are buffered.
      if (!isFinal || !(hasCountedFrame(bytes, from, from) || beginsWithText(bytes, at, from)))
        return undefined;
      this.#startResync();
      return at;
    }
    const continues = this.#countLeft > end - from;
    if (!continues && !mayBeginFrame(bytes, end)) {
      this.#startResync();
      return at;
    }
    this.#countLeft -= end - from;
    this.#countBytes = 0;
    const piece = bytes.subarray(from, end);
    this.#emit(continues ? piece : withoutTrailer(piece), { continues });
    return end;
  }

  /** Emits the bytes up to the next boundary. */
  #resync(bytes: Buffer, at: number, { isFinal }: { readonly isFinal: boolean }): number | undefined {
    const held = bytes.subarray(at);
    if (hasPri(held, 0)) this.#isContinuation = false;
    const boundary = this.#boundary ?? this.#search(held, 0);
    if ((boundary?.end ?? held.length) > this.#bytesMax) {
      this.#searchedBytes = 0;
      this.#emit(held.subarray(0, this.#bytesMax), { continues: true });
      return at + this.#bytesMax;
    }
    if (boundary === undefined) return undefined;
    if (boundary.end === boundary.next) {
      this.#method = "counts";
      this.#emit(withoutTrailer(held.subarray(0, boundary.end)), { continues: false });
      return at + boundary.next;
    }
    const mustDecide = isFinal || held.length - boundary.next > this.#bytesMax;
    const following =
      this.#search(held, boundary.next) ?? (mustDecide ? { end: held.length, next: held.length } : undefined);
    this.#boundary = following === undefined ? boundary : undefined;
    if (following === undefined) return undefined;
    this.#searchedBytes = 0;
    const best = bestCount(held, boundary, following);
    // Digits with no text before them are a count, even an implausible one.
    const textEnd = isPlausible(best) ? best.at : boundary.end === 0 ? 0 : boundary.next;
    if (!hasPri(held, 0)) this.#isContinuation = true;
    this.#emit(withoutTrailer(held.subarray(0, textEnd)), { continues: false });
    const end = boundary.next + best.count;
    if (end <= following.end && pastTrailers(held, end) >= following.end) {
      this.#method = "counts";
      this.#countLeft = best.count;
    }
    return at + boundary.next;
  }

  #inUncounted(bytes: Buffer, at: number, hasBoth: boolean): number | undefined {
    const first = bytes[at] as number;
    if (this.#searchedBytes === 0) {
      // A sender without trailers was flushed while idle, and now starts its next message.
      if (this.#isContinuation && hasPri(bytes, at)) this.#isContinuation = false;
      if (!this.#isContinuation && isTrailer(first)) return at + 1;
      if (!this.#isContinuation && this.#method !== "trailers" && first >= 0x31 && first <= 0x39) {
        const head = bytes.toString("latin1", at, at + COUNT_BYTES_MAX);
        const count = (this.#method === "counts" ? COUNT : COUNT_AND_PRI).exec(head)?.[1];
        if (count !== undefined) {
          this.#method = "counts";
          this.#countLeft = Number(count);
          this.#countBytes = count.length + 1;
          return at;
        }
        if (MAY_BECOME_COUNT.test(head)) return undefined;
      }
      if (!this.#isContinuation && this.#method === "counts" && !hasPri(bytes, at)) {
        if (MAY_BECOME_PRI.test(bytes.toString("latin1", at, at + PRI_BYTES_MAX))) return undefined;
        this.#isContinuation = true;
        this.#startResync();
        return at;
      }
    }
    return this.#toTrailer(bytes, at, hasBoth);
  }

  #toTrailer(bytes: Buffer, at: number, hasBoth: boolean): number | undefined {
    const from = at + this.#searchedBytes;
    this.#searchedBytes = 0;
    // The previous count may have been too large, and swallowed exactly this message's count.
    if (this.#method === "counts" && hasCountedFrame(bytes, at, from, this.#trailer)) {
      this.#startResync();
      return at;
    }
    const end = hasBoth ? this.#eitherTrailer(bytes, from) : bytes.indexOf(this.#trailer, from);
    if ((end === -1 ? bytes.length : end) - at > this.#bytesMax) {
      this.#emit(bytes.subarray(at, at + this.#bytesMax), { continues: true });
      return at + this.#bytesMax;
    }
    if (end === -1) {
      // The last bytes may be a trailer and the beginning of a PRI.
      this.#searchedBytes = Math.max(0, bytes.length - at - PRI_BYTES_MAX);
      return undefined;
    }
    if (this.#method === "unknown" && hasPri(bytes, at)) this.#method = "trailers";
    this.#emit(withoutTrailer(bytes.subarray(at, end + 1)), { continues: false });
    return end + 1;
  }

  /** The boundary after the message at `start`. Each byte is searched once, however the input is chunked. */
  #search(held: Buffer, start: number): Boundary | undefined {
    const boundary = nextBoundary(held, start, Math.max(start, this.#searchedBytes));
    // The last bytes may be the beginning of a PRI.
    this.#searchedBytes = boundary === undefined ? Math.max(0, held.length - PRI_BYTES_MAX) : 0;
    return boundary;
  }

  #startResync(): void {
    this.#method = "resync";
    this.#countLeft = 0;
    this.#countBytes = 0;
    this.#events.onWrongCount();
  }

  #eitherTrailer(bytes: Buffer, from: number): number {
    for (let at = from; at < bytes.length; at++) {
      const byte = bytes[at];
      if (byte !== LF && byte !== NUL) continue;
      if (byte !== this.#trailer && !hasPri(bytes, at + 1)) continue;
      this.#trailer = byte;
      return at;
    }
    return -1;
  }

  #emit(bytes: Buffer, { continues }: { readonly continues: boolean }): void {
    if (bytes.length > 0) this.#events.onMessage(bytes, this.#isContinuation, continues);
    this.#isContinuation = continues;
  }

  /** Grows by doubling, so that a message arriving byte by byte takes linear time. */
  #append(chunk: Buffer): Buffer {
    const length = this.#heldBytes + chunk.length;
    if (length > this.#buffer.length) {
      // Not from Node's pool: a few bytes would keep a whole slab alive.
      const buffer = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#buffer.length));
      this.#buffer.copy(buffer, 0, 0, this.#heldBytes);
      this.#buffer = buffer;
    }
    chunk.copy(this.#buffer, this.#heldBytes);
    this.#heldBytes = length;
    return this.#buffer.subarray(0, length);
  }

  #releaseBuffer(): void {
    this.#buffer = EMPTY;
    this.#heldBytes = 0;
  }
}

/** Strips a final NUL and a final LF or CRLF. Many senders also add them to datagrams and counted messages. */
export function withoutTrailer(bytes: Buffer): Buffer {
  let end = bytes.length;
  if (bytes[end - 1] === NUL) end -= 1;
  if (bytes[end - 1] === LF) end -= bytes[end - 2] === CR ? 2 : 1;
  return end === bytes.length ? bytes : bytes.subarray(0, end);
}

/** Whether only the last digits of the count at `at` fit. The leading digits then belong to the previous message. */
function beginsWithText(bytes: Buffer, at: number, from: number): boolean {
  if (!hasPri(bytes, from)) return false;
  const best = bestCount(bytes, { end: at, next: from }, { end: bytes.length, next: bytes.length });
  return best.at > at && isPlausible(best);
}

/** Python's SysLogHandler ends messages with NUL, and even its first one may be a multiline stack trace. */
function endsWithNul(bytes: Buffer): boolean {
  const nul = bytes.indexOf(NUL);
  const isEnd = nul > 0 && (nul === bytes.length - 1 || hasPri(bytes, nul + 1));
  return isEnd && hasPri(bytes, 0);
}
