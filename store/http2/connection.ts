import {
  goAway,
  PING,
  pingAck,
  readSettings,
  SETTINGS_ACK,
  serverSettings,
  windowUpdate,
} from "./control-frames.ts";
import { type Frame, type FrameHandler, FrameReader } from "./frame-reader.ts";
import type { FrameWriter } from "./frame-writer.ts";
import { HpackDecoder } from "./hpack-decoder.ts";
import { HTTP2_LIMITS } from "./http2-limits.ts";
import {
  ConnectionError,
  DEFAULT_WINDOW_BYTES,
  ERROR,
  type ErrorCode,
  FLAG,
  FRAME,
  NO_BYTES,
  readUint31,
  SETTING,
  type Span,
} from "./protocol.ts";
import type { RequestHead } from "./request-head.ts";
import { Sender } from "./sender.ts";
import type { Stream, StreamListener } from "./stream.ts";
import { type Keepalive, Watchdog } from "./watchdog.ts";

export interface ConnectionOptions {
  readonly streamsMax: number;
  readonly keepalive: Keepalive;
}

/** Starts handling a request. May return undefined if it has already ended the stream. */
export type RequestHandler = (stream: Stream, head: RequestHead) => StreamListener | undefined;

export interface ConnectionHost {
  readonly onRequest: RequestHandler;
  /** Schedules a `writeTo()`. */
  wake(): void;
  /** Schedules a `writeTo()` within `pingAckMs`. */
  wakeSoon(): void;
}

const NO_DATA: Span = { bytes: NO_BYTES, start: 0, end: 0 };
/** Changing the initial window updates every stream. This many updates cost about as much as one frame. */
const STREAMS_PER_WASTED_FRAME = 256;

/** The server-side state machine of one HTTP/2 connection (RFC 9113). Consumes bytes and ticks, and does no I/O. */
export class Connection implements FrameHandler {
  readonly #host: ConnectionHost;
  readonly #streamsMax: number;
  readonly #reader = new FrameReader();
  readonly #hpack = new HpackDecoder();
  readonly #sender: Sender;
  readonly #watchdog: Watchdog;
  #state: "greeting" | "open" | "draining" | "closed" = "greeting";
  #handshakeMs = 0;
  #lastStreamId = 0;
  #lastAcceptedId = 0;
  /** Streams with a higher ID were opened after the last tick. */
  #lastOldId = 0;
  /** DATA bytes not yet returned to the connection window. */
  #receivedBytes = 0;

  constructor(host: ConnectionHost, options: ConnectionOptions) {
    this.#host = host;
    this.#streamsMax = options.streamsMax;
    this.#sender = new Sender(host);
    this.#watchdog = new Watchdog(options.keepalive);
  }

  /** True if the next write is the last one. */
  get isOver(): boolean {
    return this.#state === "closed" || (this.#state === "draining" && this.#sender.streams.size === 0);
  }

  /** True if a late tick is harmless: no new streams, no blocked responses, and a nearly full flood budget. */
  get isIdle(): boolean {
    return (
      this.#state === "open" &&
      this.#lastOldId === this.#lastStreamId &&
      !this.#sender.isBlocked &&
      this.#watchdog.isIdle
    );
  }

