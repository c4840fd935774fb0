import { statsRequestKey } from "../../../conf/fleet/keys.ts";
import {
  encodeStatsRequest,
  requestedStatsIntervalMs,
  statsIntervalMs,
} from "../../../conf/fleet/stats-request.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { RequestContext } from "../http/module.ts";

/** The key outlives the last page by this long, so agents don't notice a reload or a change of view. */
const LEASE_SECONDS = 15;
const RENEW_EVERY_MS = 4_000;
const DENIED_RETRY_MS = 60_000;
/** Every put reaches all agents. Sizing the interval for a slightly larger fleet avoids a put per new host. */
const GROWTH = 1.1;

interface Context extends Pick<RequestContext, "clock" | "signal"> {
  readonly client: Pick<RequestContext["client"], "put" | "leaseGrant" | "leaseKeepAlive">;
}

/** Maintains the leased key that asks agents for frequent statuses. Another console's key is reused if it fits. */
export class StatsRequester {
  #lease: bigint | undefined;
  #dueAtMs = 0;

  /** Rate-limited, so it can be called often. Store errors are swallowed, and a later call retries. */
  async maintain(
    context: Context,
    request: { readonly fleet: FleetKeys; readonly hosts: number },
  ): Promise<void> {
    const { clock, signal } = context;
    if (request.hosts === 0 || clock.monotonicMs() < this.#dueAtMs) return;
    this.#dueAtMs = clock.monotonicMs() + RENEW_EVERY_MS;
    try {
      await this.#renew(context, request);
    } catch (error) {
      if (!(error instanceof ClientError) && !signal.aborted) throw error;
      if (isDenied(error)) this.#dueAtMs = clock.monotonicMs() + DENIED_RETRY_MS;
    }
  }

  async #renew(
    { client, signal }: Context,
    { fleet, hosts }: { readonly fleet: FleetKeys; readonly hosts: number },
  ): Promise<void> {
    const key = statsRequestKey(fleet.prefix);
    const kv = fleet.keys.get(key);
    const [requestedMs = 0, minMs] = [requestedStatsIntervalMs(kv), statsIntervalMs(hosts)];
    if (kv !== undefined && requestedMs >= minMs && requestedMs <= 2 * minMs) {
      if (kv.lease === this.#lease) await client.leaseKeepAlive(kv.lease, { signal });
      return;
    }
    const { id: lease } = await client.leaseGrant(LEASE_SECONDS, { signal });
    this.#lease = lease;
    await client.put(key, encodeStatsRequest(statsIntervalMs(Math.floor(hosts * GROWTH))), { lease, signal });
  }
}
