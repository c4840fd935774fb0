import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Client } from "../../../http2/client-socket.ts";
import { StoreError } from "../../../proto/errors.ts";
import { type AnswerHttp, type HttpAnswer, type HttpRequest, headersOf } from "./exchange.ts";

/** A connection of HTTP/1 is closed when its client owes us bytes, or takes none, for this long. The headers have this long in all. */
export const HTTP1_SILENCE_MS = 60_000;
/** A client may send so many requests ahead of their answers. One more ends its connection. */
export const PIPELINED_REQUESTS_MAX = 256;
/** A watch may be silent for days. TCP finds out whether its client is still there. */
const KEEPALIVE_IDLE_MS = 30_000;

interface Connection {
  readonly client: Client;
  /** One for each request that is not answered yet. */
  readonly exchanges: Set<AbortController>;
}

/** Serves HTTP/1 on the sockets that it is given. */
export class Http1Server {
  readonly #server: Server;
  readonly #connections = new Map<Duplex, Connection>();
  #isChecking = false;
  #isDraining = false;

  constructor(answer: AnswerHttp, { headersMs = HTTP1_SILENCE_MS }: { readonly headersMs?: number } = {}) {
    // The body of a watch never ends, so only the headers have a deadline.
    const limits = {
      headersTimeout: headersMs,
      connectionsCheckingInterval: headersMs / 2,
      requestTimeout: 0,
    };
    this.#server = createServer(limits, (incoming, response) => {
      const connection = this.#connections.get(incoming.socket);
      if (connection === undefined || incoming.socket.destroyed) return;
      if (connection.exchanges.size >= PIPELINED_REQUESTS_MAX) incoming.socket.destroy();
      else exchange(incoming, response, { ...connection, answer }).catch(() => response.destroy());
      response.once("close", () => this.#isDraining && incoming.socket.destroySoon());
    });
    this.#server.timeout = HTTP1_SILENCE_MS;
    this.#server.keepAliveTimeout = HTTP1_SILENCE_MS;
  }

  /** `first`: bytes that were read from the socket already. */
  accept(socket: Duplex, client: Client, first?: Buffer): void {
    // Node checks the deadline only on a server that listens. Until the first client, an idle member needs no timer for it.
    if (!this.#isChecking) this.#server.emit("listening");
    this.#isChecking = true;
    const exchanges = new Set<AbortController>();
    this.#connections.set(socket, { client, exchanges });
    socket.once("close", () => {
      this.#connections.delete(socket);
      // Not each Node 24 closes the answers that wait behind the first.
      for (const over of exchanges) over.abort();
    });
    if (first !== undefined) socket.pause().unshift(first);
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Tells each request that the server stops. A connection ends after its answer, and an idle one at once. */
  drain(): void {
    this.#isDraining = true;
    for (const [socket, { exchanges }] of this.#connections) {
      if (exchanges.size === 0) socket.destroy();
      for (const over of exchanges) over.abort(new StoreError("Stopped"));
    }
  }

  /** Ends all connections at once. */
  destroy(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#server.close();
  }
}

async function exchange(
  incoming: IncomingMessage,
  response: ServerResponse,
  { answer, client, exchanges }: Connection & { readonly answer: AnswerHttp },
): Promise<void> {
  const over = new AbortController();
  exchanges.add(over);
  response.once("close", () => {
    exchanges.delete(over);
    over.abort();
  });
  response.on("timeout", () => {
    const isWaitingForUs = (incoming.complete || response.headersSent) && response.writableLength === 0;
    if (isWaitingForUs) incoming.socket.setKeepAlive(true, KEEPALIVE_IDLE_MS);
    else response.destroy();
  });
  const request = requestOf(incoming, client, over.signal);
  await send(await answer(request), response, request);
  // What the answer has left unread would stand before the next request.
  incoming.resume();
}

function requestOf(incoming: IncomingMessage, client: Client, signal: AbortSignal): HttpRequest {
  const headers = Object.entries(incoming.headersDistinct).map(
    ([name, all]) => [name, all?.[0] ?? ""] as const,
  );
  return {
    ...client,
    method: incoming.method ?? "",
    url: incoming.url ?? "/",
    headers: new Map(headers),
    body: incoming.iterator({ destroyOnReturn: false }),
    signal,
  };
}

async function send(answer: HttpAnswer, response: ServerResponse, { signal }: HttpRequest): Promise<void> {
  response.statusCode = answer.status;
  response.setHeaders(new Map(Object.entries(headersOf(answer))));
  if (typeof answer.body === "string") {
    response.end(answer.body);
    return;
  }
  response.flushHeaders();
  for await (const piece of answer.body)
    if (!response.write(piece)) await once(response, "drain", { signal });
  response.end();
}
