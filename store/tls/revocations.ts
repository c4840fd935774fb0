import type { Socket } from "node:net";
import type { CredentialFiles, Credentials } from "./credentials.ts";

/** A connection is closed within this time after its certificate is revoked. */
const REVOCATION_CHECK_MS = 2_000;

interface Watched {
  readonly serials: readonly bigint[];
  /** Must close the socket. */
  readonly onRevoked: () => void;
}

/** Rechecks open connections against the CRL, because agents and members keep theirs for months. */
export class Revocations {
  readonly #files: CredentialFiles;
  readonly #watched = new Set<Watched>();
  /** Runs while any connection is watched. */
  #timer: NodeJS.Timeout | undefined;
  #checked: Credentials | undefined;

  constructor(files: CredentialFiles) {
    this.#files = files;
  }

  /** Watches until the socket closes. Does nothing if no CRL is configured. */
  watch(socket: Socket, watched: Watched): void {
    if (this.#files.settings.crl === undefined || socket.destroyed) return;
    this.#watched.add(watched);
    socket.once("close", () => this.#forget(watched));
    // The CRL may have changed during the handshake.
    this.#checked = undefined;
    this.#timer ??= setInterval(() => void this.#check(), REVOCATION_CHECK_MS).unref();
  }

  #forget(watched: Watched): void {
    this.#watched.delete(watched);
    if (this.#watched.size > 0) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  async #check(): Promise<void> {
    const credentials = await this.#files.current();
    if (credentials === this.#checked) return;
    this.#checked = credentials;
    for (const { serials, onRevoked } of this.#watched)
      if (serials.some((serial) => credentials.crl.has(serial))) onRevoked();
  }
}
