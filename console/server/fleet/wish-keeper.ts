import { figuresKey } from "../../../conf/fleet/keys.ts";
import { encodeWish, figuresEveryMs, wishedEveryMs } from "../../../conf/fleet/stats-request.ts";
import type { FleetKeys } from "../../../ctl/fleet/fleet-keys.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { Visit } from "../http/part.ts";

/** The key outlasts the last page by this much. So a change of the view, or a reload, is no news to the agents. */
const LEASE_SECONDS = 15;
const RENEW_EVERY_MS = 4_000;
const DENIED_AGAIN_MS = 60_000;
/** Each put reaches all agents. So it asks for this much less often than a large fleet may report, and is not put again for each new host. */
const GROWTH = 1.1;

interface Wisher extends Pick<Visit, "clock" | "signal"> {
  readonly client: Pick<Visit["client"], "put" | "leaseGrant" | "leaseKeepAlive">;
}

/** Keeps the key that asks the agents for fresh statuses, for as long as pages call it. A key of another console serves as well. */
export class WishKeeper {
  #lease: bigint | undefined;
  #dueAtMs = 0;

  /** It does nothing if it was called a moment ago. What the store refuses or fails at is tried again later. */
  async keep(visit: Wisher, wish: { readonly fleet: FleetKeys; readonly hosts: number }): Promise<void> {
    const { clock, signal } = visit;
    if (wish.hosts === 0 || clock.monotonicMs() < this.#dueAtMs) return;
    this.#dueAtMs = clock.monotonicMs() + RENEW_EVERY_MS;
    try {
      await this.#renew(visit, wish);
    } catch (error) {
      if (!(error instanceof ClientError) && !signal.aborted) throw error;
      if (isDenied(error)) this.#dueAtMs = clock.monotonicMs() + DENIED_AGAIN_MS;
    }
  }

  async #renew(
    { client, signal }: Wisher,
    { fleet, hosts }: { readonly fleet: FleetKeys; readonly hosts: number },
  ): Promise<void> {
    const key = figuresKey(fleet.prefix);
    const kv = fleet.keys.get(key);
    const [asked = 0, least] = [wishedEveryMs(kv), figuresEveryMs(hosts)];
    if (kv !== undefined && asked >= least && asked <= 2 * least) {
      if (kv.lease === this.#lease) await client.leaseKeepAlive(kv.lease, { signal });
      return;
    }
    const { id: lease } = await client.leaseGrant(LEASE_SECONDS, { signal });
    this.#lease = lease;
    await client.put(key, encodeWish(figuresEveryMs(Math.floor(hosts * GROWTH))), { lease, signal });
  }
}
