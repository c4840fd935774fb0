import { CodedError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { socketAddressText } from "../../../base/net/address.ts";
import { whyNotListening } from "../../../base/net/listen.ts";
import type { ListenAddress } from "../../../conf/store/listen-urls.ts";
import type { StoreSettings } from "../../../conf/store/settings.ts";
import type { TlsProvider } from "../../tls/provider.ts";
import { ClientPorts, stopServers } from "./client-ports.ts";
import type { GrpcAdapter } from "./grpc-adapter.ts";
import type { HttpHandler } from "./http/exchange.ts";
import { Http1Server } from "./http/http1-server.ts";

/** A bound address. If port 0 was requested, it has the assigned port. */
export interface BoundAddress {
  readonly flag: string;
  readonly address: string;
}

export interface ClientListenersOptions {
  readonly grpc: GrpcAdapter;
  /** For --listen-client-http-urls. */
  readonly httpHandler: HttpHandler;
  /** For --listen-metrics-urls. Must not serve keys, because these ports are often unprotected. */
  readonly metricsHandler: HttpHandler;
  readonly tls: TlsProvider | undefined;
  readonly logger: Logger;
}

/** The member's client, HTTP and metrics listeners. */
export class ClientListeners {
  readonly #options: ClientListenersOptions;
  readonly #http: HttpPorts;
  readonly #metrics: HttpPorts;

  constructor(options: ClientListenersOptions) {
    this.#options = options;
    this.#http = httpPorts(options.httpHandler, options.logger);
    this.#metrics = httpPorts(options.metricsHandler, options.logger);
  }

  /** Throws CodedError ELISTEN. */
  async listen(settings: StoreSettings): Promise<readonly BoundAddress[]> {
    const { grpc, tls } = this.#options;
    const kinds = [
      { addresses: settings.clientAddresses, ports: grpc, protocols: ["h2", "http/1.1"] },
      { addresses: settings.httpAddresses, ports: this.#http.ports, protocols: ["http/1.1"] },
      { addresses: settings.metricsAddresses, ports: this.#metrics.ports, protocols: ["http/1.1"] },
    ];
    const bound: BoundAddress[] = [];
    for (const { addresses, ports, protocols } of kinds) {
      for (const address of addresses) {
        const acceptor = address.isSecure ? tls?.acceptor(protocols) : undefined;
        bound.push(await bind(address, () => ports.listen(socketAddressText(address), acceptor)));
      }
    }
    return bound;
  }

  /** Ends all calls and closes all connections. */
  async close(): Promise<void> {
    const plain = [this.#http, this.#metrics];
    const stopped = plain.map(({ server, ports }) => stopServers([server], ports.close()));
    await Promise.all([this.#options.grpc.stop(), ...stopped]);
  }
}

interface HttpPorts {
  readonly server: Http1Server;
  readonly ports: ClientPorts;
}

function httpPorts(handle: HttpHandler, logger: Logger): HttpPorts {
  const server = new Http1Server(handle);
  return { server, ports: new ClientPorts((socket, client) => server.accept(socket, client), logger) };
}

/** Runs `listen`, and wraps a failure in CodedError ELISTEN with the address and the flag it came from. */
export async function bind(address: ListenAddress, listen: () => Promise<number>): Promise<BoundAddress> {
  const { flag, url } = address;
  try {
    return { flag, address: socketAddressText({ ...address, port: await listen() }) };
  } catch (error) {
    const why = whyNotListening(error, address);
    const message = `Cannot listen on ${socketAddressText(address)} (--${flag} ${url}): ${why}`;
    throw new CodedError("ELISTEN", message, { cause: error });
  }
}
