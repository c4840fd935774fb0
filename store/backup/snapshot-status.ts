import { crc32c } from "@node-rs/crc32";
import { checkChange } from "./check-record.ts";
import { readBucket } from "./content.ts";
import { openSnapshotFile, type SnapshotFileOptions } from "./snapshot-file.ts";

/** What `etcdutl snapshot status` tells. */
export interface SnapshotStatus {
  /** CRC-32C over the names, keys and values of all buckets. */
  readonly hash: number;
  /** Of the newest record; 0: there is none. */
  readonly revision: number;
  /** Keys that are not deleted. */
  readonly totalKey: number;
  readonly totalSize: number;
  /** Of etcd's storage; empty before etcd 3.6, and in a file of our first release. */
  readonly version: string;
}

/** Reads a whole snapshot, and holds the names of its keys in memory. Unlike etcdutl it checks the SHA-256 too. Throws CodedError. */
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
        const change = checkChange(content, pair);
        ({ revision } = change);
        if (change.isDeletion) keys.delete(change.key);
        else keys.add(change.key);
      }
    }
  }
  const version = (await readBucket(content, "meta")).get("storageVersion")?.toString() ?? "";
  return { hash, revision, totalKey: keys.size, totalSize: content.totalBytes, version };
}
