import { type ControlFrame, resetFrame } from "./control-frames.ts";
import type { FrameWriter } from "./frame-writer.ts";
import { EMPTY_TABLE } from "./hpack-encoder.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import { OpenStreams } from "./open-streams.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  PAYLOAD_BYTES_MAX,
  WINDOW_BYTES_MAX,
} from "./protocol.ts";
import { Stream, type StreamOwner } from "./stream.ts";

interface Host {
  wake(): void;
  wakeSoon(): void;
}

/** Owns a connection's open streams and schedules their output round-robin, one DATA frame at a time. */
export class Sender implements StreamOwner {
  readonly #host: Host;
  readonly #streams = new OpenStreams();
  #control: ControlFrame[] | undefined;
  /** Streams with something to send. Closed streams are removed lazily. */
  #ready: Stream[] | undefined;
  /** Streams blocked on the connection window. A stream blocked on its own window is in neither list. */
  #starved: Set<Stream> | undefined;
  #window = DEFAULT_WINDOW_BYTES;
  #initialWindow = DEFAULT_WINDOW_BYTES;
  #owesTableSize = false;
  #highestResetId = 0;
  #hasDataSincePing = false;
  #isBlocked = false;

  constructor(host: Host) {
    this.#host = host;
  }

  get streams(): Omit<OpenStreams, "add" | "close"> {
    return this.#streams;
  }

  get waitingControlFrames(): number {
    return this.#control?.length ?? 0;
  }

  /** True from the first write that leaves data unsent until `unblock()`. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  /** Call when no stream has unsent bytes. Checking that takes a scan of all streams, too slow for the write path. */
  unblock(): void {
    this.#isBlocked = false;
  }

  /** True if frames for this closed stream may have been in flight when we reset it (RFC 9113 §5.1). */
  mayHaveReset(streamId: number): boolean {
    return streamId <= this.#highestResetId;
  }

  open(id: number): Stream {
    const stream = new Stream(id, this);
    stream.sendWindow = this.#initialWindow;
    this.#streams.add(stream);
    return stream;
  }

