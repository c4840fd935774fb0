// Opens outgoing connections: DNS lookup, TCP and TLS. The store client leaves TCP to grpc-js, and shares the other two steps.

import { once, setMaxListeners } from "node:events";
import { connect, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Abortable, untilAborted } from "../async/abort.ts";
import { CodedError, errorCode } from "../errors.ts";
import type { SocketAddress } from "./address.ts";
import { demoteAddress, inDialOrder, lookupHost } from "./lookup.ts";
import { startTls, type TlsClientOptions } from "./tls-client.ts";

/** The next address is tried after this time, while the earlier attempts go on (RFC 8305 §5). */
const ATTEMPT_DELAY_MS = 250;
/** The same for a server that has accepted the connection. The kernel does that for a frozen server too. */
const HANDSHAKE_DELAY_MS = 1_000;
/** These codes only say that this machine lacks the address family, so another address's error is more useful. */
const NO_ROUTE: readonly unknown[] = ["EADDRNOTAVAIL", "EAFNOSUPPORT", "ENETUNREACH"];

export interface DialOptions extends Abortable {
  /** Limits TCP and the TLS handshake together, and starts after the DNS lookup. Absent: only the signal limits them. */
  readonly timeoutMs?: number | undefined;
  readonly tls?: TlsClientOptions | undefined;
}

/**
 * Resolves with a connected socket. Rejects with Node's error, CodedError ETIMEDOUT, or the signal's reason. The signal has no effect
 * afterwards. An error on the socket only destroys it, unless the caller listens too.
 */
export function dial(
  address: SocketAddress,
  options: DialOptions & { readonly tls: TlsClientOptions },
): Promise<TLSSocket>;
export function dial(address: SocketAddress, options: DialOptions): Promise<Socket>;
export function dial(address: SocketAddress, options: DialOptions): Promise<Socket> {
  return dialAndGreet(address, options, async (socket) => socket);
}

/**
 * Like {@link dial}, but an address wins only when `greet`, the protocol's first exchange, has succeeded. `greet` needs
 * its own timeout, and may run on several sockets at once. The other sockets are destroyed.
 */
export async function dialAndGreet<Result>(
  address: SocketAddress,
  { timeoutMs, tls, signal }: DialOptions,
  greet: (socket: Socket) => Promise<Result>,
): Promise<Result> {
  const host = "host" in address ? address.host : "localhost";
  const targets =
    "host" in address
      ? inDialOrder(host, await lookupHost(host, { signal })).map((ip) => ({ host: ip, port: address.port }))
      : [address];
  signal.throwIfAborted();
  const onFailed = (target: SocketAddress) => "host" in target && demoteAddress(host, target.host);
  const sockets = new Map<SocketAddress, Socket>();
  const connecting = new AbortController();
  setMaxListeners(0, connecting.signal);
  const onTimeout = () =>
    connecting.abort(new CodedError("ETIMEDOUT", `no connection within ${timeoutMs} ms`));
  const timer = timeoutMs === undefined ? undefined : setTimeout(onTimeout, timeoutMs);
  const attempt = async (target: SocketAddress, onAccepted: () => void) => {
    connecting.signal.throwIfAborted();
    const plain = connect({ ...target, noDelay: true }).on("error", () => plain.destroy());
    sockets.set(target, plain);
    await untilAborted(once(plain, "connect"), connecting);
    onAccepted();
    const socket = tls === undefined ? plain : await startTls(plain, { host, ...tls }, connecting);
    return { target, socket, result: await greet(socket) };
  };
  try {
    const { target, socket, result } = await untilAborted(firstSuccess(targets, attempt), { signal });
    sockets.delete(target);
    // A load balancer without backends may also complete the TLS handshake.
    socket.once("close", () => socket.bytesRead === 0 && onFailed(target));
    return result;
  } finally {
    clearTimeout(timer);
    connecting.abort();
    for (const [target, socket] of sockets) {
      socket.destroy();
      onFailed(target);
    }
  }
}

/**
 * Happy Eyeballs. Node's own `autoSelectFamily` cancels each attempt when it starts the next, which fails on slow links.
 * A failed handshake ends the race unless another one is under way, because its error says more than a timeout would.
 */
async function firstSuccess<Result>(
  targets: readonly SocketAddress[],
  attempt: (target: SocketAddress, onAccepted: () => void) => Promise<Result>,
): Promise<Result> {
  const { promise, resolve, reject } = Promise.withResolvers<Result>();
  const untried = [...targets];
  const inHandshake = new Set<SocketAddress>();
  const errors: unknown[] = [];
  let timer: NodeJS.Timeout | undefined;
  const startNextAfter = (ms: number) => {
    clearTimeout(timer);
    if (untried.length > 0) timer = setTimeout(startNext, ms);
  };
  const startNext = () => {
    const target = untried.shift();
    if (target === undefined) return;
    startNextAfter(ATTEMPT_DELAY_MS);
    const onAccepted = () => {
      inHandshake.add(target);
      startNextAfter(HANDSHAKE_DELAY_MS);
    };
    attempt(target, onAccepted).then(resolve, (error: unknown) => {
      if (inHandshake.delete(target) && inHandshake.size === 0) reject(error);
      else if (errors.push(error) < targets.length) startNext();
      else reject(errors.findLast((one) => !NO_ROUTE.includes(errorCode(one))) ?? error);
    });
  };
  startNext();
  try {
    return await promise;
  } finally {
    untried.length = 0;
    clearTimeout(timer);
  }
}
