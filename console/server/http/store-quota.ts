/**
 * The console's writes stay in the store's history, and the store compacts only if configured to. A full store rejects
 * every write, so the console stops writing well below the quota.
 */

import type { StoreClient } from "../../../store/client/client.ts";
import { QUOTA_SHARE_MAX } from "../../protocol/store.ts";
import type { RequestContext } from "./module.ts";

/** Fractions of the quota. Stats requests write constantly and stop first. A live tail writes only when it starts. */
export const SHARE_IN_USE_MAX = { stats: 0.5, lines: QUOTA_SHARE_MAX } as const;
export const MEASURE_EVERY_MS = 30_000;
const RESPONSE_MS_MAX = 10_000;
/** etcd's default, for older versions that don't report their quota. */
const DEFAULT_QUOTA_BYTES = 2 * 1024 ** 3;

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
    shareInUse(context).then(
      (share) => Object.assign(gauge, { share }),
      // The store is unavailable, or reports its size only to root. Keep the last measurement.
      () => undefined,
    );
  }
  if (gauge.share < SHARE_IN_USE_MAX[purpose]) return undefined;
  return (
    `The store is at ${Math.floor(gauge.share * 100)}% of its quota, so the console has stopped sending queries through it. ` +
    "Run logctl compaction REVISION, and start the store with --auto-compaction-retention 1h"
  );
}

/** All members hold the same data, so the first response will do. Space freed by compaction counts as free. */
async function shareInUse({ client, endpoints, signal: gone }: Context): Promise<number> {
  const done = new AbortController();
  const signal = AbortSignal.any([gone, done.signal, AbortSignal.timeout(RESPONSE_MS_MAX)]);
  try {
    const status = await Promise.any(endpoints.map((endpoint) => client.status(endpoint, { signal })));
    return status.dbSizeInUse / (status.dbSizeQuota > 0 ? status.dbSizeQuota : DEFAULT_QUOTA_BYTES);
  } finally {
    done.abort(new Error("another member responded first"));
  }
}