  /** Closes a stream without sending anything. */
  close(stream: Stream): void {
    this.#starved?.delete(stream);
    this.#forget(stream);
    // Keep the queue bounded even if the client never reads.
    if (this.#ready !== undefined && this.#ready.length > 2 * this.#streams.size)
      this.#ready = this.#ready.filter(({ isClosed }) => !isClosed);
  }

  reset(streamId: number, code: ErrorCode): void {
    this.#highestResetId = Math.max(this.#highestResetId, streamId);
    this.send(resetFrame(streamId, code));
    const stream = this.#streams.get(streamId);
    if (stream !== undefined) this.close(stream);
  }

  send(frame: ControlFrame): void {
    this.#control ??= [];
    this.#control.push(frame);
    this.#host.wake();
  }

  /** gRPC clients send a BDP ping after each response. Piggybacking its ack on the next write halves the writes. */
  ackPing(ack: ControlFrame): void {
    if (this.#hasDataSincePing && this.#control === undefined) {
      this.#control = [ack];
      this.#host.wakeSoon();
    } else this.send(ack);
    this.#hasDataSincePing = false;
  }

  schedule(stream: Stream): void {
    if (this.#starved?.has(stream)) return;
    this.#ready ??= [];
    if (!stream.isReady) this.#ready.push(stream);
    stream.isReady = true;
    this.#host.wake();
  }

  /** The client set a header table size, so the next header block must start with a size update (RFC 7541 §4.2). */
  confirmTableSize(): void {
    this.#owesTableSize = true;
  }

  /** Throws ConnectionError. */
  growWindow(bytes: number): void {
    this.#window += bytes;
    if (this.#window > WINDOW_BYTES_MAX) throw windowTooLarge();
    if (this.#starved !== undefined) this.#host.wake();
  }

  /** Returns false if the window overflows. */
  growStreamWindow(stream: Stream, bytes: number): boolean {
    stream.sendWindow += bytes;
    if (stream.unsentBytes > 0) this.schedule(stream);
    return stream.sendWindow <= WINDOW_BYTES_MAX;
  }

  /** Adjusts every stream's window, which may become negative (RFC 9113 §6.9.2). Throws ConnectionError. */
  setInitialWindow(bytes: number): void {
    const change = bytes - this.#initialWindow;
    this.#initialWindow = bytes;
    for (const stream of this.#streams.values())
      if (!this.growStreamWindow(stream, change)) throw windowTooLarge();
  }

  /** Serializes one write, and wakes the host if more is ready. Returns the number of DATA frames. */
  writeTo(writer: FrameWriter): number {
    this.#writeControl(writer);
    let frames = 0;
    if (this.#starved !== undefined) {
      for (const stream of this.#starved) {
        if (this.#window === 0 || isFull(writer)) break;
        this.#starved.delete(stream);
        frames += this.#writeStream(stream, writer);
      }
      if (this.#starved.size === 0) this.#starved = undefined;
    }
    while (this.#ready !== undefined && !isFull(writer)) frames += this.#writeRound(this.#ready, writer);
    this.#writeControl(writer);
    this.#isBlocked ||= this.#ready !== undefined;
    if (isFull(writer)) this.#host.wake();
    return frames;
  }

  #writeRound(round: Stream[], writer: FrameWriter): number {
    let frames = 0;
    let taken = 0;
    // A stream that has more to send goes into the next round.
    this.#ready = undefined;
    for (const stream of round) {
      if (isFull(writer)) break;
      taken += 1;
      stream.isReady = false;
      if (!stream.isClosed) frames += this.#writeStream(stream, writer);
    }
    if (taken < round.length) this.#ready = round.slice(taken).concat(this.#ready ?? []);
    return frames;
  }

  #writeControl(writer: FrameWriter): void {
    if (this.#control === undefined) return;
    for (const frame of this.#control) {
      writer.begin(frame, frame.payload.length);
      writer.append(frame.payload);
    }
    this.#control = undefined;
  }

  /** Returns the number of DATA frames. */
  #writeStream(stream: Stream, writer: FrameWriter): number {
    if (stream.head !== undefined) this.#writeHeaders(stream, stream.head, 0, writer);
    stream.head = undefined;
    const length = Math.max(
      0,
      Math.min(stream.unsentBytes, stream.sendWindow, this.#window, PAYLOAD_BYTES_MAX),
    );
    const isLast = stream.hasResponseEnded && length === stream.unsentBytes;
    const flags = isLast && stream.trailers === undefined ? FLAG.endStream : 0;
    if (length > 0 || flags !== 0) {
      writer.begin({ type: FRAME.data, flags, streamId: stream.id }, length);
      moveBody(stream, length, writer);
      this.#window -= length;
      this.#hasDataSincePing = true;
    }
    if (isLast) this.#finish(stream, writer);
    else this.#requeue(stream);
    return length > 0 ? 1 : 0;
  }

  #requeue(stream: Stream): void {
    this.#isBlocked ||= stream.unsentBytes > 0;
    if (stream.unsentBytes === 0) {
      stream.body = undefined;
      stream.listener?.onDrain();
    } else if (this.#window === 0) {
      this.#starved ??= new Set();
      this.#starved.add(stream);
    } else if (stream.sendWindow > 0) this.schedule(stream);
  }

  #finish(stream: Stream, writer: FrameWriter): void {
    if (stream.trailers !== undefined) this.#writeHeaders(stream, stream.trailers, FLAG.endStream, writer);
    if (stream.hasRequestEnded) this.#forget(stream);
    // RFC 9113 §8.1: tell the client to stop sending the request.
    else this.reset(stream.id, ERROR.none);
  }

  #writeHeaders(stream: Stream, block: Uint8Array, flags: number, writer: FrameWriter): void {
    const payload = this.#owesTableSize ? Buffer.concat([EMPTY_TABLE, block]) : block;
    this.#owesTableSize = false;
    writer.begin(
      { type: FRAME.headers, flags: flags | FLAG.endHeaders, streamId: stream.id },
      payload.length,
    );
    writer.append(payload);
  }

  #forget(stream: Stream): void {
    const { listener } = stream;
    this.#streams.close(stream);
    stream.body = undefined;
    stream.listener = undefined;
    listener?.onClose();
  }
}

function moveBody(stream: Stream, length: number, writer: FrameWriter): void {
  const { body = [] } = stream;
  let whole = 0;
  for (let left = length; left > 0; whole += 1) {
    const part = body[whole]!;
    if (part.length > left) {
      writer.append(part.subarray(0, left));
      body[whole] = part.subarray(left);
      break;
    }
    writer.append(part);
    left -= part.length;
  }
  stream.unsentBytes -= length;
  stream.sendWindow -= length;
  if (stream.unsentBytes > 0) body.splice(0, whole);
}

function isFull(writer: FrameWriter): boolean {
  return writer.length >= HTTP2_LIMITS.writeBytes;
}

function windowTooLarge(): ConnectionError {
  return new ConnectionError(ERROR.flowControl, `A flow-control window exceeds ${WINDOW_BYTES_MAX} bytes`);
}
