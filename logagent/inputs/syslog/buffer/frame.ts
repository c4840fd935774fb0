import { crc32c } from "@node-rs/crc32";
import type { Arrival, Peer } from "../../../pipeline/messages/syslog/message-splitter.ts";

/** "SLB" and the format version. See logagent/state/README.md for the layout. */
const MAGIC = Buffer.from("SLB\x01", "latin1");
const CHECKED_FROM = 8;
const HEADER_BYTES = 29;
const LENGTH_BYTES = 4;
const CONTINUATION_BIT = 0x8000_0000;
/** An empty continuation marks the message before it as open. No other message is empty. */
const OPEN_MARK = CONTINUATION_BIT;
/** A frame is closed at this size, which bounds the loss from corruption. */
const FRAME_BYTES_FULL = 64 * 1024;
const INITIAL_BUFFER_BYTES = 16 * 1024;

export interface StoredMessage extends Arrival {
  /** A view into the buffer that was decoded. */
  readonly bytes: Buffer;
  /** The message's range in the disk buffer. A frame's first message includes the header, so the ranges are contiguous. */
  readonly from: number;
  readonly to: number;
  /** The position of its frame. */
  readonly frame: number;
}

export interface Frame {
  readonly end: number;
  /** The synced length of the segment when this frame was written. */
  readonly syncedBytes: number;
}

/** Collects the messages of one write. Messages with the same peer and arrival time share a frame. */
export class FrameBatch {
  #buffer = Buffer.alloc(0);
  #length = 0;
  readonly #starts: number[] = [];
  #last: { readonly peer: Peer; readonly atMs: number; readonly start: number } | undefined;
  /** Payload bytes, without framing. */
  messageBytes = 0;

  get length(): number {
    return this.#length;
  }

  /** Copies `bytes`. */
  add(bytes: Buffer, { peer, atMs, isContinuation, isOpen }: Arrival): void {
    this.#reserve(HEADER_BYTES + peer.address.length + 2 * LENGTH_BYTES + bytes.length);
    const last = this.#last;
    if (last?.peer !== peer || last.atMs !== atMs || this.#length - last.start >= FRAME_BYTES_FULL)
      this.#begin(peer, atMs);
    this.#buffer.writeUInt32LE(bytes.length + (isContinuation ? CONTINUATION_BIT : 0), this.#length);
    this.#buffer.set(bytes, this.#length + LENGTH_BYTES);
    this.#length += LENGTH_BYTES + bytes.length;
    if (isOpen) this.#length = this.#buffer.writeUInt32LE(OPEN_MARK, this.#length);
    this.messageBytes += bytes.length;
  }

  /** Fills in the headers for a write at `offset` of the segment with this seed. May be called again for a retry. */
  seal({ offset, seed }: { readonly offset: number; readonly seed: number }): Buffer {
    const buffer = this.#buffer;
    this.#starts.forEach((start, index) => {
      const end = this.#starts[index + 1] ?? this.#length;
      buffer.writeUInt32LE(end - start, start + 8);
      buffer.writeUInt32LE(offset + start, start + 12);
      buffer.writeUInt32LE(offset, start + 16);
      buffer.writeUInt32LE(crc32c(buffer.subarray(start + CHECKED_FROM, end), seed), start + 4);
    });
    return buffer.subarray(0, this.#length);
  }

