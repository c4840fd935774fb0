/** Sends one query to many agents under one lease. Responses are polled, because a watch needs permission for the whole fleet. */

import PQueue from "p-queue";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { Operation } from "../../../store/client/types.ts";
import { retryWhileUnavailable } from "../../retry.ts";
import type { FleetContext } from "../context.ts";

const POLL_MS = 100;
/** Below the 128 operations that a transaction may have by default. */
const BATCH_KEYS = 100;
const CONCURRENT_REQUESTS = 16;
/** How long to wait for the next response, after the window: briefly once most hosts have responded, and longer before. */
const PATIENCE_MS = { forFew: 1_500, forMost: 5_000 } as const;
/** Limits the wait beyond the window, however responses trickle in. */
const OVERTIME_MS_MAX = 30_000;
/** If the client is killed, its queries expire this long after its deadline. */
const LEASE_SPARE_SECONDS = 10;
/** Deleting the keys of a large fleet takes longer. The store goes on without the client. */
const REVOKE_MS = 200;
/** A denied batch is retried host by host. Each denial is a Raft log entry, so they are limited. */
export const DENIALS_MAX = 256;

export type AskContext = Pick<FleetContext, "prefix" | "clock" | "signal"> & {
  readonly client: Pick<FleetContext["client"], "txn" | "leaseGrant" | "leaseRevoke">;
};

/** A host's final response, or why there is none. `not asked` follows too many denials. */
export type Outcome<Response> = Response | { readonly error: string } | "silent" | "denied" | "not asked";

export interface FleetQuery<Response> {
  readonly value: string;
  /** No host responds earlier. */
  readonly earliestMs: number;
  /** A healthy host responds within this time, unless it announces another `waitMs`. */
  readonly windowMs: number;
  /** Undefined if the value is invalid. */
  read(value: Uint8Array): Response | { readonly waitMs: number } | undefined;
}

export interface Outcomes<Response> {
  readonly byHost: ReadonlyMap<string, Outcome<Response>>;
  /** The keys and values that were added to the store's history. */
  readonly writtenBytes: number;
}

/** Throws ClientError, or the signal's reason. */
export async function askHosts<Response extends object>(
  context: AskContext,
  hosts: readonly string[],
  query: FleetQuery<Response>,
): Promise<Outcomes<Response>> {
  const { client, signal } = context;
  if (hosts.length === 0) return { byHost: new Map(), writtenBytes: 0 };
  const ttlSeconds = Math.ceil((query.windowMs + OVERTIME_MS_MAX) / 1000) + LEASE_SPARE_SECONDS;
  const { id: lease } = await client.leaseGrant(ttlSeconds, { signal });
  try {
    const round = new Round(context, query, lease);
    await round.send(hosts);
    await round.collect();
    return round;
  } finally {
    // If this fails, the lease expires.
    await client.leaseRevoke(lease, { signal: AbortSignal.timeout(REVOKE_MS) }).catch((error) => {
      if (!(error instanceof ClientError) && error?.name !== "TimeoutError") throw error;
    });
  }
}

class Round<Response extends object> implements Outcomes<Response> {
  readonly byHost = new Map<string, Outcome<Response>>();
  writtenBytes = 0;
  readonly #context: AskContext;
  readonly #query: FleetQuery<Response>;
  readonly #lease: bigint;
  /** The hosts whose response is awaited, by key. `version` is that of the last value read. */
  readonly #open = new Map<string, { readonly host: string; version: number }>();
  #denials = 0;
  #firstDueAtMs = Number.POSITIVE_INFINITY;
  /** The wait for further responses counts from this time. */
  #quietSinceMs = 0;

  constructor(context: AskContext, query: FleetQuery<Response>, lease: bigint) {
    this.#context = context;
    this.#query = query;
    this.#lease = lease;
  }

