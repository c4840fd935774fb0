// TCP, Unix socket and TLS setup for peer connections.
import { createServer, type Server, type Socket } from "node:net";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { type SocketAddress, socketPathOf, withoutBrackets } from "../../base/net/address.ts";
import { dial } from "../../base/net/dial.ts";
import { listenOn } from "../../base/net/listen.ts";
import type { TlsAcceptor, TlsDialer } from "../tls/types.ts";
import { PeerError } from "./peer-error.ts";

/** TCP keep-alive detects a dead host on connections that have no pings. */
const KEEPALIVE_IDLE_MS = 30_000;
const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };

/** An address to listen on. Port 0 picks a free port. */
export type PeerAddress = SocketAddress & { readonly tls?: TlsAcceptor | undefined };

export interface DialOptions {
  /** Required for https:// and unixs:// URLs. */
  readonly tls?: TlsDialer | undefined;
  readonly signal: AbortSignal;
}

/** Connects to a peer URL. Rejects with PeerError EPEERURL, EPEERTIMEOUT or EPEERCLOSED, or the signal's reason. */
export async function connectTo(
  url: string,
  { tls, timeoutMs, signal }: DialOptions & { readonly timeoutMs: number },
): Promise<Socket> {
  if (isSecure(url) && tls === undefined)
    throw unusable(url, "this member has neither --peer-trusted-ca-file nor --peer-auto-tls");
  const address = addressOf(url);
  try {
    return (await dial(address, { timeoutMs, signal })).setKeepAlive(true, KEEPALIVE_IDLE_MS);
  } catch (error) {
    signal.throwIfAborted();
    throw cannotConnect(url, error);
  }
}

/** Upgrades to TLS if the URL requires it. Rejects with PeerError EPEERCLOSED or the signal's reason. */
export async function secureFor(url: string, socket: Socket, { tls, signal }: DialOptions): Promise<Socket> {
  if (!isSecure(url) || tls === undefined) return socket;
  try {
    return await tls.secure(socket, certifiedHost(url), { signal });
  } catch (error) {
    signal.throwIfAborted();
    throw cannotConnect(url, error);
  }
}

/** Passes each accepted connection to `onSocket`. Rejects with Node's error (EADDRINUSE, EACCES, …). */
export async function listen(
  address: PeerAddress,
  onSocket: (socket: Socket) => void,
): Promise<{ readonly server: Server; readonly port: number }> {
  const server = createServer({ ...SOCKET_OPTIONS, pauseOnConnect: true }, (socket) =>
    address.tls === undefined ? onSocket(socket) : address.tls.accept(socket, onSocket),
  );
  return { server, port: await listenOn(server, address) };
}

const SOCKET_OPTIONS = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_IDLE_MS };

/** The name that the peer's certificate must have. For a Unix socket not named `<host>:<port>`, it is localhost. */
function certifiedHost(url: string): string {
  const address = addressOf(url);
  return "host" in address ? address.host : (/^([^/:]+):\d+$/.exec(address.path)?.[1] ?? "localhost");
}

function addressOf(url: string): SocketAddress {
  const path = socketPathOf(url);
  if (path !== undefined) return { path };
  if (!URL.canParse(url)) throw unusable(url, "it is not a URL");
  const { protocol, hostname, port } = new URL(url);
  const defaultPort = DEFAULT_PORTS[protocol];
  if (defaultPort === undefined) throw unusable(url, `expected http://<host>:<port>, not ${protocol}//`);
  const host = withoutBrackets(hostname);
  return { host, port: port === "" ? defaultPort : Number(port) };
}

function isSecure(url: string): boolean {
  return /^(?:https|unixs):/.test(url);
}

function cannotConnect(url: string, cause: unknown): PeerError {
  const code = errorCode(cause) === "ETIMEDOUT" ? "EPEERTIMEOUT" : "EPEERCLOSED";
  return new PeerError(code, `Cannot connect to ${url}: ${errorMessage(cause)}`, { cause });
}

function unusable(url: string, reason: string): PeerError {
  return new PeerError("EPEERURL", `Cannot use peer URL "${url}": ${reason}`);
}
