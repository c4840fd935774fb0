import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { hostPortText, splitHostPort } from "../../base/host-port.ts";
import type { Logger } from "../../base/log.ts";
import type { ListenAddress } from "../../conf/store-settings.ts";
import type { Client } from "../http2/client-socket.ts";
import type { TlsAcceptor } from "../tls/port.ts";

/** A whole fleet connects at once after a restart. The kernel lowers this to net.core.somaxconn. */
const BACKLOG_MAX = 65_535;

type OnConnection = (socket: Socket, client: Client) => void;

/** The ports of one kind of server. It gets the connections when they are ready for use. */
export class ClientPorts {
  readonly #onConnection: OnConnection;
  readonly #logger: Logger;
  readonly #listeners: Server[] = [];
  #isClosed = false;

  constructor(onConnection: OnConnection, logger: Logger) {
    this.#onConnection = onConnection;
    this.#logger = logger;
  }

  /** Listens on an address ("127.0.0.1:2379", "[::]:0") and resolves with its port. Throws CodedError ELISTEN. */
  async listen(address: string, tls?: TlsAcceptor): Promise<number> {
    const listener = createServer({ noDelay: true }, (socket) => {
      const peer = `${socket.remoteAddress}:${socket.remotePort}`;
      if (tls === undefined) this.#onConnection(socket, { peer, isSecure: false });
      else
        tls.accept(socket, (secure, commonName) =>
          this.#onConnection(secure, { peer, isSecure: true, commonName }),
        );
    });
    try {
      await once(listener.listen({ ...splitHostPort(address), backlog: BACKLOG_MAX }), "listening");
    } catch (error) {
      throw new CodedError("ELISTEN", errorMessage(error), { cause: error });
    }
    listener.on("error", (error) =>
      this.#logger.warn({ address, error: error.message }, "cannot accept a client connection"),
    );
    const { port } = listener.address() as AddressInfo;
    if (this.#isClosed) listener.close();
    else this.#listeners.push(listener);
    return port;
  }

  /** Takes no more connections, and resolves when the last one has closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(
      this.#listeners.splice(0).map((listener) => new Promise((resolve) => listener.close(resolve))),
    );
  }
}

/** A failure to listen in a sentence that names the address and the flag it came from. */
export function listenError(address: ListenAddress, error: unknown): CodedError<"ELISTEN"> {
  const reason = errorMessage(error);
  const why = reason.includes("EADDRINUSE")
    ? "the port is in use by another process"
    : reason.includes("EACCES")
      ? "this user may not listen on that port"
      : reason.includes("EADDRNOTAVAIL")
        ? "this machine does not have that address"
        : reason;
  return new CodedError(
    "ELISTEN",
    `Cannot listen on ${hostPortText(address)} (--${address.flag} ${address.url}): ${why}`,
    { cause: error },
  );
}
