import { createServer, type Server } from "node:http";
import type { Duplex } from "node:stream";
import type { AnswerHttp } from "./http-answer.ts";

/** A connection of HTTP/1 is closed when it is silent for this long. */
export const HTTP1_SILENCE_MS = 60_000;

/** Serves HTTP/1 on the sockets that it is given. */
export class Http1Server {
  readonly #server: Server;
  readonly #sockets = new Set<Duplex>();

  constructor(answer: AnswerHttp) {
    this.#server = createServer(async ({ method = "", url = "/" }, response) => {
      const { status, type, body } = await answer({ method, url });
      response.writeHead(status, { "content-type": type }).end(body);
    });
    this.#server.timeout = HTTP1_SILENCE_MS;
  }

  /** `first`: bytes that were read from the socket already. */
  accept(socket: Duplex, first?: Buffer): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
    if (first !== undefined) socket.pause().unshift(first);
    this.#server.emit("connection", socket);
    socket.resume();
  }

  /** Ends all connections at once. */
  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
