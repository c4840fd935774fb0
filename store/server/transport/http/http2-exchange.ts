import type { Client } from "../../../http2/client-socket.ts";
import { EMPTY_TABLE, encodeHeaders } from "../../../http2/hpack-encoder.ts";
import { ERROR, PAYLOAD_BYTES_MAX, type Span } from "../../../http2/protocol.ts";
import type { RequestHead } from "../../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../../http2/stream.ts";
import { StoreError } from "../../../proto/errors.ts";
import { type HttpHandler, type HttpResponse, headersOf, textResponse } from "./exchange.ts";

/** Response headers must fit in one frame. A redirect can exceed this, because it repeats the request path. */
const HEAD_BYTES_MAX = PAYLOAD_BYTES_MAX - EMPTY_TABLE.length;
/** How long a non-streaming response waits for the request to end, discarding its body. */
const SKIP_REQUEST_MS = 2_000;

/** One non-gRPC request over HTTP/2, as curl and Prometheus send over TLS. */
export class Http2Exchange implements StreamListener {
  readonly #stream: Stream;
  readonly #over = new AbortController();
  /** Bounded by the stream window, which is replenished only when this is empty. */
  #unread: Buffer[] = [];
  #changed: PromiseWithResolvers<void> | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  run({ method, path, authority, headers }: RequestHead, client: Client, handle: HttpHandler): void {
    handle({
      ...client,
      method,
      url: path,
      headers: authority === undefined ? headers : new Map([...headers, ["host", authority]]),
      body: this.#body(),
      signal: this.#over.signal,
    })
      .then((result) =>
        this.#send(method === "HEAD" && typeof result.body === "string" ? { ...result, body: "" } : result),
      )
      .catch(() => this.#stream.reset(ERROR.cancel));
  }

  onData({ bytes, start, end }: Span): void {
    // Copy, so that a few bytes don't pin a whole socket chunk in memory.
    if (start < end) this.#unread.push(Buffer.from(bytes.subarray(start, end)));
    this.#wake();
  }

  onDrain(): void {
    this.#wake();
  }

  onStop(): void {
    this.#over.abort(new StoreError("Stopped"));
    this.#wake();
  }

  onClose(): void {
    this.#over.abort();
    this.#wake();
  }

  async *#body(): AsyncGenerator<Uint8Array> {
    for (;;) {
      this.#over.signal.throwIfAborted();
      if (this.#unread.length > 0) yield Buffer.concat(this.#unread.splice(0));
      else if (this.#stream.hasRequestEnded) return;
      else {
        this.#stream.replenishWindow();
        await this.#change();
      }
    }
  }

  async #send(response: HttpResponse): Promise<void> {
    const stream = this.#stream;
    const head = encodeHeaders({ ":status": String(response.status), ...headersOf(response) });
    if (head.length > HEAD_BYTES_MAX)
      return this.#send(
        textResponse(
          500,
          `The response has ${head.length} bytes of headers, the limit is ${HEAD_BYTES_MAX}.`,
        ),
      );
    if (typeof response.body === "string") await this.#skipRequest();
    stream.begin(head);
    if (typeof response.body === "string") stream.write(Buffer.from(response.body));
    else {
      // An empty write flushes the headers.
      stream.write();
      for await (const piece of response.body) {
        stream.write(Buffer.from(piece));
        while (stream.isFull && !this.#over.signal.aborted) await this.#change();
        this.#over.signal.throwIfAborted();
      }
    }
    stream.end();
  }

  /** Responding before the request ends would reset the stream, and curl would then discard the response. */
  async #skipRequest(): Promise<void> {
    if (this.#stream.hasRequestEnded) return;
    const late = AbortSignal.timeout(SKIP_REQUEST_MS);
    late.addEventListener("abort", () => this.#wake());
    while (!this.#stream.hasRequestEnded && !late.aborted && !this.#over.signal.aborted) {
      this.#unread = [];
      this.#stream.replenishWindow();
      await this.#change();
    }
  }

  #change(): Promise<void> {
    this.#changed ??= Promise.withResolvers();
    return this.#changed.promise;
  }

  #wake(): void {
    this.#changed?.resolve();
    this.#changed = undefined;
  }
}
