import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls, type SecureContext } from "node:tls";
import { FLEET_LEASE_KEY } from "../../store/proto/extensions.ts";

const FRAME = { data: 0, headers: 1, reset: 3, settings: 4, ping: 6, windowUpdate: 8 } as const;
const END_STREAM = 1;
const ACK = 1;
const END_HEADERS = 4;
const FRAME_HEADER_BYTES = 9;
const PREFIX_BYTES = 5;
const FIRST_WINDOW_BYTES = 65_535;
/** The flow-control window. No benchmark connection receives more, so it is never replenished. */
const WINDOW_BYTES = Buffer.from([0x7f, 0, 0, 0]);
const INITIAL_WINDOW_SIZE = Buffer.from([0, 4]);
const CANCEL = Buffer.from([0, 0, 0, 8]);
/** HPACK: `:method: POST` and `:scheme: http`, and the index of the newest dynamic table entry. */
const POST_HTTP = [0x83, 0x86];
const NEWEST_FIELD = 62;
/** The connection's idle timeout. */
const SILENCE_MS_MAX = 60_000;
const EMPTY: Buffer = Buffer.alloc(0);

export interface Listener {
  /** If absent, responses are discarded without parsing. */
  readonly onMessage?: (message: Buffer) => void;
  readonly onEnd: (hadResponse: boolean) => void;
}

/** A store on the loopback interface. */
export interface Target {
  readonly port: number;
  /** Enables TLS. */
  readonly secureContext?: SecureContext | undefined;
}

interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly id: number;
  readonly payload: Uint8Array;
}

/**
 * A minimal gRPC client that leaves the CPU to the store. It ignores headers, so a call counts as failed if it ends
 * without a message. A request must fit in one 16 KiB frame.
 */
export class LeanClient implements Disposable {
  readonly #socket: Socket;
  readonly #streams = new Map<number, { readonly listener: Listener; rest: Buffer; hadResponse: boolean }>();
  /** Mirrors the store's HPACK dynamic table, newest first. The few fields never fill it. */
  readonly #fields: string[] = [];
  readonly #blocks = new Map<string, Buffer>();
  readonly #outgoing: Frame[] = [];
  #unread = EMPTY;
  #windowBytes = FIRST_WINDOW_BYTES;
  #nextId = 1;

  private constructor(socket: Socket) {
    this.#socket = socket;
  }

