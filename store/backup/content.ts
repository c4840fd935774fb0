import { asBuffer } from "../../base/as-buffer.ts";
import type { Backend, BackendPair, Bucket } from "../backend/port.ts";

/** Pairs, and their bytes, that are read from a backend in one go: about a millisecond. */
const BATCH_PAIRS_MAX = 250;
const BATCH_BYTES_MAX = 256 * 1024;
/** Behind a key it makes the next possible one. */
const ZERO = Buffer.from([0]);

/** The buckets of a snapshot or of a database, whichever format its file has. */
export interface Content {
  /** Of the file, for messages. */
  readonly path: string;
  /** The names, ascending. */
  readonly buckets: readonly string[];
  /** Bytes of the pages. */
  readonly totalBytes: number;
  /** The pairs in key order, a few at a time; none for a bucket that is not there. Throws CodedError EDAMAGED. */
  batches(bucket: string): AsyncIterable<readonly BackendPair[]>;
}

/** The pairs of a small bucket, by their keys as latin1 texts. */
export async function readBucket(content: Content, bucket: string): Promise<ReadonlyMap<string, Buffer>> {
  const pairs = new Map<string, Buffer>();
  for await (const batch of content.batches(bucket)) {
    for (const { key, value } of batch) pairs.set(asBuffer(key).toString("latin1"), asBuffer(value));
  }
  return pairs;
}

/** The pairs of a backend's bucket in key order, a few at a time. The event loop may go on between two batches. */
export function* backendBatches(
  backend: Pick<Backend, "range">,
  bucket: Bucket,
): Generator<readonly BackendPair[], void> {
  for (let from: Uint8Array = Buffer.alloc(0); ; ) {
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