  async send(hosts: readonly string[]): Promise<void> {
    const { prefix, clock } = this.#context;
    const { value } = this.#query;
    const hostOf = new Map(
      hosts.map((host) => [hostKeys(prefix, host).queries + this.#lease.toString(16), host]),
    );
    const put = async (keys: readonly string[]): Promise<void> => {
      const outcome = this.#denials >= DENIALS_MAX ? "not asked" : await this.#put(keys, value);
      if (outcome === "denied" && keys.length > 1) {
        for (const key of keys) await put([key]);
        return;
      }
      for (const key of keys) {
        const host = hostOf.get(key) as string;
        this.byHost.set(host, outcome);
        if (outcome === "silent") this.#open.set(key, { host, version: 1 });
      }
    };
    this.#firstDueAtMs = clock.monotonicMs() + this.#query.earliestMs;
    await inBatchesOfKeys([...hostOf.keys()], put);
    this.#quietSinceMs = clock.monotonicMs() + this.#query.windowMs;
  }

  async collect(): Promise<void> {
    const { clock, signal } = this.#context;
    const asked = this.#open.size;
    const deadlineMs = this.#firstDueAtMs + OVERTIME_MS_MAX;
    for (let pollAtMs = this.#firstDueAtMs; this.#open.size > 0;) {
      await clock.sleep(Math.max(0, pollAtMs - clock.monotonicMs()), { signal });
      const beganAtMs = clock.monotonicMs();
      await inBatchesOfKeys([...this.#open.keys()], (keys) => this.#read(keys));
      const patienceMs = this.#open.size <= asked / 2 ? PATIENCE_MS.forFew : PATIENCE_MS.forMost;
      if (beganAtMs >= Math.min(deadlineMs, this.#quietSinceMs + patienceMs)) return;
      pollAtMs = clock.monotonicMs() + POLL_MS;
    }
  }

  /** A host is silent until it responds. */
  async #put(keys: readonly string[], value: string): Promise<"silent" | "denied"> {
    const success = keys.map((key): Operation => ({ kind: "put", key, value, lease: this.#lease }));
    try {
      await this.#txn(success);
    } catch (error) {
      if (!isDenied(error)) throw error;
      this.#denials += 1;
      return "denied";
    }
    // The key is written once more when it is deleted.
    for (const key of keys) this.writtenBytes += 2 * key.length + value.length;
    return "silent";
  }

  async #read(keys: readonly string[]): Promise<void> {
    const { clock } = this.#context;
    const success = keys.map((key): Operation => ({ kind: "range", key }));
    const { responses } = await this.#txn(success);
    for (const kv of responses.flatMap((response) => (response.kind === "range" ? response.kvs : []))) {
      const key = kv.key.toString("utf8");
      const open = this.#open.get(key);
      if (open === undefined || kv.version <= open.version) continue;
      open.version = kv.version;
      this.writtenBytes += kv.key.length + kv.value.length;
      const response = this.#query.read(kv.value) ?? { error: "its response is invalid" };
      const restMs = "waitMs" in response ? Math.max(0, response.waitMs - this.#query.windowMs) : 0;
      this.#quietSinceMs = Math.max(this.#quietSinceMs, clock.monotonicMs() + restMs);
      if ("waitMs" in response) continue;
      this.byHost.set(open.host, response);
      this.#open.delete(key);
    }
  }

  /** The responses of a large fleet can overload the store for a moment. */
  #txn(success: readonly Operation[]) {
    const { client, clock, signal } = this.#context;
    const isRetryable = ({ code }: ClientError) => code === "TooManyRequests";
    return retryWhileUnavailable(() => client.txn({ success }, { signal }), { clock, signal, isRetryable });
  }
}

/** Calls `request` with as many keys as fit into a transaction. */
async function inBatchesOfKeys(
  keys: readonly string[],
  request: (keys: readonly string[]) => Promise<void>,
): Promise<void> {
  const queue = new PQueue({ concurrency: CONCURRENT_REQUESTS });
  try {
    await queue.addAll(
      Array.from(
        { length: Math.ceil(keys.length / BATCH_KEYS) },
        (_, at) => () => request(keys.slice(at * BATCH_KEYS, (at + 1) * BATCH_KEYS)),
      ),
    );
  } finally {
    queue.clear();
  }
}
