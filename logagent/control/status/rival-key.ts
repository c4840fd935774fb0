import type { Clock } from "../../../base/async/clock.ts";
import type { AgentStatus } from "../../../conf/diagnostics/agent-status.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { encodeStatus } from "./build-status.ts";

/** Refresh interval. It is long because an identity conflict lasts until an operator resolves it. */
const REFRESH_MS = 60_000;

/**
 * The key `<status key>/<instance id>`, where an agent publishes its status while another one holds the status key. It
 * is attached to the agent's lease.
 */
export class RivalKey {
  readonly #client: Pick<StoreClient, "txn">;
  readonly #statusKey: string;
  readonly #clock: Clock;
  #written:
    | { readonly key: string; readonly lease: bigint; readonly atMs: number; readonly summary: string }
    | undefined;

  constructor(options: {
    readonly client: Pick<StoreClient, "txn">;
    readonly statusKey: string;
    readonly clock: Clock;
  }) {
    this.#client = options.client;
    this.#statusKey = options.statusKey;
    this.#clock = options.clock;
  }

  /** Writes the status if the key is missing or stale, or the config or flags have changed. Client errors propagate. */
  async publish(build: () => AgentStatus, options: { readonly lease: bigint; readonly signal: AbortSignal }) {
    const { lease, signal } = options;
    const atMs = this.#clock.monotonicMs();
    const status = build();
    const summary = JSON.stringify([status.config, status.flags, status.details]);
    if (
      this.#written?.lease === lease &&
      this.#written.summary === summary &&
      atMs - this.#written.atMs < REFRESH_MS
    )
      return;
    if (status.instance === undefined) return;
    const key = `${this.#statusKey}/${status.instance.id}`;
    const value = encodeStatus(status);
    await this.#client.txn({ success: [{ kind: "put", key, value, lease }] }, { signal });
    this.#written = { key, lease, atMs, summary };
  }

  /** Deletes the key if it was written. Client errors propagate. */
  async remove(options: { readonly signal: AbortSignal }): Promise<void> {
    if (this.#written === undefined) return;
    const { key } = this.#written;
    await this.#client.txn({ success: [{ kind: "delete", key }] }, options);
    this.#written = undefined;
  }
}