  #begin(peer: Peer, atMs: number): void {
    const start = this.#length;
    this.#starts.push(start);
    this.#last = { peer, atMs, start };
    this.#buffer.set(MAGIC, start);
    this.#buffer.writeUIntLE(Math.max(0, Math.floor(atMs)), start + 20, 6);
    this.#buffer.writeUInt16LE(peer.port, start + 26);
    this.#buffer[start + 28] = peer.address.length;
    this.#length += HEADER_BYTES + this.#buffer.write(peer.address, start + HEADER_BYTES, "latin1");
  }

  #reserve(bytes: number): void {
    if (this.#length + bytes <= this.#buffer.length) return;
    const buffer = Buffer.allocUnsafeSlow(Math.max(INITIAL_BUFFER_BYTES, 2 * this.#length + bytes));
    this.#buffer.copy(buffer, 0, 0, this.#length);
    this.#buffer = buffer;
  }
}

/** A slice of a segment that starts at `offset`. */
export interface SegmentBytes {
  readonly bytes: Buffer;
  readonly offset: number;
  readonly seed: number;
}

/** The CRC seed. It differs per segment, so that a frame embedded in a message is never mistaken for a real one. */
export function seedOf(segmentName: string): number {
  return crc32c(segmentName);
}

/** Returns the frame at segment offset `from` if it is complete and its CRC matches. */
export function frameAt({ bytes, offset, seed }: SegmentBytes, from: number): Frame | undefined {
  const at = from - offset;
  if (at + HEADER_BYTES > bytes.length || bytes.readUInt32LE(at) !== MAGIC.readUInt32LE(0)) return undefined;
  const length = bytes.readUInt32LE(at + 8);
  if (length < HEADER_BYTES || at + length > bytes.length || bytes.readUInt32LE(at + 12) !== from)
    return undefined;
  if (crc32c(bytes.subarray(at + CHECKED_FROM, at + length), seed) !== bytes.readUInt32LE(at + 4))
    return undefined;
  return { end: from + length, syncedBytes: bytes.readUInt32LE(at + 16) };
}

/** The offset of the first valid frame at or after `from`. */
export function nextFrameFrom(segment: SegmentBytes, from: number): number | undefined {
  const { bytes, offset } = segment;
  for (let at = bytes.indexOf(MAGIC, from - offset); at !== -1; at = bytes.indexOf(MAGIC, at + 1)) {
    if (frameAt(segment, offset + at) !== undefined) return offset + at;
  }
  return undefined;
}

/** Decodes the frame that {@link frameAt} found at `from`. `base` is the position of the segment. */
export function messagesOf(
  { bytes, offset, base }: SegmentBytes & { readonly base: number },
  from: number,
): StoredMessage[] {
  const start = from - offset;
  const end = start + bytes.readUInt32LE(start + 8);
  const atMs = bytes.readUIntLE(start + 20, 6);
  let at = start + HEADER_BYTES + bytes.readUInt8(start + 28);
  const peer = {
    address: bytes.toString("latin1", start + HEADER_BYTES, at),
    port: bytes.readUInt16LE(start + 26),
  };
  const messages: StoredMessage[] = [];
  while (at < end) {
    const word = bytes.readUInt32LE(at);
    const textEnd = at + LENGTH_BYTES + (word % CONTINUATION_BIT);
    const isOpen = textEnd < end && bytes.readUInt32LE(textEnd) === OPEN_MARK;
    const next = isOpen ? textEnd + LENGTH_BYTES : textEnd;
    messages.push({
      bytes: bytes.subarray(at + LENGTH_BYTES, textEnd),
      isContinuation: word >= CONTINUATION_BIT,
      isOpen,
      peer,
      atMs,
      from: base + offset + (messages.length === 0 ? start : at),
      to: base + offset + next,
      frame: base + from,
    });
    at = next;
  }
  return messages;
}

/**
 * How much of the newest segment to keep after a crash. Only the last write can be torn, so invalid bytes are a torn
 * tail unless `syncedBytes` or a later frame proves that they were synced. Other invalid bytes are kept for the reader
 * to report.
 */
export function recoverableBytes(segment: SegmentBytes, syncedBytes: number): number {
  let synced = syncedBytes;
  for (let at = nextFrameFrom(segment, 0); at !== undefined;) {
    const frame = frameAt(segment, at) as Frame;
    synced = Math.max(synced, frame.syncedBytes);
    at = nextFrameFrom(segment, frame.end);
  }
  let end = synced;
  for (let frame = frameAt(segment, end); frame !== undefined; frame = frameAt(segment, end)) end = frame.end;
  return end;
}
