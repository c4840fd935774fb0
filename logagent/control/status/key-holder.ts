import type { Clock } from "../../../base/async/clock.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { ClaimResult, TakenKey } from "./status-key.ts";

/** TTLs are whole seconds, so a lease counts as renewed only if its expiry moves by more than this. */
const END_SLACK_MS = 2_000;

export interface KeyHolderDeps {
  readonly client: Pick<StoreClient, "leaseTimeToLive">;
  readonly key: string;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Another lease holds the key, but its agent has shown no sign of life yet. */
interface Silent {
  readonly kind: "silent";
  readonly modRevision: number;
  /** The latest expiry without a renewal. Valid for one Raft term, because a new leader extends all leases. */
  end?: { readonly atMs: number; readonly raftTerm: number };
}

/**
 * Tracks and logs who else holds our status key. After a crash that also lost the data folder, the holder is this
 * agent's previous run, and changing the identity would ship everything again. So a holder counts as another agent only
 * once it writes the key or renews its lease.
 */
export class KeyHolder {
  readonly #deps: KeyHolderDeps;
  #state: { readonly kind: "none" | "alive" } | Silent = { kind: "none" };

  constructor(deps: KeyHolderDeps) {
    this.#deps = deps;
  }

  get kind(): "none" | "silent" | "alive" {
    return this.#state.kind;
  }

  /** Call this after each claim. `wasHeld`: the key was ours before. Client errors propagate, except refusals. */
  async note(
    result: ClaimResult,
    { wasHeld, signal }: { readonly wasHeld: boolean; readonly signal: AbortSignal },
  ): Promise<void> {
    const { key, log } = this.#deps;
    if (result.kind === "written") {
      if (this.kind !== "none") log.info({ key }, "the identity is this agent's alone again");
      this.#state = { kind: "none" };
      return;
    }
    if (this.kind === "alive") return;
    const fields = { key, otherLease: result.lease.toString(16), otherInstance: result.holder };
    const isNew = this.#state.kind !== "silent";
    const silent: Silent =
      this.#state.kind === "silent" ? this.#state : { kind: "silent", modRevision: result.modRevision };
    this.#state = silent;
    if (wasHeld || (await this.#showsLife(result, silent, signal))) {
      this.#state = { kind: "alive" };
      log.error(fields, "another agent has the same identity, set ip: on one of them");
    } else if (isNew)
      log.warn(fields, "the status key is still held, perhaps by a former run; waiting for its lease to end");
  }

  async #showsLife({ lease, modRevision }: TakenKey, silent: Silent, signal: AbortSignal): Promise<boolean> {
    const { client, clock } = this.#deps;
    // A key without a lease never expires.
    if (modRevision !== silent.modRevision || lease === 0n) return true;
    const requestedAtMs = clock.monotonicMs();
    const response = await client.leaseTimeToLive(lease, { signal }).catch(ignoreRefusal);
    if (response === undefined || response.ttlSeconds <= 0) return false;
    const leftMs = response.ttlSeconds * 1000;
    const { raftTerm } = response.header;
    if (silent.end?.raftTerm !== raftTerm) silent.end = { atMs: clock.monotonicMs() + leftMs, raftTerm };
    return requestedAtMs + leftMs > silent.end.atMs + END_SLACK_MS;
  }
}
