import { asBuffer } from "../../base/as-buffer.ts";
import { CodedError } from "../../base/errors.ts";
import type { Backend, BackendPair, Bucket } from "../backend/backend.ts";

/** The limits for one synchronous read from a backend, which takes about a millisecond. */
const BATCH_PAIRS_MAX = 250;
const BATCH_BYTES_MAX = 256 * 1024;
/** Appended to a key, this gives the next possible key. */
const ZERO = Buffer.from([0]);

/** Read access to the buckets of a snapshot or database, independent of its file format. */
export interface Content {
  /** The file's path, for error messages. */
  readonly path: string;
  /** The bucket names, ascending. */
  readonly buckets: readonly string[];
  /** The total size of the pages. */
  readonly totalBytes: number;
  /** Yields the pairs in key order, or nothing if the bucket doesn't exist. Throws CodedError EDAMAGED. */
  batches(bucket: string): AsyncIterable<readonly BackendPair[]>;
}

/** Reads a small bucket into a map with latin1 keys. */
export async function readBucket(content: Content, bucket: string): Promise<ReadonlyMap<string, Buffer>> {
  const pairs = new Map<string, Buffer>();
  for await (const batch of content.batches(bucket)) {
    for (const { key, value } of batch) pairs.set(asBuffer(key).toString("latin1"), asBuffer(value));
  }
  return pairs;
}

/** Yields a backend bucket's pairs in key order. The caller may yield to the event loop between batches. */
export function* backendBatches(
  backend: Pick<Backend, "range">,
  bucket: Bucket,
): Generator<readonly BackendPair[], void> {
  for (let from: Uint8Array = Buffer.alloc(0); ;) {
    const batch: BackendPair[] = [];
    let bytes = 0;
    for (const pair of backend.range(bucket, from, undefined, BATCH_PAIRS_MAX)) {
      batch.push(pair);
      bytes += pair.value.byteLength;
      if (bytes >= BATCH_BYTES_MAX) break;
    }
    const last = batch.at(-1);
    if (last === undefined) return;
    from = Buffer.concat([last.key, ZERO]);
    yield batch;
  }
}

/** The error for a corrupt file. `found` gives the location, the actual value and the expected one. */
export function damaged(path: string, found: string): CodedError<"EDAMAGED"> {
  return new CodedError("EDAMAGED", `Cannot read ${path}: ${found}`);
}
