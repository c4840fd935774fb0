import type { Server } from "node:tls";
import { invariant } from "../../../../base/invariant.ts";

interface TicketContext {
  enableTicketKeyCallback(): void;
  /** Returns OpenSSL's result code, two keys, the ticket name and the IV. */
  onticketkeycallback?: () => readonly [number, Buffer, Buffer, Buffer, Buffer];
}

const NO_KEY = Buffer.alloc(16);

/**
 * Disables session tickets and resumption. TLS 1.3 sends tickets after the handshake (RFC 8446 §4.6.1), and most syslog
 * senders never read them. Closing a socket with unread data sends a RST and discards the sender's unsent messages.
 *
 * SSL_OP_NO_TICKET only switches to stateful tickets, and Node has no option for the number of tickets. But OpenSSL
 * sends none if the ticket key callback returns 0.
 */
export function disableSessionTickets(
  server: Server & { readonly _sharedCreds?: { readonly context: TicketContext } },
): void {
  const context = server._sharedCreds?.context;
  invariant(context !== undefined, "a TLS server of Node has a context");
  context.onticketkeycallback = () => [0, NO_KEY, NO_KEY, NO_KEY, NO_KEY];
  context.enableTicketKeyCallback();
}
