/**
 * The console's writes stay in the store's history, and the store compacts only if configured to. A full store rejects
 * every write, so the console stops writing well below the quota.
 */

import {
  COMPACTION_ADVICE,
  quotaShareInUse,
  REFRESH_QUOTA_SHARE_MAX,
} from "../../../ctl/fleet/quota-share.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { QUOTA_SHARE_MAX } from "../../protocol/store.ts";
import type { RequestContext } from "./module.ts";

/** Fractions of the quota. Stats requests write constantly and stop first. A live tail writes only when it starts. */
export const SHARE_IN_USE_MAX = { stats: REFRESH_QUOTA_SHARE_MAX, lines: QUOTA_SHARE_MAX } as const;
export const MEASURE_EVERY_MS = 30_000;

interface Context extends Pick<RequestContext, "endpoints" | "clock" | "signal"> {
  readonly client: Pick<StoreClient, "status">;
}

interface Gauge {
  share: number;
  dueAtMs: number;
}

/** Keyed by client, so that a user's pages share one measurement. */
const gauges = new WeakMap<Context["client"], Gauge>();

/** Why the console must not write for this purpose (no final period). Uses the last measurement and never waits. */
export function checkQuota(context: Context, purpose: keyof typeof SHARE_IN_USE_MAX): string | undefined {
  const { client, clock } = context;
  const gauge = gauges.get(client) ?? { share: 0, dueAtMs: Number.NEGATIVE_INFINITY };
  gauges.set(client, gauge);
  if (clock.monotonicMs() >= gauge.dueAtMs) {
    gauge.dueAtMs = clock.monotonicMs() + MEASURE_EVERY_MS;
    quotaShareInUse(context).then(
      (share) => Object.assign(gauge, { share }),
      // The store is unavailable, or reports its size only to root. Keep the last measurement.
      () => undefined,
    );
  }
  if (gauge.share < SHARE_IN_USE_MAX[purpose]) return undefined;
  return (
    `The store is at ${Math.floor(gauge.share * 100)}% of its quota, so the console has stopped sending queries through it. ` +
    COMPACTION_ADVICE
  );
}
