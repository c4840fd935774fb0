import type { Socket } from "node:net";
import type { CredentialFiles, Credentials } from "./credentials.ts";

/** A connection whose certificate is revoked ends within this time. */
export const REVOCATION_CHECK_MS = 2_000;

interface Watched {
  readonly serials: readonly bigint[];
  /** It closes the socket. */
  readonly onRevoked: () => void;
}

/** Finds the open connections whose certificate is revoked. Agents and members keep theirs for months. */
export class Revocations {
  readonly #files: CredentialFiles;
  readonly #watched = new Set<Watched>();
  /** It runs while a connection is watched. */
  #timer: NodeJS.Timeout | undefined;
  #checked: Credentials | undefined;

  constructor(files: CredentialFiles) {
    this.#files = files;
  }

  /** Lasts until the socket closes. It does nothing if there is no list of revocations. */
  watch(socket: Socket, watched: Watched): void {
    if (this.#files.settings.revoked === undefined || socket.destroyed) return;
    this.#watched.add(watched);
    socket.once("close", () => this.#forget(watched));
    // The list may have changed during its handshake.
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
      if (serials.some((serial) => credentials.revoked.has(serial))) onRevoked();
  }
}
