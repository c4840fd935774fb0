// Plain HTTP at a store endpoint, for `/version` and `/metrics`.

import type { IncomingMessage } from "node:http";
import type { Socket } from "node:net";
import type { Abortable } from "../../base/async/abort.ts";
import { splitSocketAddress } from "../../base/net/address.ts";
import { dial } from "../../base/net/dial.ts";
import { httpRequest } from "../../base/net/http-request.ts";
import { clientContext } from "../../base/net/tls-client.ts";
import type { TlsOptions, TlsSource } from "./connection.ts";
import type { Endpoint } from "./endpoint.ts";

/** Connects with the same TLS checks as the gRPC client. Rejects as {@link dial} does. */
export async function dialEndpoint(
  endpoint: Endpoint,
  { tls: source = {}, signal }: Abortable & { readonly tls?: TlsOptions | TlsSource | undefined },
): Promise<Socket> {
  const address = splitSocketAddress(endpoint.address);
  if (!endpoint.tls) return dial(address, { signal });
  const { skipVerify, ...files } = typeof source === "function" ? await source(endpoint) : source;
  const tls = {
    secureContext: clientContext(files),
    rejectUnauthorized: skipVerify !== true,
    ...(endpoint.socket && { host: endpoint.socket.serverName }),
  };
  return dial(address, { tls, signal });
}

/** Resolves when the response's headers have arrived. */
export function httpGet(
  socket: Socket,
  endpoint: Endpoint,
  options: Abortable & { readonly path: string },
): Promise<IncomingMessage> {
  const headers = { host: endpoint.socket === undefined ? endpoint.address : "localhost" };
  return new Promise((resolve, reject) => {
    httpRequest(socket, new URL("http://localhost"), { ...options, headers })
      .on("response", resolve)
      .on("error", reject)
      .end();
  });
}
