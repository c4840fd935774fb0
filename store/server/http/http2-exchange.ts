import type { Client } from "../../http2/client-socket.ts";
import { encodeHeaders } from "../../http2/hpack-encoder.ts";
import { ERROR, type Span } from "../../http2/protocol.ts";
import type { RequestHead } from "../../http2/request-head.ts";
import type { Stream, StreamListener } from "../../http2/stream.ts";
import { StoreError } from "../../proto/errors.ts";
import { type AnswerHttp, type HttpAnswer, headersOf } from "./exchange.ts";

/** One request of HTTP/2 that is not gRPC, and its answer. Over TLS, curl and Prometheus ask in this way. */
export class Http2Exchange implements StreamListener {
  readonly #stream: Stream;
  readonly #over = new AbortController();
  /** At most one window of the stream, because the client gets a new one only when this is empty. */
  #unread: Buffer[] = [];
  #isBodyRead = false;
  #changed: PromiseWithResolvers<void> | undefined;

  constructor(stream: Stream) {
    this.#stream = stream;
  }

  run({ method, path, authority, headers }: RequestHead, client: Client, answer: AnswerHttp): void {
    answer({
      ...client,
      method,
      url: path,
      headers: authority === undefined ? headers : new Map([...headers, ["host", authority]]),
      body: this.#body(),
      signal: this.#over.signal,
    })
      .then((given) =>
        this.#send(method === "HEAD" && typeof given.body === "string" ? { ...given, body: "" } : given),
      )
      .catch(() => this.#stream.reset(ERROR.cancel));
  }

  onData({ bytes, start, end }: Span): void {
    // A copy, or a few bytes would keep a whole chunk of the socket in memory.
    if (start < end) this.#unread.push(Buffer.from(bytes.subarray(start, end)));
    this.#wake();
  }

  onRoom(): void {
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
    this.#isBodyRead = true;
    for (;;) {
      this.#over.signal.throwIfAborted();
      if (this.#unread.length > 0) yield Buffer.concat(this.#unread.splice(0));
      else if (this.#stream.hasRequestEnded) return;
      else {
        this.#stream.askForMore();
        await this.#change();
      }
    }
  }

  async #send(answer: HttpAnswer): Promise<void> {
    const stream = this.#stream;
    if (typeof answer.body === "string" && !this.#isBodyRead) await this.#endOfRequest();
    stream.begin(encodeHeaders({ ":status": String(answer.status), ...headersOf(answer) }));
    if (typeof answer.body === "string") stream.write(Buffer.from(answer.body));
    else {
      // The head leaves only with what follows it.
      stream.write();
      for await (const piece of answer.body) {
        stream.write(Buffer.from(piece));
        while (stream.isFull && !this.#over.signal.aborted) await this.#change();
        this.#over.signal.throwIfAborted();
      }
    }
    stream.end();
  }

  /** An answer before the end of the request resets the stream, and some clients take that for a failure. */
  async #endOfRequest(): Promise<void> {
    const stream = this.#stream;
    while (!stream.hasRequestEnded && stream.receiveWindow > 0 && !this.#over.signal.aborted)
      await this.#change();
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
