/** etcd's rules for validating transactions, evaluating comparisons and building Range responses. */
import { ClientError } from "../../../../store/client/client-error.ts";
import { toBuffer } from "../../../../store/client/key-range.ts";
import type {
  Compare,
  KeyValue,
  Operation,
  RangeOptions,
  RangeResult,
  Transaction,
} from "../../../../store/client/types.ts";
import { STORE_ERRORS, type StoreErrorCode } from "../../../../store/proto/errors.ts";
import { isIn, spanOf } from "./key-versions.ts";

/** etcd's `--max-txn-ops` and `--max-request-bytes`. */
const OPERATIONS_MAX = 128;
const REQUEST_BYTES_MAX = 1.5 * 1024 * 1024;

const SORT_FIELDS = { version: "version", create: "createRevision", mod: "modRevision" } as const;

export function refusal(code: StoreErrorCode): ClientError {
  const [, detail] = STORE_ERRORS[code];
  return new ClientError(code, detail, { detail, retryable: false });
}

/** Throws the error that the store would return. A nested transaction gets the rest of its parent's op limit. */
export function checkTransaction(transaction: Transaction, operationsMax = OPERATIONS_MAX): void {
  const { compare = [], success = [], failure = [] } = transaction;
  const size = Math.max(compare.length, success.length, failure.length);
  if (size > operationsMax) throw refusal("TooManyOps");
  for (const branch of [success, failure]) {
    checkWrites(branch);
    for (const one of branch) if (one.kind === "txn") checkTransaction(one, operationsMax - size);
  }
}

/** Evaluates a comparison against `kvs`, the keys in its range. */
export function holds(compare: Compare, kvs: readonly KeyValue[]): boolean {
  if (kvs.length === 0 && compare.target === "value") return false;
  return (kvs.length === 0 ? [undefined] : kvs).every((kv) => {
    const order = orderOf(compare, kv);
    return { "=": order === 0, "!=": order !== 0, ">": order > 0, "<": order < 0 }[compare.result];
  });
}

/** Filters, sorts and limits `all`, the keys in the range in key order. */
export function rangeResult(all: readonly KeyValue[], options: RangeOptions): Omit<RangeResult, "header"> {
  const { limit = 0, sortTarget = "key", sortOrder, keysOnly, countOnly } = options;
  const isBetween = (revision: number, min = 0, max = 0) => revision >= min && (max === 0 || revision <= max);
  const kvs = all.filter(
    (kv) =>
      !countOnly &&
      isBetween(kv.modRevision, options.minModRevision, options.maxModRevision) &&
      isBetween(kv.createRevision, options.minCreateRevision, options.maxCreateRevision),
  );
  if (sortTarget === "value") kvs.sort((a, b) => a.value.compare(b.value));
  else if (sortTarget !== "key") kvs.sort((a, b) => a[SORT_FIELDS[sortTarget]] - b[SORT_FIELDS[sortTarget]]);
  if (sortOrder === "descend") kvs.reverse();
  const page = limit === 0 ? kvs : kvs.slice(0, limit);
  return {
    kvs: keysOnly ? page.map((kv) => ({ ...kv, value: Buffer.alloc(0) })) : page,
    more: page.length < kvs.length,
    count: all.length,
  };
}

function orderOf(compare: Compare, kv: KeyValue | undefined): number {
  if (compare.target === "value") return kv?.value.compare(toBuffer(compare.operand)) ?? -1;
  if (compare.target === "lease") return Number((kv?.lease ?? 0n) - compare.operand);
  return (kv?.[SORT_FIELDS[compare.target]] ?? 0) - compare.operand;
}

function checkWrites(branch: readonly Operation[]): void {
  const puts = branch.filter((one) => one.kind === "put");
  if (puts.length === 0) return;
  const keys = puts.map((put) => spanOf(put).from);
  const deleted = branch.filter((one) => one.kind === "delete").map(spanOf);
  if (new Set(keys).size < keys.length || keys.some((key) => deleted.some((span) => isIn(key, span))))
    throw refusal("DuplicateKey");
  const bytes = puts.reduce((sum, put) => sum + Buffer.byteLength(put.key) + Buffer.byteLength(put.value), 0);
  if (bytes > REQUEST_BYTES_MAX) throw refusal("RequestTooLarge");
}
