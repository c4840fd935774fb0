import type { Socket } from "node:net";

/** Gets a connection that is ready for use. `commonName` is set if the certificate names the user. */
export type OnConnection = (socket: Socket, commonName?: string) => void;

/** Secures the connections that come in on one port. */
export interface TlsAcceptor {
  /** Takes over a socket. `onSecure` is called if its handshake and all checks pass. */
  accept(socket: Socket, onSecure: OnConnection): void;
  /** Ends the handshakes that are under way. Idempotent. */
  close(): void;
}

export interface TlsDialer {
  /** Takes over a connected socket. The certificate must be for `host`. Rejects with an Error whose message is a clause, or with the signal's reason. */
  secure(socket: Socket, host: string, options: { readonly signal: AbortSignal }): Promise<Socket>;
}
