import type { Server } from "node:tls";
import { invariant } from "../../../../base/invariant.ts";

interface TicketContext {
  enableTicketKeyCallback(): void;
  /** Returns OpenSSL's result, two keys, the ticket's name and its IV. */
  onticketkeycallback?: () => readonly [number, Buffer, Buffer, Buffer, Buffer];
}

const NO_KEY = Buffer.alloc(16);

/**
 * Makes a server send no session tickets, and resume no session. TLS 1.3 sends tickets after the handshake, and most senders of syslog
 * never read them. A socket that is closed with unread bytes is reset, and its kernel throws away the messages that it has not sent yet.
 *
 * SSL_OP_NO_TICKET only changes the kind of ticket, and Node has no option for their number. But OpenSSL sends none if the callback
 * for their keys returns 0.
 */
export function sendNoTickets(
  server: Server & { readonly _sharedCreds?: { readonly context: TicketContext } },
): void {
  const context = server._sharedCreds?.context;
  invariant(context !== undefined, "a TLS server of Node has a context");
  context.onticketkeycallback = () => [0, NO_KEY, NO_KEY, NO_KEY, NO_KEY];
  context.enableTicketKeyCallback();
}