  static async connect({ port, secureContext }: Target): Promise<LeanClient> {
    const place = { host: "127.0.0.1", port, timeout: SILENCE_MS_MAX };
    const socket = secureContext
      ? connectTls({ ...place, secureContext, ALPNProtocols: ["h2"] })
      : connect(place);
    socket.setNoDelay();
    socket.on("timeout", () => socket.destroy(new Error("the store is silent")));
    await once(socket, secureContext ? "secureConnect" : "connect");
    const client = new LeanClient(socket);
    socket.on("data", (chunk: Buffer) => client.#read(chunk));
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      for (const { listener } of client.#streams.values()) listener.onEnd(false);
    });
    socket.write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
    client.#queue({
      type: FRAME.settings,
      flags: 0,
      id: 0,
      payload: Buffer.concat([INITIAL_WINDOW_SIZE, WINDOW_BYTES]),
    });
    client.#queue({ type: FRAME.windowUpdate, flags: 0, id: 0, payload: WINDOW_BYTES });
    return client;
  }

  /** Makes a unary call such as "KV/Put". */
  call(method: string, request: Uint8Array): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      const onEnd = (hadResponse: boolean) => hadResponse || reject(new Error(`${method} has failed`));
      this.send(this.open(method, { onMessage: resolve, onEnd }), request, true);
    });
  }

  /** Returns the id of the new stream. */
  open(method: string, listener: Listener): number {
    if (this.#socket.destroyed) throw new Error(`Cannot call ${method}: the connection is closed`);
    const id = this.#nextId;
    this.#nextId += 2;
    this.#streams.set(id, { listener, rest: EMPTY, hadResponse: false });
    this.#queue({
      type: FRAME.headers,
      flags: END_HEADERS,
      id,
      payload: this.#blocks.get(method) ?? this.#headerBlock(method),
    });
    return id;
  }

  send(id: number, message: Uint8Array, isLast = false): void {
    this.#queue({ type: FRAME.data, flags: isLast ? END_STREAM : 0, id, payload: message });
  }

  cancel(id: number): void {
    this.#streams.delete(id);
    this.#queue({ type: FRAME.reset, flags: 0, id, payload: CANCEL });
  }

  [Symbol.dispose](): void {
    this.#socket.destroy();
  }

  #headerBlock(method: string): Buffer {
    const fields = [
      `:path /etcdserverpb.${method}`,
      ":authority store",
      "content-type application/grpc",
      "te trailers",
    ];
    if (method === "Watch/Watch") fields.push("hasleader true");
    if (method === "Lease/LeaseGrant") fields.push(`${FLEET_LEASE_KEY} true`);
    const known = this.#fields.length;
    const bytes = fields.flatMap((field) => {
      if (this.#fields.includes(field)) return 0x80 | (NEWEST_FIELD + this.#fields.indexOf(field));
      this.#fields.unshift(field);
      return [0x40, ...field.split(" ").flatMap((text) => [text.length, ...Buffer.from(text)])];
    });
    const block = Buffer.from([...POST_HTTP, ...bytes]);
    if (this.#fields.length === known) this.#blocks.set(method, block);
    else this.#blocks.clear();
    return block;
  }

  #queue(frame: Frame): void {
    if (this.#outgoing.push(frame) === 1) process.nextTick(() => this.#flush());
  }

  #flush(): void {
    let [count, bytes] = [0, 0];
    for (const frame of this.#outgoing) {
      if (frame.type === FRAME.data) {
        if (lengthOf(frame) > this.#windowBytes) break;
        this.#windowBytes -= lengthOf(frame);
      }
      count += 1;
      bytes += FRAME_HEADER_BYTES + lengthOf(frame);
    }
    if (count > 0) this.#socket.write(encodeFrames(this.#outgoing.splice(0, count), bytes));
  }

  #read(chunk: Buffer): void {
    const bytes = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    let at = 0;
    while (at + FRAME_HEADER_BYTES <= bytes.length) {
      const end = at + FRAME_HEADER_BYTES + bytes.readUIntBE(at, 3);
      if (end > bytes.length) break;
      this.#take(bytes, { at, end });
      at = end;
    }
    this.#unread = at === bytes.length ? EMPTY : bytes.subarray(at);
    this.#flush();
  }

  #take(bytes: Buffer, { at, end }: { readonly at: number; readonly end: number }): void {
    const type = bytes[at + 3]!;
    const flags = bytes[at + 4]!;
    const id = bytes.readUInt32BE(at + 5);
    const start = at + FRAME_HEADER_BYTES;
    if (type === FRAME.windowUpdate && id === 0) this.#windowBytes += bytes.readUInt32BE(start);
    if ((type === FRAME.settings || type === FRAME.ping) && flags !== ACK)
      this.#queue({
        type,
        flags: ACK,
        id,
        payload: type === FRAME.ping ? bytes.subarray(start, end) : EMPTY,
      });
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    const { onMessage, onEnd } = stream.listener;
    if (type === FRAME.data) {
      stream.hadResponse = true;
      if (onMessage !== undefined)
        stream.rest = takeMessages(Buffer.concat([stream.rest, bytes.subarray(start, end)]), onMessage);
    } else if (type === FRAME.reset || (type === FRAME.headers && (flags & END_STREAM) !== 0)) {
      this.#streams.delete(id);
      onEnd(stream.hadResponse && type !== FRAME.reset);
    }
  }
}

function lengthOf({ type, payload }: Frame): number {
  return payload.length + (type === FRAME.data ? PREFIX_BYTES : 0);
}

function encodeFrames(frames: readonly Frame[], bytes: number): Buffer {
  const target = Buffer.allocUnsafe(bytes);
  let at = 0;
  for (const frame of frames) {
    target.writeUInt32BE((lengthOf(frame) << 8) | frame.type, at);
    target[at + 4] = frame.flags;
    at = target.writeUInt32BE(frame.id, at + 5);
    if (frame.type === FRAME.data) at = target.writeUIntBE(frame.payload.length, at, PREFIX_BYTES);
    target.set(frame.payload, at);
    at += frame.payload.length;
  }
  return target;
}

/** Returns the bytes after the last complete message. */
function takeMessages(bytes: Buffer, onMessage: (message: Buffer) => void): Buffer {
  let at = 0;
  while (at + PREFIX_BYTES <= bytes.length) {
    const end = at + PREFIX_BYTES + bytes.readUInt32BE(at + 1);
    if (end > bytes.length) break;
    onMessage(bytes.subarray(at + PREFIX_BYTES, end));
    at = end;
  }
  return at === bytes.length ? EMPTY : bytes.subarray(at);
}
