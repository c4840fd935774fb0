// The private parts of Node's sockets that we use. base/libraries.md lists the fallbacks and their costs.
import { constants } from "node:crypto";
import type { Socket } from "node:net";
import type { Server, TlsOptions } from "node:tls";

interface SocketInternals {
  readonly _handle?: { reading: boolean; readStart?(): number; readStop?(): number } | null;
  /** The TCP socket under a TLS socket. */
  readonly _parent?: Socket | null;
}

interface TicketContext {
  enableTicketKeyCallback?(): void;
  /** Returns OpenSSL's result code, two keys, the ticket name and the IV. */
  onticketkeycallback?: () => readonly [number, Buffer, Buffer, Buffer, Buffer];
}

const NO_KEY = Buffer.alloc(16);

/** After `socket.pause()`, Node still buffers up to 64 KiB per connection. Only the underlying handle stops immediately. */
export function setReading(socket: Socket & SocketInternals, reads: boolean): void {
  const handle = socket._handle;
  if (socket.destroyed || handle === null) return;
  if (handle?.readStart === undefined || handle.readStop === undefined) {
    socket[reads ? "resume" : "pause"]();
    return;
  }
  // Stays true so that the stream never restarts the handle on its own.
  handle.reading = true;
  if (reads) handle.readStart();
  else handle.readStop();
}

/** Node closes a TLS socket with a bad certificate before reporting it. Only the TCP socket still has the address. */
export function peerAddress(socket: Socket & SocketInternals): string | undefined {
  return socket.remoteAddress ?? socket._parent?.remoteAddress;
}

/** The same for a TLS socket and the TCP socket under it, which Node doesn't expose. */
export function connectionKey({ localAddress, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${remoteAddress} ${remotePort}`;
}

/**
 * Keeps a server with these `options` from sending session tickets after the handshake, as TLS 1.3 does (RFC 8446
 * §4.6.1). SSL_OP_NO_TICKET only switches to stateful tickets, and Node has no option for the number of tickets. But
 * OpenSSL sends none if the ticket key callback returns 0. The fallback is TLS 1.2.
 */
export function disableSessionTickets(
  server: Pick<Server, "setSecureContext"> & { readonly _sharedCreds?: { readonly context?: TicketContext } },
  options: TlsOptions,
): void {
  const context = server._sharedCreds?.context;
  if (context?.enableTicketKeyCallback === undefined) {
    const secureOptions = (options.secureOptions ?? 0) | constants.SSL_OP_NO_TICKET;
    server.setSecureContext({ ...options, secureOptions, maxVersion: "TLSv1.2" });
    return;
  }
  context.onticketkeycallback = () => [0, NO_KEY, NO_KEY, NO_KEY, NO_KEY];
  context.enableTicketKeyCallback();
}

/** The file descriptor of a TCP or TLS socket. Undefined if the socket is closed, or Node no longer exposes it. */
export function descriptorOf(socket: Socket): number | undefined {
  const fd: unknown = Reflect.get(socket, "_handle")?.fd;
  return typeof fd === "number" && fd >= 0 ? fd : undefined;
}
