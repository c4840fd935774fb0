import { once } from "node:events";
import type { ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import { unescape as percentDecoded } from "node:querystring";
import { GRPC_CODE, type GrpcCode } from "../../proto/errors.ts";
import { CallError } from "../../server/rpc/service.ts";
import { ReceiveBuffer } from "../../server/transport/grpc/receive-buffer.ts";
import { prefixOf } from "../../server/transport/grpc/wire.ts";
import type { Translation } from "./namespace.ts";

export interface MemberCallOptions {
  readonly translation: Translation | undefined;
  readonly responseBytesMax: number;
  /** Called whenever the member sends anything. */
  readonly onActivity: () => void;
}

/** One gRPC call to a member, with marshalled messages. The owner must read all responses or cancel it. */
export class MemberCall {
  readonly #stream: ClientHttp2Stream;
  readonly #options: MemberCallOptions;
  /** Resets the stream. `close()` would half-close first, and the member would treat the request as complete. */
  readonly #reset: AbortController;
  #status: IncomingHttpHeaders | undefined;
  #failure: unknown;

  /** `open` must pass the signal to the request. */
  constructor(open: (signal: AbortSignal) => ClientHttp2Stream, options: MemberCallOptions) {
    this.#reset = new AbortController();
    this.#stream = open(this.#reset.signal);
    this.#options = options;
    const see = (headers: IncomingHttpHeaders) => {
      options.onActivity();
      if (headers["grpc-status"] === undefined) return;
      this.#status = headers;
    };
    // The reader detects errors by the missing status.
    this.#stream
      .on("response", see)
      .on("trailers", see)
      .on("error", () => undefined);
  }

  /** Whether the member ended the call with a gRPC status. */
  get hasStatus(): boolean {
    return this.#status !== undefined;
  }

  onClose(listener: () => void): void {
    this.#stream.once("close", listener);
  }

  /** Does nothing after the call has ended. Throws CallError if the namespace can't be applied to the message. */
  send(request: Uint8Array): void {
    const message = this.#options.translation?.request(request) ?? request;
    if (this.#stream.writable) this.#stream.write(Buffer.concat([prefixOf(message.length), message]));
  }

  /** Resolves when more can be sent or the call has ended. */
  async waitForCapacity(): Promise<void> {
    if (!this.#stream.writableNeedDrain) return;
    await once(this.#stream, "drain", { signal: this.#reset.signal }).catch(() => undefined);
  }

  endRequests(): void {
    if (this.#stream.writable) this.#stream.end();
  }

  /** Makes `responses()` throw the reason. The first reason wins. */
  cancel(reason: unknown = CANCELLED): void {
    this.#failure ??= reason;
    this.#reset.abort(CANCELLED);
  }

  /** Performs a unary call. Throws CallError. */
  async exchange(request: Uint8Array): Promise<Uint8Array> {
    let last: Uint8Array | undefined;
    this.send(request);
    this.endRequests();
    for await (const response of this.responses()) last = response;
    if (last === undefined) throw unavailable("the member closed the call without a response");
    return last;
  }

  /** Yields responses with backpressure. Throws CallError unless the call ends with OK. */
  async *responses(): AsyncGenerator<Uint8Array, void> {
    const { translation, responseBytesMax, onActivity } = this.#options;
    const receiveBuffer = new ReceiveBuffer({ unreadBytes: 0 });
    try {
      for await (const bytes of this.#chunks()) {
        onActivity();
        receiveBuffer.add({ bytes, start: 0, end: bytes.length });
        while (
          receiveBuffer.messageBytes <= responseBytesMax &&
          receiveBuffer.hasMessage &&
          this.#failure === undefined
        ) {
          const message = receiveBuffer.take();
          yield translation?.response(message) ?? message;
        }
        if (receiveBuffer.messageBytes > responseBytesMax)
          throw tooLarge("response", receiveBuffer.messageBytes, responseBytesMax);
        receiveBuffer.keep();
      }
      const failure = this.#failure ?? failureOf(this.#status);
      if (failure !== undefined) throw failure;
    } finally {
      this.cancel();
    }
  }

  async *#chunks(): AsyncGenerator<Buffer, void> {
    try {
      yield* this.#stream.iterator({ destroyOnReturn: false });
    } catch {
      // A broken stream may have lost responses, even if its status arrived.
      if (this.#status?.["grpc-status"] === "0") this.#status = undefined;
    }
  }
}

const CANCELLED = new DOMException("The call is over", "AbortError");

export function unavailable(reason: string): CallError {
  return new CallError(GRPC_CODE.unavailable, `logstore grpc-proxy: ${reason}`);
}

/** Whether a retry, later or on another member, may succeed. */
export function isUnavailable(error: unknown): boolean {
  if (!(error instanceof CallError)) return false;
  // A member that shuts down may cancel its streams.
  const codes: readonly GrpcCode[] = [GRPC_CODE.unavailable, GRPC_CODE.canceled];
  return codes.includes(error.grpcCode) || error.message.endsWith("not supported for learner");
}

export function tooLarge(what: "request" | "response", bytes: number, bytesMax: number): CallError {
  const flag = what === "request" ? "--max-send-bytes" : "--max-recv-bytes";
  return new CallError(
    GRPC_CODE.resourceExhausted,
    `logstore grpc-proxy: the ${what} is larger than max (${bytes} vs. ${bytesMax} of ${flag})`,
  );
}

function failureOf(status: IncomingHttpHeaders | undefined): CallError | undefined {
  if (status === undefined) return unavailable("the member closed the call without a response");
  const code = Number(status["grpc-status"]);
  if (code === GRPC_CODE.ok) return undefined;
  const known: GrpcCode = Object.values(GRPC_CODE).find((one) => one === code) ?? GRPC_CODE.unknown;
  return new CallError(known, percentDecoded(String(status["grpc-message"] ?? "")));
}
