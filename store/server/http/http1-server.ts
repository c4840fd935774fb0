import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Client } from "../../http2/client-socket.ts";
import { type AnswerHttp, type HttpAnswer, type HttpRequest, headersOf } from "./exchange.ts";

/** A connection of HTTP/1 is closed when its client owes us bytes, or takes none, for this long. */
export const HTTP1_SILENCE_MS = 60_000;
/** A watch may be silent for days. TCP finds out whether its client is still there. */
const KEEPALIVE_IDLE_MS = 30_000;

/** Serves HTTP/1 on the sockets that it is given. */
export class Http1Server {
  readonly #server: Server;
  readonly #clients = new Map<Duplex, Client>();

  constructor(answer: AnswerHttp) {
    this.#server = createServer((incoming, response) => {
      const client = this.#clients.get(incoming.socket);
      if (client !== undefined)
        exchange(incoming, response, { answer, client }).catch(() => response.destroy());
    });
    this.#server.timeout = HTTP1_SILENCE_MS;
    this.#server.keepAliveTimeout = HTTP1_SILENCE_MS;
  }

  /** `first`: bytes that were read from the socket already. */
  accept(socket: Duplex, client: Client, first?: Buffer): void {
    this.#clients.set(socket, client);
    socket.once("close", () => this.#clients.delete(socket));
    if (first !== undefined) socket.pause().unshift(first);
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Ends all connections at once. */
  destroy(): void {
    for (const socket of this.#clients.keys()) socket.destroy();
  }
}

async function exchange(
  incoming: IncomingMessage,
  response: ServerResponse,
  { answer, client }: { readonly answer: AnswerHttp; readonly client: Client },
): Promise<void> {
  const over = new AbortController();
  response.once("close", () => over.abort());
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
