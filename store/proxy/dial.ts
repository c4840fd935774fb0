import type { Socket } from "node:net";
import { errorMessage } from "../../base/errors.ts";
import { splitSocketAddress } from "../../base/net/address.ts";
import { dial as dialAddress } from "../../base/net/dial.ts";
import type { TlsClientOptions } from "../../base/net/tls-client.ts";
import type { Endpoint } from "../client/endpoint.ts";
import { tlsFailureText } from "../tls/handshake-errors.ts";
import { PROXY_LIMITS } from "./proxy-limits.ts";

/** Connects to a member, with TLS if `tls` is given. The error message is a clause to embed in a sentence. */
export async function dial(
  endpoint: Pick<Endpoint, "address" | "socket">,
  { tls, signal }: { readonly tls?: TlsClientOptions | undefined; readonly signal: AbortSignal },
): Promise<Socket> {
  signal.throwIfAborted();
  try {
    const socket = await dialAddress(splitSocketAddress(endpoint.address), {
      // For a Unix socket, the certificate must match the file name.
      tls: tls && { ...(endpoint.socket && { host: endpoint.socket.serverName }), ...tls },
      timeoutMs: PROXY_LIMITS.dialMs,
      signal,
    });
    return socket.setKeepAlive(true, PROXY_LIMITS.tcpKeepaliveMs);
  } catch (cause) {
    throw new Error((tls && tlsFailureText(cause)?.reason) ?? errorMessage(cause), { cause });
  }
}
