import { encodeHeaders } from "../../../store/http2/hpack-encoder.ts";
import { GRPC_CODE } from "../../../store/proto/errors.ts";
import { message as framed } from "../../unit/store/http2/client-frames.ts";
import { Http2Client } from "./http2-client.ts";
import { decodeResponse, type Method, pathOf } from "./methods.ts";

const PREFIX_BYTES = 5;
const NO_STATUS = { code: GRPC_CODE.unavailable, text: "the stream or the connection broke" };

/** The status and all response messages of a call. */
export interface CallResult<Message = object> {
  code: number;
  text: string;
  messages: Message[];
}

export interface OpenCall {
  /** Never rejects: a lost connection resolves as UNAVAILABLE. */
  readonly ended: Promise<Pick<CallResult, "code" | "text">>;
  send(message: Buffer): void;
  /** Sends the last messages and half-closes the stream. `messages` must not be empty. */
  end(messages: readonly Buffer[]): void;
  cancel(): void;
}

/** Tampers with logstore's requests or responses, to test that the comparison detects it. */
export interface Fault {
  readonly request?: (method: Method, bytes: Buffer) => Buffer;
  readonly response?: (method: Method, message: object) => void;
}

/** gRPC calls to one store, without retries. */
export class Connection {
  readonly #client: Http2Client;
  readonly #fault: Fault;
  /** HPACK-encoded header blocks, by method and token. */
  readonly #headers = new Map<string, Buffer>();

  constructor(endpoint: string, fault: Fault = {}) {
    this.#client = new Http2Client(endpoint);
    this.#fault = fault;
  }

  async call(method: Method, requests: readonly Buffer[], token: string | undefined): Promise<CallResult> {
    const messages: object[] = [];
    const call = this.open(method, token, (message) => messages.push(message));
    call.end(requests);
    const { code, text } = await call.ended;
    return { code, text, messages };
  }

  open(method: Method, token: string | undefined, onMessage: (message: object) => void): OpenCall {
    const ended = Promise.withResolvers<Pick<CallResult, "code" | "text">>();
    let unread: Buffer = Buffer.alloc(0);
    const id = this.#client.open(this.#headersOf(method, token), {
      onData: (bytes) => {
        unread = unread.length === 0 ? bytes : Buffer.concat([unread, bytes]);
        while (unread.length >= PREFIX_BYTES) {
          const end = PREFIX_BYTES + unread.readUInt32BE(1);
          if (unread.length < end) return;
          const message = decodeResponse(method, unread.subarray(PREFIX_BYTES, end));
          unread = unread.subarray(end);
          this.#fault.response?.(method, message);
          onMessage(message);
        }
      },
      onEnd: (trailers) => {
        const code = trailers.get("grpc-status");
        const text = decodeURIComponent(trailers.get("grpc-message") ?? "");
        ended.resolve(code === undefined ? NO_STATUS : { code: Number(code), text });
      },
    });
    const frame = (message: Buffer) => framed(this.#fault.request?.(method, message) ?? message);
    return {
      ended: ended.promise,
      send: (message) => this.#client.send(id, frame(message), { isLast: false }),
      end: (messages) => this.#client.send(id, Buffer.concat(messages.map(frame)), { isLast: true }),
      cancel: () => this.#client.cancel(id),
    };
  }

  close(): void {
    this.#client.close();
  }

  #headersOf(method: Method, token: string | undefined): Buffer {
    const name = `${method} ${token}`;
    const encoded =
      this.#headers.get(name) ??
      encodeHeaders({
        ":method": "POST",
        ":scheme": "http",
        ":path": pathOf(method),
        ":authority": "store",
        "content-type": "application/grpc",
        te: "trailers",
        ...(token !== undefined && { token }),
      });
    this.#headers.set(name, encoded);
    return encoded;
  }
}
