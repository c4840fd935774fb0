import type { Clock } from "../../../base/async/clock.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import {
  type AgentInstance,
  type AgentStatus,
  agentStatusSchema,
} from "../../../conf/diagnostics/agent-status.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ignoreRefusal } from "../../../store/client/client-error.ts";
import type { Operation, Transaction } from "../../../store/client/types.ts";
import { encodeStatus } from "./build-status.ts";

/** Another lease holds the key. */
export interface TakenKey {
  readonly kind: "taken";
  readonly lease: bigint;
  readonly modRevision: number;
  /** The instance named in its status, if that can be parsed. */
  readonly holder: AgentInstance | undefined;
}

export type ClaimResult = { readonly kind: "written" } | TakenKey;

/** Attempts per claim. The key may be deleted or changed between two transactions. */
const ROUNDS_MAX = 5;

/**
 * Writes the status under our lease if the key is absent, or belongs to a current or earlier lease of this agent.
 * Throws CodedError "ECONTENDED" if the key keeps changing. Client errors propagate.
 */
export async function claimStatusKey(
  client: Pick<StoreClient, "txn">,
  claim: {
    readonly key: string;
    readonly value: Uint8Array;
    readonly lease: bigint;
    /** The key is probably under this lease already, so one transaction is enough. */
    readonly isHeld: boolean;
    readonly wasOurs: (lease: bigint) => boolean;
    readonly signal: AbortSignal;
  },
): Promise<ClaimResult> {
  const { key, value, lease, isHeld, wasOurs, signal } = claim;
  const put: Operation = { kind: "put", key, value, lease };
  const read: Operation = { kind: "range", key };
  let transaction: Transaction = {
    compare: isHeld
      ? [{ key, target: "lease", result: "=", operand: lease }]
      : [{ key, target: "create", result: "=", operand: 0 }],
    success: [put],
    failure: [read],
  };
  for (let round = 0; round < ROUNDS_MAX; round += 1) {
    const { succeeded, responses } = await client.txn(transaction, { signal });
    if (succeeded) return { kind: "written" };
    const [response] = responses;
    const found = response?.kind === "range" ? response.kvs[0] : undefined;
    if (found !== undefined && found.lease !== lease && !wasOurs(found.lease)) {
      return {
        kind: "taken",
        lease: found.lease,
        modRevision: found.modRevision,
        holder: holderIn(found.value),
      };
    }
    transaction = {
      compare:
        found === undefined
          ? [{ key, target: "create", result: "=", operand: 0 }]
          : [{ key, target: "mod", result: "=", operand: found.modRevision }],
      success: [put],
      failure: [read],
    };
  }
  const reason = `it was modified concurrently in each of ${ROUNDS_MAX} attempts`;
  throw new CodedError("ECONTENDED", `Cannot write status key ${key}: ${reason}`);
}

function holderIn(value: Uint8Array): AgentInstance | undefined {
  try {
    return agentStatusSchema.parse(JSON.parse(Buffer.from(value).toString("utf8"))).instance;
  } catch {
    return undefined; // It is only used in a log line.
  }
}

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
      if (this.kind !== "none") log.info({ key }, "agent ID conflict resolved");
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
      log.error(fields, "another agent has the same agent ID; set a different ip: on one of them");
    } else if (isNew)
      log.warn(
        fields,
        "status key is held by another lease, possibly from a previous run; waiting for it to expire",
      );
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

/** Refresh interval. It is long because an identity conflict lasts until an operator resolves it. */
const RIVAL_REFRESH_MS = 60_000;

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
      atMs - this.#written.atMs < RIVAL_REFRESH_MS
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
