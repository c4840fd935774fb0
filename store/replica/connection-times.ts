/** Tracks how long each peer has been connected, sampled at every Raft tick. */
export class ConnectionTimes {
  readonly #isActive: (id: bigint) => boolean;
  /** When each peer was last seen offline, if ever. */
  readonly #lastOfflineMs = new Map<bigint, number>();

  constructor(isActive: (id: bigint) => boolean) {
    this.#isActive = isActive;
  }

  tick(ids: Iterable<bigint>, nowMs: number): void {
    for (const id of ids) if (!this.#isActive(id)) this.#lastOfflineMs.set(id, nowMs);
  }

  /** Whether the peer is connected now, and was at every tick since `sinceMs`. */
  isConnectedSince(id: bigint, sinceMs: number): boolean {
    return this.#isActive(id) && (this.#lastOfflineMs.get(id) ?? Number.NEGATIVE_INFINITY) < sinceMs;
  }
}
