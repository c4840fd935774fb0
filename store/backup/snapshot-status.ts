import { crc32c } from "@node-rs/crc32";
import { checkKeyRecord } from "./check-record.ts";
import { readBucket } from "./content.ts";
import { openSnapshotFile, type SnapshotFileOptions } from "./snapshot-file.ts";

/** The fields of `etcdutl snapshot status`. */
export interface SnapshotStatus {
  /** CRC-32C over the names, keys and values of all buckets. */
  readonly hash: number;
  /** The latest record's revision, or 0. */
  readonly revision: number;
  readonly totalKey: number;
  readonly totalSize: number;
  /** etcd's storage version. Empty before etcd 3.6 and for our first release. */
  readonly version: string;
}

/** Reads the whole snapshot, keeping all keys in memory. Unlike etcdutl, also verifies the SHA-256. Throws CodedError. */
export async function snapshotStatus(
  path: string,
  options: Omit<SnapshotFileOptions, "hash">,
): Promise<SnapshotStatus> {
  await using content = await openSnapshotFile(path, { ...options, hash: "checkedIfThere" });
  const keys = new Set<string>();
  let hash = 0;
  let revision = 0;
  for (const bucket of content.buckets) {
    hash = crc32c(Buffer.from(bucket, "latin1"), hash);
    for await (const batch of content.batches(bucket)) {
      options.signal.throwIfAborted();
      hash = crc32c(Buffer.concat(batch.flatMap(({ key, value }) => [key, value])), hash);
      if (bucket !== "key") continue;
      for (const pair of batch) {
        const record = checkKeyRecord(content, pair);
        ({ revision } = record);
        if (record.isTombstone) keys.delete(record.key);
        else keys.add(record.key);
      }
    }
  }
  const version = (await readBucket(content, "meta")).get("storageVersion")?.toString() ?? "";
  return { hash, revision, totalKey: keys.size, totalSize: content.totalBytes, version };
}
