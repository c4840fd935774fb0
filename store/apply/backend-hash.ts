import { crc32c } from "@node-rs/crc32";
import { type Backend, BUCKETS, visitBucket } from "../backend/backend.ts";

/** Keys in `meta` that can differ between members with the same replicated state. */
const MEMBER_LOCAL_META: ReadonlySet<string> = new Set([
  "formatVersion",
  "log_id",
  "consistent_index",
  "term",
  "finishedCompactRev",
]);

/** Buckets that older releases lack. They are skipped while empty, so that mixed versions compute the same hash. */
const LATER_BUCKETS: ReadonlySet<string> = new Set(["authUsers", "authRoles"]);

/**
 * Extends the hash of the "key" bucket with the name and pairs of every other bucket (CRC-32C, like etcd's
 * Maintenance.Hash). Members at the same applied index agree. The result is meaningless if entries are applied
 * meanwhile.
 */
export function* hashBuckets(
  backend: Pick<Backend, "range">,
  keysHash: number,
): Generator<undefined, number> {
  let hash = keysHash;
  for (const bucket of BUCKETS.filter((name) => name !== "key")) {
    if (LATER_BUCKETS.has(bucket) && [...backend.range(bucket, Buffer.alloc(0), undefined, 1)].length === 0)
      continue;
    hash = crc32c(bucket, hash);
    yield* visitBucket(backend, bucket, ({ key, value }) => {
      if (bucket === "meta" && MEMBER_LOCAL_META.has(Buffer.from(key).toString())) return;
      hash = crc32c(value, crc32c(key, hash));
    });
  }
  return hash;
}
