/** A longer message is passed on in pieces of this size. */
export const SYSLOG_MESSAGE_BYTES_MAX = 1024 * 1024;

const LF = 0x0a;
const CR = 0x0d;
const NUL = 0;
const EMPTY: Buffer = Buffer.alloc(0);
/** `999999999 <191>` */
const COUNT_BYTES_MAX = 15;
const COUNT = /^([1-9]\d{0,8}) /;
const COUNT_AND_PRI = /^([1-9]\d{0,8}) <\d{1,3}>/;
const MAY_BECOME_COUNT = /^[1-9]\d{0,8}(?: (?:<\d{0,3})?)?$/;
const PRI = /^<\d{1,3}>/;
const PRI_BYTES_MAX = 5;

/** `bytes` are valid during the call only. `isRest`: they go on where the piece before has ended. */
export type OnMessage = (bytes: Buffer, isRest: boolean) => void;

/**
 * Finds the messages of one connection (RFC 6587). No byte is dropped but the framing itself.
 *
 * - A number is a count only if a PRI follows it, or if the message before it was counted too. After a message with a PRI and
 *   without a count, no number is a count.
 * - A connection ends its messages with LF or with NUL. The other of the two is text, unless a PRI follows it.
 */
export class StreamFramer {
  readonly #onMessage: OnMessage;
  readonly #bytesMax: number;
  #method: "unknown" | "counts" | "trailers" = "unknown";
  #trailer: typeof LF | typeof NUL = LF;
  #isNew = true;
  /** Of a counted message, the bytes that are not passed on yet. */
  #countLeft = 0;
  #isRest = false;
  #room = EMPTY;
  #heldBytes = 0;
  /** So many of the held bytes hold no trailer. */
  #searchedBytes = 0;

  constructor(onMessage: OnMessage, bytesMax: number = SYSLOG_MESSAGE_BYTES_MAX) {
    this.#onMessage = onMessage;
    this.#bytesMax = bytesMax;
  }

  /** The memory that an unfinished message takes. */
  get memoryBytes(): number {
    return this.#room.length;
  }

  /** Keeps no reference to `chunk`. */
  push(chunk: Buffer): void {
    const bytes = this.#heldBytes === 0 ? chunk : this.#append(chunk);
    if (this.#isNew && endsWithNul(bytes)) this.#trailer = NUL;
    this.#isNew = false;
    const hasBoth = bytes.includes(this.#trailer === NUL ? LF : NUL, this.#searchedBytes);
    let at = 0;
    while (at < bytes.length) {
      const next = this.#countLeft > 0 ? this.#inCounted(bytes, at) : this.#inUncounted(bytes, at, hasBoth);
      if (next === at) break;
      at = next;
    }
    if (at === 0 && bytes !== chunk) return;
    this.#forget();
    if (at < bytes.length) this.#append(bytes.subarray(at));
  }

  /** Passes on what there is of an unfinished message: at the close, or when it can't be held any longer. */
  flush(): void {
    const held = this.#room.subarray(0, this.#heldBytes);
    if (held.length === 0) return;
    this.#forget();
    this.#searchedBytes = 0;
    const isCounted = this.#countLeft > 0;
    if (isCounted) this.#countLeft -= held.length;
    this.#pass(isCounted ? held : withoutTrailer(held), { goesOn: isCounted || held.at(-1) !== NUL });
  }

  /** Returns where it has got to. */
  #inCounted(bytes: Buffer, at: number): number {
    const length = Math.min(this.#countLeft, this.#bytesMax);
    if (bytes.length - at < length) return at;
    this.#countLeft -= length;
    const piece = bytes.subarray(at, at + length);
    const goesOn = this.#countLeft > 0;
    this.#pass(goesOn ? piece : withoutTrailer(piece), { goesOn });
    return at + length;
  }

  #inUncounted(bytes: Buffer, at: number, hasBoth: boolean): number {
    const first = bytes[at] as number;
    if (this.#searchedBytes === 0) {
      // A sender without trailers has fallen silent, and begins its next message.
      if (this.#isRest && hasPri(bytes, at)) this.#isRest = false;
      if (!this.#isRest && (first === LF || first === NUL || first === CR)) return at + 1;
      if (!this.#isRest && this.#method !== "trailers" && first >= 0x31 && first <= 0x39) {
        const head = bytes.toString("latin1", at, at + COUNT_BYTES_MAX);
        const count = (this.#method === "counts" ? COUNT : COUNT_AND_PRI).exec(head)?.[1];
        if (count !== undefined) {
          this.#method = "counts";
          this.#countLeft = Number(count);
          return at + count.length + 1;
        }
        if (MAY_BECOME_COUNT.test(head)) return at;
      }
    }
    return this.#toTrailer(bytes, at, hasBoth);
  }

  #toTrailer(bytes: Buffer, at: number, hasBoth: boolean): number {
    const from = at + this.#searchedBytes;
    const end = hasBoth ? this.#eitherTrailer(bytes, from) : bytes.indexOf(this.#trailer, from);
    this.#searchedBytes = 0;
    if ((end === -1 ? bytes.length : end) - at > this.#bytesMax) {
      this.#pass(bytes.subarray(at, at + this.#bytesMax), { goesOn: true });
      return at + this.#bytesMax;
    }
    if (end === -1) {
      // The last bytes may be a trailer and the beginning of a PRI.
      this.#searchedBytes = Math.max(0, bytes.length - at - PRI_BYTES_MAX);
      return at;
    }
    if (this.#method !== "trailers") this.#method = hasPri(bytes, at) ? "trailers" : "unknown";
    this.#pass(withoutTrailer(bytes.subarray(at, end + 1)), { goesOn: false });
    return end + 1;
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

  #pass(bytes: Buffer, { goesOn }: { readonly goesOn: boolean }): void {
    if (bytes.length > 0) this.#onMessage(bytes, this.#isRest);
    this.#isRest = goesOn;
  }

  /** The room doubles, so a message that comes byte by byte is not copied each time. */
  #append(chunk: Buffer): Buffer {
    const length = this.#heldBytes + chunk.length;
    if (length > this.#room.length) {
      // Not from Node's pool: a few bytes would keep a whole slab alive.
      const room = Buffer.allocUnsafeSlow(Math.max(length, 2 * this.#room.length));
      this.#room.copy(room, 0, 0, this.#heldBytes);
      this.#room = room;
    }
    chunk.copy(this.#room, this.#heldBytes);
    this.#heldBytes = length;
    return this.#room.subarray(0, length);
  }

  #forget(): void {
    this.#room = EMPTY;
    this.#heldBytes = 0;
  }
}

/** Takes off a last NUL, and a last LF or CRLF. Many senders add them to datagrams and counted messages too. */
export function withoutTrailer(bytes: Buffer): Buffer {
  let end = bytes.length;
  if (bytes[end - 1] === NUL) end -= 1;
  if (bytes[end - 1] === LF) end -= bytes[end - 2] === CR ? 2 : 1;
  return end === bytes.length ? bytes : bytes.subarray(0, end);
}

/** Python ends a message with NUL, and its very first one may be a stack trace of many lines. */
function endsWithNul(bytes: Buffer): boolean {
  const nul = bytes.indexOf(NUL);
  const isEnd = nul > 0 && (nul === bytes.length - 1 || hasPri(bytes, nul + 1));
  return isEnd && hasPri(bytes, 0);
}

function hasPri(bytes: Buffer, at: number): boolean {
  return bytes[at] === 0x3c && PRI.test(bytes.toString("latin1", at, at + PRI_BYTES_MAX));
}
