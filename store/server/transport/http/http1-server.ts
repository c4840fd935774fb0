import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Client } from "../../../http2/client-socket.ts";
import { StoreError } from "../../../proto/errors.ts";
import { type HttpHandler, type HttpRequest, type HttpResponse, headersOf } from "./exchange.ts";

/** Idle timeout while we wait for an HTTP/1 client to send or read. Also the total deadline for the headers. */
const HTTP1_IDLE_MS = 60_000;
/** A connection with more pipelined requests is closed. */
export const PIPELINED_REQUESTS_MAX = 256;
/** A watch may be idle for days, so TCP keepalive detects dead clients. */
const KEEPALIVE_IDLE_MS = 30_000;

interface Connection {
  readonly client: Client;
  /** One per in-flight request. */
  readonly exchanges: Set<AbortController>;
}

/** Serves HTTP/1 on sockets that were accepted elsewhere. */
export class Http1Server {
  readonly #server: Server;
  readonly #connections = new Map<Duplex, Connection>();
  #isChecking = false;
  #isDraining = false;

  constructor(handle: HttpHandler, { headersMs = HTTP1_IDLE_MS }: { readonly headersMs?: number } = {}) {
    // A watch request's body never ends, so only the headers have a deadline.
    const limits = {
      headersTimeout: headersMs,
      connectionsCheckingInterval: headersMs / 2,
      requestTimeout: 0,
    };
    this.#server = createServer(limits, (incoming, response) => {
      const connection = this.#connections.get(incoming.socket);
      if (connection === undefined || incoming.socket.destroyed) return;
      if (connection.exchanges.size >= PIPELINED_REQUESTS_MAX) incoming.socket.destroy();
      else exchange(incoming, response, { ...connection, handle }).catch(() => response.destroy());
      response.once("close", () => this.#isDraining && incoming.socket.destroySoon());
    });
    this.#server.timeout = HTTP1_IDLE_MS;
    this.#server.keepAliveTimeout = HTTP1_IDLE_MS;
  }

  /** `first` holds bytes that were already read from the socket. */
  accept(socket: Duplex, client: Client, first?: Buffer): void {
    // Node enforces headersTimeout only after "listening". Emitting it late saves an idle member the timer.
    if (!this.#isChecking) this.#server.emit("listening");
    this.#isChecking = true;
    const exchanges = new Set<AbortController>();
    this.#connections.set(socket, { client, exchanges });
    socket.once("close", () => {
      this.#connections.delete(socket);
      // Some Node releases don't close the pipelined responses queued behind the first.
      for (const over of exchanges) over.abort();
    });
    if (first !== undefined) socket.pause().unshift(first);
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Aborts in-flight requests. Idle connections close now, the others after their response. */
  drain(): void {
    this.#isDraining = true;
    for (const [socket, { exchanges }] of this.#connections) {
      if (exchanges.size === 0) socket.destroy();
      for (const over of exchanges) over.abort(new StoreError("Stopped"));
    }
  }

  /** Closes all connections immediately. */
  destroy(): void {
    for (const socket of this.#connections.keys()) socket.destroy();
    this.#server.close();
  }
}

async function exchange(
  incoming: IncomingMessage,
  response: ServerResponse,
  { handle, client, exchanges }: Connection & { readonly handle: HttpHandler },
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
  await send(await handle(request), response, request);
  // Discard the unread body, which would block the next request.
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

async function send(result: HttpResponse, response: ServerResponse, { signal }: HttpRequest): Promise<void> {
  response.statusCode = result.status;
  response.setHeaders(new Map(Object.entries(headersOf(result))));
  if (typeof result.body === "string") {
    response.end(result.body);
    return;
  }
  response.flushHeaders();
  for await (const piece of result.body) {
    corkForTick(response);
    if (!response.write(piece)) await once(response, "drain", { signal });
  }
  response.end();
}

/** Newer Node releases join a tick's writes into one chunk, unless the socket is corked. etcd3gw needs a chunk per message. */
function corkForTick({ socket }: ServerResponse): void {
  if (socket?.writableCorked !== 0) return;
  socket.cork();
  process.nextTick(() => socket.uncork());
}
