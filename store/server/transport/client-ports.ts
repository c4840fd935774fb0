import { createServer, type Server, type Socket } from "node:net";
import { CodedError, errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { splitSocketAddress } from "../../../base/net/address.ts";
import { listenOn } from "../../../base/net/listen.ts";
import type { Client } from "../../http2/client-socket.ts";
import type { TlsAcceptor } from "../../tls/types.ts";
import { STOP_LIMIT_MS } from "./grpc-adapter.ts";

type OnConnection = (socket: Socket, client: Client) => void;

/** A server's listening sockets. Connections are handed over after the TLS handshake, if there is one. */
export class ClientPorts {
  readonly #onConnection: OnConnection;
  readonly #logger: Logger;
  readonly #listeners: Server[] = [];
  readonly #acceptors: TlsAcceptor[] = [];
  #isClosed = false;

  constructor(onConnection: OnConnection, logger: Logger) {
    this.#onConnection = onConnection;
    this.#logger = logger;
  }

  /**
   * Listens on "127.0.0.1:2379", "[::]:0" or "unix:/run/a" and resolves with the port. Takes ownership of `tls`. Throws
   * CodedError ELISTEN.
   */
  async listen(address: string, tls?: TlsAcceptor): Promise<number> {
    const listener = createServer({ noDelay: true }, (socket) => {
      const peer = socket.remotePort === undefined ? address : `${socket.remoteAddress}:${socket.remotePort}`;
      if (tls === undefined) this.#onConnection(socket, { peer, isSecure: false });
      else
        tls.accept(socket, (secure, commonName) =>
          this.#onConnection(secure, { peer, isSecure: true, commonName }),
        );
    });
    if (tls !== undefined) this.#acceptors.push(tls);
    const port = await listenOn(listener, splitSocketAddress(address)).catch((error: unknown) => {
      throw new CodedError("ELISTEN", errorMessage(error), { cause: error });
    });
    listener.on("error", (error) =>
      this.#logger.warn({ address, error: error.message }, "cannot accept a client connection"),
    );
    if (this.#isClosed) listener.close();
    else this.#listeners.push(listener);
    return port;
  }

  /** Stops accepting, and resolves when the last connection has closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const acceptor of this.#acceptors) acceptor.close();
    await Promise.all(
      this.#listeners.splice(0).map((listener) => new Promise((resolve) => listener.close(resolve))),
    );
  }
}

interface Stoppable {
  /** Asks in-flight calls to finish. */
  drain(): void;
  destroy(): void;
}

/** Drains the servers, then destroys them after the grace period. `closed` resolves when all connections have closed. */
export async function stopServers(servers: readonly Stoppable[], closed: Promise<unknown>): Promise<void> {
  const destroy = () => {
    for (const server of servers) server.destroy();
  };
  for (const server of servers) server.drain();
  const force = setTimeout(destroy, STOP_LIMIT_MS);
  await closed;
  clearTimeout(force);
  destroy();
}
