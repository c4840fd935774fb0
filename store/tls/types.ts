import type { Socket } from "node:net";

/** Receives an established connection. `commonName` is set if the certificate identifies the user. */
export type OnConnection = (socket: Socket, commonName?: string) => void;

/** Terminates TLS for one listener. */
export interface TlsAcceptor {
  /** Takes ownership of a socket. Calls `onSecure` if the handshake and all checks pass. */
  accept(socket: Socket, onSecure: OnConnection): void;
  /** Aborts pending handshakes. Idempotent. */
  close(): void;
}

export interface TlsDialer {
  /**
   * Upgrades a connected socket and verifies the certificate for `host`. Rejects with the signal's reason, or with an
   * Error whose message is a clause.
   */
  secure(socket: Socket, host: string, options: { readonly signal: AbortSignal }): Promise<Socket>;
}
