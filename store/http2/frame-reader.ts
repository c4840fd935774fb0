import { HTTP2_LIMITS } from "./http2-limits.ts";
import {
  ConnectionError,
  ERROR,
  FLAG,
  FRAME,
  FRAME_HEADER_BYTES,
  NO_BYTES,
  PAYLOAD_BYTES_MAX,
  PREFACE,
  readUint31,
  type Span,
} from "./protocol.ts";

/** A validated frame. The span is the payload without padding and priority. For HEADERS it is the whole header block. */
export interface Frame extends Span {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  /** Includes padding, as flow control requires. */
  readonly length: number;
}

export interface FrameHandler {
  onFrame(frame: Frame): void;
}

const PRIORITY_BYTES = 5;

/** Parses frames from the client's bytes. Copies only frames that span chunks, and never overwrites a buffer. */
export class FrameReader {
  #prefaceBytes = 0;
  /** Accumulates an incomplete frame header, or an incomplete frame once its length is known. */
  #partial = NO_BYTES;
  #partialBytes = 0;
  #continued: { readonly first: Frame; readonly parts: Buffer[] } | undefined;

  /** Returns the number of frames. Throws ConnectionError. */
  read(chunk: Buffer, handler: FrameHandler): number {
    let frames = 0;
    for (let at = this.#readPreface(chunk); at < chunk.length; frames += 1) {
      const left = chunk.length - at;
      const size = this.#partialBytes === 0 && left >= FRAME_HEADER_BYTES ? frameBytes(chunk, at) : left + 1;
      if (size > left) {
        at += this.#gather(chunk.subarray(at), handler);
      } else {
        this.#deliver(parseFrame(chunk, at), handler);
        at += size;
      }
    }
    return frames;
  }

  #readPreface(chunk: Buffer): number {
    let at = 0;
    while (this.#prefaceBytes < PREFACE.length && at < chunk.length) {
      if (chunk[at++] !== PREFACE[this.#prefaceBytes++])
        throw new ConnectionError(ERROR.protocol, "Invalid HTTP/2 connection preface");
    }
    return at;
  }

  /** Returns the number of bytes consumed. */
  #gather(bytes: Buffer, handler: FrameHandler): number {
    if (this.#partialBytes === 0) this.#partial = Buffer.allocUnsafe(FRAME_HEADER_BYTES);
    const partial = this.#partial;
    const taken = bytes.copy(partial, this.#partialBytes);
    this.#partialBytes += taken;
    if (this.#partialBytes < partial.length) return taken;
    const size = frameBytes(partial, 0);
    if (size > partial.length) {
      this.#partial = Buffer.concat([partial], size);
    } else {
      this.#partial = NO_BYTES;
      this.#partialBytes = 0;
      this.#deliver(parseFrame(partial, 0), handler);
    }
    return taken;
  }

  #deliver(frame: Frame, handler: FrameHandler): void {
    const isPart =
      this.#continued !== undefined ||
      frame.type === FRAME.continuation ||
      (frame.type === FRAME.headers && (frame.flags & FLAG.endHeaders) === 0);
    const whole = isPart ? this.#join(frame) : frame;
    if (whole !== undefined) handler.onFrame(whole);
  }

  /** Joins HEADERS and CONTINUATION frames (RFC 9113 §6.10). */
  #join(frame: Frame): Frame | undefined {
    const expected = this.#continued === undefined ? FRAME.headers : FRAME.continuation;
    this.#continued ??= { first: frame, parts: [] };
    const { first, parts } = this.#continued;
    if (frame.type !== expected || frame.streamId !== first.streamId) {
      throw new ConnectionError(ERROR.protocol, "The frames of a header block are out of order");
    }
    parts.push(Buffer.from(frame.bytes.subarray(frame.start, frame.end)));
    const end = parts.reduce((sum, part) => sum + part.length, 0);
    if (parts.length > HTTP2_LIMITS.headerFrames || end > HTTP2_LIMITS.headerBytes) {
      throw new ConnectionError(
        ERROR.enhanceYourCalm,
        `A header block is too long: ${end} bytes in ${parts.length} frames`,
      );
    }
    if ((frame.flags & FLAG.endHeaders) === 0) return undefined;
    this.#continued = undefined;
    return { ...first, bytes: Buffer.concat(parts), start: 0, end };
  }
}

function frameBytes(bytes: Buffer, at: number): number {
  const length = (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!;
  if (length <= PAYLOAD_BYTES_MAX) return FRAME_HEADER_BYTES + length;
  throw new ConnectionError(
    ERROR.frameSize,
    `A frame has ${length} bytes, the limit is ${PAYLOAD_BYTES_MAX}`,
  );
}

function parseFrame(bytes: Buffer, at: number): Frame {
  const type = bytes[at + 3]!;
  const flags = bytes[at + 4]!;
  const streamId = readUint31(bytes, at + 5);
  let start = at + FRAME_HEADER_BYTES;
  let end = at + frameBytes(bytes, at);
  const length = end - start;
  if (type <= FRAME.headers && (flags & FLAG.padded) !== 0) end -= bytes[start++] ?? 0;
  const hasPriority = type === FRAME.priority || (type === FRAME.headers && (flags & FLAG.priority) !== 0);
  if (hasPriority) start += PRIORITY_BYTES;
  const frame = { type, flags, streamId, length, bytes, start, end };
  if (!hasValidLength(frame))
    throw new ConnectionError(ERROR.frameSize, `A frame of type ${type} cannot have ${length} bytes`);
  if (!hasValidStream(frame))
    throw new ConnectionError(ERROR.protocol, `A frame of type ${type} cannot be on stream ${streamId}`);
  if (start > end) throw new ConnectionError(ERROR.protocol, "A frame is shorter than its padding");
  if (hasPriority && readUint31(bytes, start - PRIORITY_BYTES) === streamId) {
    throw new ConnectionError(ERROR.protocol, `Stream ${streamId} depends on itself`);
  }
  return frame;
}

function hasValidLength({ type, flags, length }: Frame): boolean {
  if (type <= FRAME.headers) return true;
  if (type === FRAME.reset || type === FRAME.windowUpdate) return length === 4;
  if (type === FRAME.ping) return length === 8;
  if (type === FRAME.priority) return length === PRIORITY_BYTES;
  if (type === FRAME.settings) return (flags & FLAG.ack) === 0 ? length % 6 === 0 : length === 0;
  return type !== FRAME.goAway || length >= 8;
}

function hasValidStream({ type, streamId }: Frame): boolean {
  if (type === FRAME.headers) return streamId % 2 === 1;
  if (type <= FRAME.reset) return streamId !== 0;
  if (type === FRAME.settings || type === FRAME.ping || type === FRAME.goAway) return streamId === 0;
  return type !== FRAME.pushPromise;
}
