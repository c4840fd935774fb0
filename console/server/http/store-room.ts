/**
 * What a page writes stays in the store's history, and a store compacts only if it is told to. A full store refuses each change.
 * So the console stops writing by itself well before that.
 */

import type { StoreClient } from "../../../store/client/client.ts";
import { QUOTA_SHARE_MAX } from "../../protocol/store.ts";
import type { Visit } from "./part.ts";

/** Of the quota. Figures are asked for all the time and stop first. A live tail writes only when it begins. */
export const SHARE_IN_USE_MAX = { figures: 0.5, lines: QUOTA_SHARE_MAX } as const;
export const MEASURE_EVERY_MS = 30_000;
const ANSWER_MS_MAX = 10_000;
/** An older etcd does not tell its quota. This is its default. */
const USUAL_QUOTA_BYTES = 2 * 1024 ** 3;

interface Measurer extends Pick<Visit, "endpoints" | "clock" | "signal"> {
  readonly client: Pick<StoreClient, "status">;
}

interface Gauge {
  share: number;
  dueAtMs: number;
}

/** The pages of one user have one client, and so measure once. */
const gauges = new WeakMap<Measurer["client"], Gauge>();

/** Why the console is not to write for this purpose, without a full stop. It goes by the last measurement, and waits for no new one. */
export function lackOfRoom(visit: Measurer, purpose: keyof typeof SHARE_IN_USE_MAX): string | undefined {
  const { client, clock } = visit;
  const gauge = gauges.get(client) ?? { share: 0, dueAtMs: Number.NEGATIVE_INFINITY };
  gauges.set(client, gauge);
  if (clock.monotonicMs() >= gauge.dueAtMs) {
    gauge.dueAtMs = clock.monotonicMs() + MEASURE_EVERY_MS;
    shareInUse(visit).then(
      (share) => Object.assign(gauge, { share }),
      // The store is away, or tells its size only to root. The last measurement holds.
      () => undefined,
    );
  }
  if (gauge.share < SHARE_IN_USE_MAX[purpose]) return undefined;
  return (
    `The store uses ${Math.floor(gauge.share * 100)}% of its quota, so the console adds nothing to it. ` +
    "Run logctl compaction REVISION, and start the store with --auto-compaction-retention 1h"
  );
}

/** All members hold the same, so the first answer will do. What a compaction has freed counts as free. */
async function shareInUse({ client, endpoints, signal: gone }: Measurer): Promise<number> {
  const done = new AbortController();
  const signal = AbortSignal.any([gone, done.signal, AbortSignal.timeout(ANSWER_MS_MAX)]);
  try {
    const status = await Promise.any(endpoints.map((endpoint) => client.status(endpoint, { signal })));
    return status.dbSizeInUse / (status.dbSizeQuota > 0 ? status.dbSizeQuota : USUAL_QUOTA_BYTES);
  } finally {
    done.abort(new Error("another member has answered"));
  }
}
