import type { Backend, BackendPair } from "../backend/backend.ts";
import { nextRevisionKey } from "./revision.ts";

/** Limits on one page: a few milliseconds of work. */
const RECORDS_PER_STEP = 500;
const BYTES_PER_STEP = 1024 * 1024;

/** Records in revision order. `rest` is the cursor for the next page, or undefined at the end. */
export interface RecordPage {
  readonly pairs: readonly BackendPair[];
  readonly rest: Buffer | undefined;
}

/** Reads one page of the records in [from, end). */
export function readPage(
  backend: Backend,
  from: Uint8Array,
  end: Uint8Array,
  recordsMax = RECORDS_PER_STEP,
): RecordPage {
  const pairs: BackendPair[] = [];
  let bytes = 0;
  for (const pair of backend.range("key", from, end, recordsMax)) {
    pairs.push(pair);
    bytes += pair.value.byteLength;
    if (pairs.length === recordsMax || bytes >= BYTES_PER_STEP) {
      return { pairs, rest: nextRevisionKey(pair.key) };
    }
  }
  return { pairs, rest: undefined };
}
