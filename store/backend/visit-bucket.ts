import type { Backend, BackendPair, Bucket } from "./backend.ts";

/** A few milliseconds of work. */
const PAIRS_PER_STEP = 500;
/** Appending it to a key gives the key's immediate successor. */
const ZERO = Buffer.from([0]);

/** Visits a bucket's pairs in key order, yielding periodically. The bucket may be modified between yields. */
export function* visitBucket(
  backend: Pick<Backend, "range">,
  bucket: Bucket,
  visit: (pair: BackendPair) => void,
): Generator<undefined, void> {
  for (let from: Uint8Array = Buffer.alloc(0); ; ) {
    const pairs = [...backend.range(bucket, from, undefined, PAIRS_PER_STEP)];
    for (const pair of pairs) visit(pair);
    const last = pairs.at(-1);
    if (last === undefined || pairs.length < PAIRS_PER_STEP) return;
    from = Buffer.concat([last.key, ZERO]);
    yield;
  }
}
