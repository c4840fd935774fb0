import { connect, createServer, type Server, type Socket } from "node:net";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { withoutBrackets } from "../../base/host-port.ts";
import { listenOn } from "../../base/listen.ts";
import { type SocketAddress, socketPathOf } from "../../base/socket-address.ts";
import type { TlsAcceptor, TlsDialer } from "../tls/port.ts";
import { PeerError } from "./peer-error.ts";

/** Where sockets between members are made, and secured. */

/** TCP keep-alive finds a machine that is gone on a connection that nobody pings. */
const KEEPALIVE_IDLE_MS = 30_000;
const DEFAULT_PORTS: Readonly<Record<string, number>> = { "http:": 80, "https:": 443 };

/** An address to listen on. Port 0 is any that is free. */
export type PeerAddress = SocketAddress & { readonly tls?: TlsAcceptor | undefined };

export interface DialOptions {
  /** For URLs with https:// or unixs://. */
  readonly tls?: TlsDialer | undefined;
  readonly signal: AbortSignal;
}

/** Connects to a peer URL. Rejects with PeerError EPEERURL or EPEERCLOSED, or the signal's reason. */
export async function dial(url: string, { tls, signal }: DialOptions): Promise<Socket> {
  if (!/^(?:https|unixs):/.test(url)) return connectTo(url, signal);
  if (tls === undefined)
    throw unusable(url, "this member has neither --peer-trusted-ca-file nor --peer-auto-tls");
  const socket = await connectTo(url, signal);
  try {
    return await tls.secure(socket, certifiedHost(url), { signal });
  } catch (error) {
    signal.throwIfAborted();
    throw new PeerError("EPEERCLOSED", `Cannot connect to ${url}: ${errorMessage(error)}`, { cause: error });
  }
}

function connectTo(url: string, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason);
    const socket = connect({ ...addressOf(url), ...SOCKET_OPTIONS });
    const onAbort = () => socket.destroy(signal.reason);
    signal.addEventListener("abort", onAbort, { once: true });
    const onError = (error: unknown) => {
      signal.removeEventListener("abort", onAbort);
      if (signal.aborted) return reject(signal.reason);
      // Node's error for a name with several addresses has a code and no message.
      const reason = errorMessage(error) || (errorCode(error) ?? "no address of it answers");
      reject(new PeerError("EPEERCLOSED", `Cannot connect to ${url}: ${reason}`, { cause: error }));
    };
    socket.once("error", onError);
    socket.once("connect", () => {
      signal.removeEventListener("abort", onAbort);
      socket.off("error", onError);
      resolve(socket);
    });
  });
}

/** Listens, and gives each connection to `onSocket`. Rejects with Node's error (EADDRINUSE, EACCES, …). */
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

/** The name that the other side's certificate must have. A socket that is not called `<host>:<port>` is this machine's. */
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

function unusable(url: string, reason: string): PeerError {
  return new PeerError("EPEERURL", `Cannot use peer URL "${url}": ${reason}`);
}
