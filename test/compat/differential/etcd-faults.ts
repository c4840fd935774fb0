import type { PutRequest, RangeRequest, TxnRequest } from "../../../store/proto/gen/rpc.ts";

// Requests for which etcd can't be the judge. explained.ts has the reasons.

/**
 * etcd's check for keys that are written twice overlooks a delete without an end. A put of such a key crashes etcd
 * if it keeps value or lease. Otherwise a compaction at that revision loses its record, and the next read crashes.
 */
export function mayCrashEtcd(txn: Partial<TxnRequest>): boolean {
  const parts = partsOf(txn) as { $case?: string; value?: unknown }[];
  const requests = (name: string) => parts.filter(({ $case }) => $case === name).map(({ value }) => value);
  const puts = requests("requestPut") as PutRequest[];
  return (requests("requestDeleteRange") as Span[]).some(
    ({ key, rangeEnd }) => isOpenEnd(rangeEnd) && puts.some((put) => put.key.compare(key) >= 0),
  );
}

/** A target without an order passes etcd's check, and is sorted all the same. */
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

/** A message, and all messages and lists in it. */
function partsOf(value: unknown): object[] {
  if (typeof value !== "object" || value === null || Buffer.isBuffer(value)) return [];
  return [value, ...Object.values(value).flatMap(partsOf)];
}
