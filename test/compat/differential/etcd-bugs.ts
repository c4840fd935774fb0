import type { PutRequest, RangeRequest, TxnRequest } from "../../../store/proto/gen/rpc.ts";

// Detects requests for which etcd is not a usable oracle. See explained.ts for the reasons.

/**
 * etcd's duplicate-key check misses an open-ended delete. A put inside that range crashes etcd if it uses ignore_value
 * or ignore_lease. Otherwise a compaction at that revision drops the put, and the next read crashes.
 */
export function mayCrashEtcd(txn: Partial<TxnRequest>): boolean {
  const parts = partsOf(txn) as { $case?: string; value?: unknown }[];
  const requests = (name: string) => parts.filter(({ $case }) => $case === name).map(({ value }) => value);
  const puts = requests("requestPut") as PutRequest[];
  return (requests("requestDeleteRange") as Span[]).some(
    ({ key, rangeEnd }) => isOpenEnd(rangeEnd) && puts.some((put) => put.key.compare(key) >= 0),
  );
}

/** A sort target without an order passes etcd's validation, but the result is sorted anyway. */
export function hasSortTargetWithoutOrder({ sortOrder = 0, sortTarget = 0 }: Partial<RangeRequest>): boolean {
  return sortOrder === 0 && sortTarget !== 0;
}

export function hasEmptyRange(request: object): boolean {
  return (partsOf(request) as Partial<Span>[]).some(
    ({ key, rangeEnd }) => key && rangeEnd?.length && !isOpenEnd(rangeEnd) && key.compare(rangeEnd) >= 0,
  );
}

interface Span {
  readonly key: Buffer;
  readonly rangeEnd?: Buffer;
}

function isOpenEnd(rangeEnd: Buffer | undefined): boolean {
  return rangeEnd?.length === 1 && rangeEnd[0] === 0;
}

/** A message and, recursively, all messages and arrays in it. */
function partsOf(value: unknown): object[] {
  if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return [];
  return [value, ...Object.values(value).flatMap(partsOf)];
}