  sendPreface(): void {
    this.#sender.send(serverSettings(this.#streamsMax));
    this.#sender.send(
      windowUpdate({ streamId: 0, bytes: HTTP2_LIMITS.connectionWindowBytes - DEFAULT_WINDOW_BYTES }),
    );
  }

  /** Takes ownership of the chunk and returns its frame count. Throws ConnectionError, to be passed to `close()`. */
  receive(chunk: Buffer): number {
    if (this.isOver) return 0;
    this.#watchdog.markActivity();
    const frames = this.#reader.read(chunk, this);
    if (this.#sender.waitingControlFrames > HTTP2_LIMITS.controlFrames) {
      throw new ConnectionError(ERROR.enhanceYourCalm, "The client is not reading control frames");
    }
    return frames;
  }

  writeTo(writer: FrameWriter): void {
    this.#watchdog.sent(this.#sender.writeTo(writer));
  }

  /** Advances time. Returns true if the next tick may be late. Throws ConnectionError, to be passed to `close()`. */
  tick(ms: number): boolean {
    if (this.#state === "greeting") {
      this.#handshakeMs += ms;
      if (this.#handshakeMs < HTTP2_LIMITS.handshakeMs) return false;
      throw new ConnectionError(ERROR.none, "The client sent no SETTINGS frame");
    }
    this.#lastOldId = this.#lastStreamId;
    this.#hpack.dropCache();
    const { unsentBytes } = this.#sender.streams;
    if (unsentBytes === 0) this.#sender.unblock();
    if (this.#watchdog.tick({ ms, unsentBytes })) this.#sender.send(PING);
    return unsentBytes === 0 && this.isIdle;
  }

  /** Graceful shutdown: asks open streams to end, and sends GOAWAY so the client knows which calls are safe to retry. */
  drain(): void {
    if (this.#state === "closed" || this.#state === "draining") return;
    this.#state = "draining";
    this.#sender.send(goAway(this.#lastAcceptedId, { code: ERROR.none, message: "" }));
    for (const stream of this.#sender.streams.values()) stream.listener?.onStop();
  }

  /** Closes all streams immediately, with a GOAWAY if there is an error. Idempotent. */
  close(error?: ConnectionError): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    for (const stream of this.#sender.streams.values()) this.#sender.close(stream);
    if (error !== undefined) this.#sender.send(goAway(this.#lastAcceptedId, error));
  }

  onFrame(frame: Frame): void {
    const { type } = frame;
    if (this.#state === "greeting") {
      if (type !== FRAME.settings)
        throw new ConnectionError(ERROR.protocol, "The first frame is not SETTINGS");
      this.#state = "open";
    }
    if (type === FRAME.data) this.#onData(frame);
    else if (type === FRAME.headers) this.#onHeaders(frame);
    else if (type === FRAME.windowUpdate) this.#onWindowUpdate(frame);
    else if (type === FRAME.reset) this.#onReset(frame);
    else this.#onOther(frame);
  }

  #onHeaders(frame: Frame): void {
    const block = this.#hpack.decode(frame);
    const { streamId } = frame;
    const isLast = (frame.flags & FLAG.endStream) !== 0;
    if (streamId > this.#lastStreamId) {
      this.#lastStreamId = streamId;
      if (block.kind === "request") this.#open(streamId, block, isLast);
      else this.#refuse(streamId, ERROR.protocol);
      return;
    }
    const stream = this.#streamOf(frame);
    if (stream === undefined) {
      if (!this.#sender.mayHaveReset(streamId))
        throw new ConnectionError(ERROR.streamClosed, `Stream ${streamId} is closed`);
      this.#watchdog.wasted();
    } else if (stream.hasRequestEnded) this.#refuse(streamId, ERROR.streamClosed);
    else if (block.kind === "trailers" && isLast) this.#deliver(stream, NO_DATA, true);
    else this.#refuse(streamId, ERROR.protocol);
  }

  #open(streamId: number, head: RequestHead, isLast: boolean): void {
    if (this.#state !== "open" || this.#sender.streams.size >= this.#streamsMax || this.#watchdog.isStalled) {
      this.#refuse(streamId, ERROR.refusedStream);
      return;
    }
    this.#lastAcceptedId = streamId;
    const stream = this.#sender.open(streamId);
    stream.expectedBytes = head.contentLength;
    stream.listener = this.#host.onRequest(stream, head);
    if (isLast) this.#deliver(stream, NO_DATA, true);
  }

  #onData(frame: Frame): void {
    const stream = this.#streamOf(frame);
    const { streamId, length } = frame;
    const isLast = (frame.flags & FLAG.endStream) !== 0;
    if (frame.start === frame.end && !isLast) this.#watchdog.wasted();
    // DATA on a closed stream counts too. Otherwise each cancelled call would shrink the window.
    this.#receivedBytes += length;
    if (this.#receivedBytes >= HTTP2_LIMITS.connectionWindowBytes / 2) {
      this.#sender.send(windowUpdate({ streamId: 0, bytes: this.#receivedBytes }));
      this.#receivedBytes = 0;
    }
    if (stream === undefined && this.#sender.mayHaveReset(streamId)) return;
    if (stream === undefined || stream.hasRequestEnded) this.#refuse(streamId, ERROR.streamClosed);
    else if (length > stream.receiveWindow) this.#refuse(streamId, ERROR.flowControl);
    else {
      stream.receiveWindow -= length;
      this.#deliver(stream, frame, isLast);
    }
  }

  #deliver(stream: Stream, data: Span, isLast: boolean): void {
    if (stream.expectedBytes !== undefined) {
      stream.expectedBytes -= data.end - data.start;
      if (stream.expectedBytes < 0 || (isLast && stream.expectedBytes > 0)) {
        this.#refuse(stream.id, ERROR.protocol);
        return;
      }
    }
    stream.hasRequestEnded = isLast;
    // A client may finish writing its request before it reads the response.
    if (stream.hasResponseEnded) stream.replenishWindow();
    else stream.listener?.onData(data, isLast);
  }

  #onWindowUpdate(frame: Frame): void {
    const bytes = readUint31(frame.bytes, frame.start);
    if (frame.streamId === 0) {
      if (bytes === 0) throw new ConnectionError(ERROR.protocol, "WINDOW_UPDATE has an increment of 0");
      this.#sender.growWindow(bytes);
      return;
    }
    const stream = this.#streamOf(frame);
    if (stream === undefined) return;
    if (bytes === 0) this.#refuse(stream.id, ERROR.protocol);
    else if (!this.#sender.growStreamWindow(stream, bytes)) this.#refuse(stream.id, ERROR.flowControl);
  }

  #onReset(frame: Frame): void {
    const stream = this.#streamOf(frame);
    if (stream === undefined) return;
    this.#sender.close(stream);
    // Only rapid resets count (CVE-2023-44487). A proxy may cancel any number of older watches at once.
    if (stream.id > this.#lastOldId) this.#watchdog.wasted(HTTP2_LIMITS.wastedFramesPerReset);
    if (this.isOver) this.#host.wake();
  }

  /** PRIORITY, GOAWAY and unknown frames are ignored. After its GOAWAY, the client closes the socket itself. */
  #onOther(frame: Frame): void {
    this.#watchdog.wasted();
    if ((frame.flags & FLAG.ack) !== 0) return;
    if (frame.type === FRAME.ping) this.#sender.ackPing(pingAck(frame));
    if (frame.type === FRAME.settings) this.#onSettings(readSettings(frame));
  }

  #onSettings(settings: ReadonlyMap<number, number>): void {
    const windowBytes = settings.get(SETTING.initialWindowSize);
    if (windowBytes !== undefined) {
      this.#watchdog.wasted(Math.floor(this.#sender.streams.size / STREAMS_PER_WASTED_FRAME));
      this.#sender.setInitialWindow(windowBytes);
    }
    if (settings.has(SETTING.headerTableSize)) this.#sender.confirmTableSize();
    this.#sender.send(SETTINGS_ACK);
  }

  /** Returns undefined for a closed stream. */
  #streamOf({ streamId }: Frame): Stream | undefined {
    if (streamId <= this.#lastStreamId && streamId % 2 === 1) return this.#sender.streams.get(streamId);
    throw new ConnectionError(ERROR.protocol, `Stream ${streamId} was never opened`);
  }

  /** A reset that the client provokes counts against its budget too (CVE-2025-8671). */
  #refuse(streamId: number, code: ErrorCode): void {
    this.#sender.reset(streamId, code);
    this.#watchdog.wasted();
  }
}
