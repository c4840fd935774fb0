import { promisify } from "node:util";
import { gunzip, inflate } from "node:zlib";
import { TIMER_MS_MAX } from "../../../../base/async/clock.ts";
import { errorCode } from "../../../../base/errors.ts";
import type { Client } from "../../../http2/client-socket.ts";
import { ERROR, type Span } from "../../../http2/protocol.ts";
import type { RequestHead } from "../../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../../http2/stream.ts";
import { GRPC_CODE, StoreError } from "../../../proto/errors.ts";
import { Cancellation } from "../../../replica/cancellation.ts";
import { type CallContext, CallError, type Handler } from "../../rpc/service.ts";
import { type GrpcStatus, statusOf } from "../../rpc/status.ts";
import { type GrpcAdapterOptions, RECEIVE_OVERHEAD_BYTES } from "../grpc-adapter.ts";
import { ReceiveBuffer } from "./receive-buffer.ts";
import { OK_TRAILERS, prefixOf, RESPONSE_HEADERS, trailersOf, trailersOnly } from "./wire.ts";

const CODECS = new Map([
  ["gzip", promisify(gunzip)],
  ["deflate", promisify(inflate)],
]);

/** State shared by the calls of one connection. */
export interface ConnectionState {
  readonly options: GrpcAdapterOptions;
  readonly client: Client;
  /** Request bytes that handlers haven't consumed yet. */
  unreadBytes: number;
  /** Decompression is serialized per connection, because it shares the thread pool with the WAL. */
  decompressing: Promise<void> | undefined;
}

/** The behaviour that differs between unary and streaming calls. */
export interface Exchange {
  /** Called when request bytes arrive or the request ends. */
  onRequestBytes(): void;
  onDrain?(): void;
  onAbort?(reason: unknown): void;
}

/** Per connection, in addition to one maximum-size message. */
export const UNREAD_BYTES_MAX = 256 * 1024 * 1024;
/** Shared by all calls, because capturing a stack trace costs more than a call. */
const CANCELLED = new DOMException("The call is over", "AbortError");

/** One gRPC call on an HTTP/2 stream: framing, size limits, deadline, cancellation and status. */
export class Call extends Cancellation implements StreamListener, CallContext {
  readonly stream: Stream;
  readonly receiveBuffer: ReceiveBuffer;
  readonly metadata: CallContext["metadata"];
  exchange: Exchange | undefined;
  readonly #connection: ConnectionState;
  readonly #path: string;
  #deadline: NodeJS.Timeout | undefined;
  #hasBegun = false;
  #needsAbort = true;

  constructor(stream: Stream, head: RequestHead, connection: ConnectionState) {
    super();
    this.stream = stream;
    this.receiveBuffer = new ReceiveBuffer(connection);
    this.metadata = head.headers;
    this.#connection = connection;
    this.#path = head.path;
  }

  get peer(): string {
    return this.#connection.client.peer;
  }

  get commonName(): string | undefined {
    return this.#connection.client.commonName;
  }

  /** True when nothing more can be sent. */
  get isOver(): boolean {
    return this.stream.hasResponseEnded || this.stream.isClosed;
  }

  expireAfter(ms: number): void {
    if (ms <= TIMER_MS_MAX) this.#deadline = setTimeout(() => this.#expire(), ms);
  }

  onData(data: Span): void {
    this.receiveBuffer.add(data);
    this.exchange?.onRequestBytes();
    this.receiveBuffer.keep();
    if (this.#connection.unreadBytes > UNREAD_BYTES_MAX + this.#messageBytesMax()) {
      this.refuse({
        code: GRPC_CODE.resourceExhausted,
        details: "logstore: too many unread requests on this connection",
      });
    }
  }

  onDrain(): void {
    this.exchange?.onDrain?.();
  }

  onStop(): void {
    this.stop(new StoreError("Stopped"));
  }

