import type { StoreClient } from "../../store/client/client.ts";

/** Views that refresh by writing to the store stop at this share of its quota, because a full store rejects every write. */
export const REFRESH_QUOTA_SHARE_MAX = 0.5;
const RESPONSE_MS_MAX = 10_000;
/** etcd's default, for older versions that don't report their quota. */
const DEFAULT_QUOTA_BYTES = 2 * 1024 ** 3;

export const COMPACTION_ADVICE =
  "Run logctl compaction REVISION, and start the store with --auto-compaction-retention 1h";

/**
 * The share of the store's quota that is in use. Space freed by compaction counts as free. All members hold the same
 * data, so the first response will do. Throws AggregateError if none responds.
 */
export async function quotaShareInUse(store: {
  readonly client: Pick<StoreClient, "status">;
  readonly endpoints: readonly string[];
  readonly signal: AbortSignal;
}): Promise<number> {
  const { client, endpoints } = store;
  const done = new AbortController();
  const signal = AbortSignal.any([store.signal, done.signal, AbortSignal.timeout(RESPONSE_MS_MAX)]);
  try {
    const status = await Promise.any(endpoints.map((endpoint) => client.status(endpoint, { signal })));
    return status.dbSizeInUse / (status.dbSizeQuota > 0 ? status.dbSizeQuota : DEFAULT_QUOTA_BYTES);
  } finally {
    done.abort(new Error("another member responded first"));
  }
}
