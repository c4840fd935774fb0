import { connect, type Socket } from "node:net";
import { invariant } from "../../../base/invariant.ts";
import { type Frame, FrameReader } from "../../../store/http2/frame-reader.ts";
import { STATIC_FIELDS } from "../../../store/http2/hpack-tables.ts";
import { decodeHuffman } from "../../../store/http2/huffman.ts";
import {
  DEFAULT_WINDOW_BYTES,
  FLAG,
  FRAME,
  NO_BYTES,
  PAYLOAD_BYTES_MAX,
  PREFACE,
  SETTING,
  WINDOW_BYTES_MAX,
} from "../../../store/http2/protocol.ts";
import { cancel, frame, grow, open, setting } from "../../unit/store/http2/client-frames.ts";

export interface StreamListener {
  onData(bytes: Buffer): void;
  /** The trailers are empty if the stream was reset or the connection broke. */
  onEnd(trailers: ReadonlyMap<string, string>): void;
}

interface Stream {
  readonly listener: StreamListener;
  unsent: Buffer;
  endsAfterUnsent: boolean;
  /** The stream's send window, relative to the server's initial window size. */
  creditBytes: number;
}

/**
 * A minimal HTTP/2 client, because `node:http2` would use more CPU than both stores together. The receive windows are
 * opened once to the maximum, which no round reaches. PINGs are not acknowledged, or etcd would send one per call.
 */
export class Http2Client {
  readonly #socket: Socket;
  readonly #streams = new Map<number, Stream>();
  #outgoing: Buffer[] = [];
  #windowBytes = DEFAULT_WINDOW_BYTES;
  #initialWindowBytes = DEFAULT_WINDOW_BYTES;
  #nextId = 1;

  constructor(endpoint: string) {
    const { hostname, port } = new URL(endpoint);
    const reader = new FrameReader();
    const handler = { onFrame: (one: Frame) => this.#take(one) };
    // FrameReader is the server-side parser, so it expects the client preface first.
    reader.read(PREFACE, handler);
    this.#socket = connect({ host: hostname, port: Number(port), noDelay: true });
    this.#socket.on("data", (chunk: Buffer) => reader.read(chunk, handler));
    this.#socket.on("error", () => this.close());
    this.#socket.on("close", () => {
      for (const id of this.#streams.keys()) this.#end(id, new Map());
    });
    this.#queue(PREFACE);
    this.#queue(setting(SETTING.headerTableSize, 0));
    this.#queue(setting(SETTING.initialWindowSize, WINDOW_BYTES_MAX));
    this.#queue(grow(0, WINDOW_BYTES_MAX - DEFAULT_WINDOW_BYTES));
  }

  /** Opens a stream and returns its ID. `headers` is an HPACK block. */
  open(headers: Buffer, listener: StreamListener): number {
    const id = this.#nextId;
    this.#nextId += 2;
    this.#streams.set(id, { listener, unsent: NO_BYTES, endsAfterUnsent: false, creditBytes: 0 });
    this.#queue(open(id, headers));
    if (this.#socket.destroyed) this.#end(id, new Map());
    return id;
  }

  /** `bytes` must not be empty. */
  send(id: number, bytes: Buffer, options: { readonly isLast: boolean }): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.unsent = stream.unsent.length === 0 ? bytes : Buffer.concat([stream.unsent, bytes]);
    stream.endsAfterUnsent = options.isLast;
    this.#sendUnsent(id, stream);
  }

  cancel(id: number): void {
    if (this.#streams.delete(id)) this.#queue(cancel(id));
  }

  close(): void {
    this.#socket.destroy();
  }

  #sendUnsent(id: number, stream: Stream): void {
    for (;;) {
      const room = Math.min(
        this.#windowBytes,
        this.#initialWindowBytes + stream.creditBytes,
        PAYLOAD_BYTES_MAX,
      );
      if (room <= 0 || stream.unsent.length === 0) return;
      const piece = stream.unsent.subarray(0, room);
      stream.unsent = stream.unsent.subarray(piece.length);
      stream.creditBytes -= piece.length;
      this.#windowBytes -= piece.length;
      const isLast = stream.endsAfterUnsent && stream.unsent.length === 0;
      this.#queue(frame(FRAME.data, isLast ? FLAG.endStream : 0, id, piece));
    }
  }

  /** Coalesces the frames of one event loop turn into one write. */
  #queue(bytes: Buffer): void {
    if (this.#outgoing.push(bytes) > 1) return;
    setImmediate(() => {
      this.#socket.write(Buffer.concat(this.#outgoing));
      this.#outgoing = [];
    });
  }

  #take({ type, flags, streamId, bytes, start, end }: Frame): void {
    const payload = bytes.subarray(start, end);
    const stream = this.#streams.get(streamId);
    if (type === FRAME.data) stream?.listener.onData(payload);
    else if (type === FRAME.headers && flags & FLAG.endStream) this.#end(streamId, decodeHeaders(payload));
    else if (type === FRAME.reset) this.#end(streamId, new Map());
    else if (type === FRAME.settings && !(flags & FLAG.ack)) {
      for (let at = 0; at < payload.length; at += 6)
        if (payload.readUInt16BE(at) === SETTING.initialWindowSize)
          this.#initialWindowBytes = payload.readUInt32BE(at + 2);
      this.#queue(frame(type, FLAG.ack, 0));
    } else if (type === FRAME.windowUpdate) {
      if (streamId === 0) this.#windowBytes += payload.readUInt32BE();
      else if (stream !== undefined) stream.creditBytes += payload.readUInt32BE();
    }
    if (type === FRAME.settings || type === FRAME.windowUpdate)
      for (const [id, waiting] of this.#streams) this.#sendUnsent(id, waiting);
  }

  #end(id: number, trailers: ReadonlyMap<string, string>): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (stream.unsent.length > 0) this.cancel(id);
    this.#streams.delete(id);
    stream.listener.onEnd(trailers);
  }
}

/** Decodes HPACK without a dynamic table, which our SETTINGS disable (RFC 7541 §6). */
function decodeHeaders(block: Buffer): Map<string, string> {
  let at = 0;
  const integer = (bits: number) => {
    let value = block.readUInt8(at++) & (2 ** bits - 1);
    for (let shift = 0, hasMore = value === 2 ** bits - 1; hasMore; shift += 7) {
      hasMore = block.readUInt8(at) >= 0x80;
      value += (block.readUInt8(at++) & 0x7f) << shift;
    }
    return value;
  };
  const text = () => {
    const isHuffman = block.readUInt8(at) >= 0x80;
    const length = integer(7);
    const start = at;
    at += length;
    return isHuffman ? decodeHuffman({ bytes: block, start, end: at }) : block.toString("latin1", start, at);
  };
  const known = (index: number) => {
    const field = STATIC_FIELDS[index - 1];
    invariant(field !== undefined, "the server uses no dynamic table");
    return field;
  };
  const fields = new Map<string, string>();
  while (at < block.length) {
    const first = block.readUInt8(at);
    if (first >= 0x80) fields.set(...known(integer(7)));
    else if (first >> 5 === 1) integer(5);
    else {
      const index = integer(first >= 0x40 ? 6 : 4);
      fields.set(index === 0 ? text() : known(index)[0], text());
    }
  }
  return fields;
}