  onClose(): void {
    if (this.#deadline !== undefined) clearTimeout(this.#deadline);
    this.receiveBuffer.clear();
    this.stop(CANCELLED);
  }

  stop(reason: unknown): void {
    if (!this.#needsAbort) return;
    this.#needsAbort = false;
    this.cancel(reason);
    this.exchange?.onAbort?.(reason);
  }

  /** Returns true if a complete message is buffered. Otherwise replenishes the window, or rejects the call. */
  wantMessage(): boolean {
    const { receiveBuffer, stream } = this;
    if (receiveBuffer.messageBytes > this.#messageBytesMax()) {
      const details = `Received message larger than max (${receiveBuffer.messageBytes} vs ${this.#messageBytesMax()})`;
      this.refuse({ code: GRPC_CODE.resourceExhausted, details });
    } else if (receiveBuffer.hasMessage) return true;
    else if (stream.hasRequestEnded && receiveBuffer.length > 0) {
      this.refuse({
        code: GRPC_CODE.internal,
        details: "logstore: the last message of the request is truncated",
      });
    } else stream.replenishWindow();
    return false;
  }

  /** Decompresses the next buffered message asynchronously and passes it to `use`, unless the call has ended. */
  decompressNext(use: (message: Buffer) => void): void {
    const encoding = this.metadata.get("grpc-encoding") ?? "identity";
    this.#connection.decompressing = Promise.resolve(this.#connection.decompressing)
      .then(async () => {
        if (this.isOver) return;
        const message = await decompress(this.receiveBuffer.take(), {
          encoding,
          bytesMax: this.#messageBytesMax(),
        });
        if (!this.isOver) use(message);
      })
      .catch((error: unknown) => this.refuse(this.#statusOf(error)));
  }

  countReceived(message: Uint8Array): void {
    const { traffic } = this.#connection.options;
    if (traffic !== undefined) traffic.receivedBytes += message.length;
  }

  send(message: Uint8Array): void {
    if (this.isOver) return;
    const { traffic } = this.#connection.options;
    if (traffic !== undefined) traffic.sentBytes += message.length;
    if (!this.#hasBegun) this.stream.begin(RESPONSE_HEADERS);
    this.#hasBegun = true;
    this.stream.write(prefixOf(message.length), message);
  }

  /** Ends the call with OK after the handler returns. */
  succeed(kind: Handler["kind"]): void {
    // A streaming handler may leave a read or write pending. A unary handler leaves nothing to abort.
    if (kind === "unary") this.#needsAbort = false;
    this.#connection.options.onHandled(this.#path, kind, GRPC_CODE.ok);
    this.#end(OK_TRAILERS);
  }

  /** Ends the call with the status for the handler's error. */
  fail(kind: Handler["kind"], error: unknown): void {
    const status = this.#statusOf(error);
    this.#connection.options.onHandled(this.#path, kind, status.code);
    if (!this.isOver) this.#end(trailersOf(status));
  }

  /** Ends the call with a status, bypassing the handler, which sees a cancellation. */
  refuse(status: GrpcStatus): void {
    this.#end(trailersOf(status));
    this.stop(CANCELLED);
  }

  #messageBytesMax(): number {
    return this.#connection.options.requestBytesMax + RECEIVE_OVERHEAD_BYTES;
  }

  #expire(): void {
    // Trailers would queue behind data that the client may never read.
    if (this.stream.unsentBytes > 0) this.stream.reset(ERROR.cancel);
    else this.refuse({ code: GRPC_CODE.deadlineExceeded, details: "Deadline exceeded" });
  }

  #end(trailers: Uint8Array): void {
    this.receiveBuffer.clear();
    this.stream.end(this.#hasBegun ? trailers : trailersOnly(trailers));
  }

  #statusOf(error: unknown): GrpcStatus {
    return statusOf(error, { path: this.#path, logger: this.#connection.options.logger });
  }
}

/** Decompresses a message on the thread pool, up to `bytesMax`. Throws CallError. */
async function decompress(
  message: Buffer,
  { encoding, bytesMax }: { readonly encoding: string; readonly bytesMax: number },
): Promise<Buffer> {
  if (encoding === "identity") return message;
  const codec = CODECS.get(encoding);
  if (codec === undefined) {
    throw new CallError(
      GRPC_CODE.unimplemented,
      `Cannot decompress a message: unsupported encoding "${encoding}", expected gzip or deflate`,
    );
  }
  try {
    return await codec(message, { maxOutputLength: bytesMax });
  } catch (error) {
    throw errorCode(error) === "ERR_BUFFER_TOO_LARGE"
      ? new CallError(
          GRPC_CODE.resourceExhausted,
          `Cannot decompress a message: it is larger than ${bytesMax} bytes`,
        )
      : new CallError(GRPC_CODE.internal, `Cannot decompress a message: invalid ${encoding} data`);
  }
}
