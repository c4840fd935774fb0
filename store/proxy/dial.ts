import { once } from "node:events";
import { connect, isIP, type Socket } from "node:net";
import { type ConnectionOptions, checkServerIdentity, connect as connectTls } from "node:tls";
import { errorMessage } from "../../base/errors.ts";
import { splitSocketAddress } from "../../base/socket-address.ts";
import type { Endpoint } from "../client/endpoint.ts";
import { tlsFailureText } from "../tls/failure-text.ts";
import { PROXY_LIMITS } from "./proxy-limits.ts";

/** Connects to a member, with TLS if `tls` is given. Rejects with an Error whose message is a clause. */
export async function dial(
  endpoint: Pick<Endpoint, "address" | "socket">,
  { tls, signal }: { readonly tls?: ConnectionOptions | undefined; readonly signal: AbortSignal },
): Promise<Socket> {
  signal.throwIfAborted();
  const place = splitSocketAddress(endpoint.address);
  const name = "host" in place && isIP(place.host) === 0 ? { servername: place.host } : {};
  const secure = tls && connectTls({ ...place, ...name, ...identityOf(endpoint), ...tls });
  const socket = secure ?? connect(place);
  socket
    .setNoDelay(true)
    .setKeepAlive(true, PROXY_LIMITS.tcpKeepaliveMs)
    .on("error", () => socket.destroy());
  const { dialMs } = PROXY_LIMITS;
  const timer = setTimeout(() => socket.destroy(new Error(`no connection within ${dialMs} ms`)), dialMs);
  try {
    await once(socket, secure ? "secureConnect" : "connect", { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    // Node tries each address of a name, and has a reason for each.
    const cause = error instanceof AggregateError ? error.errors[0] : error;
    throw new Error((secure && tlsFailureText(cause, secure)?.reason) ?? errorMessage(cause), { cause });
  } finally {
    clearTimeout(timer);
  }
}

/** Node would expect a certificate for `localhost` at each Unix socket. Clients go by the file's name. */
function identityOf({ socket }: Pick<Endpoint, "socket">): ConnectionOptions {
  return socket ? { checkServerIdentity: (_, shown) => checkServerIdentity(socket.serverName, shown) } : {};
}
