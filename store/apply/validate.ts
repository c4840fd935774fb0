import { latin1FromBytes } from "../backend/encoding.ts";
import { keyRange } from "../mvcc/key-range.ts";
import { StoreError } from "../proto/errors.ts";
import type {
  DeleteRangeRequest,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
} from "../proto/gen/rpc.ts";
import { type Interval, IntervalTree } from "../watch/interval-tree.ts";

const SORT_ORDER_MAX = 2;
const SORT_TARGET_MAX = 4;

/** Stateless request validation, as in etcd's v3rpc/key.go. Throws StoreError EmptyKey, InvalidSortOption. */
export function checkRange(request: RangeRequest): void {
  if (request.key.length === 0) throw new StoreError("EmptyKey");
  const order: number = request.sortOrder;
  const target: number = request.sortTarget;
  if (order < 0 || order > SORT_ORDER_MAX || target < 0 || target > SORT_TARGET_MAX) {
    throw new StoreError("InvalidSortOption");
  }
}

/** Throws StoreError EmptyKey, ValueProvided, LeaseProvided. */
export function checkPut(request: PutRequest): void {
  if (request.key.length === 0) throw new StoreError("EmptyKey");
  if (request.ignoreValue && request.value.length > 0) throw new StoreError("ValueProvided");
  if (request.ignoreLease && request.lease !== 0n) throw new StoreError("LeaseProvided");
}

/** Throws StoreError EmptyKey. */
export function checkDeleteRange(request: DeleteRangeRequest): void {
  if (request.key.length === 0) throw new StoreError("EmptyKey");
}

/**
 * Validates a transaction and its operations. Throws StoreError TooManyOps if a list exceeds `opsMax` (a nested
 * transaction gets what its parent didn't use), and DuplicateKey if a put overlaps another put or a delete. As in etcd,
 * an unknown operation is KeyNotFound.
 */
export function checkTxn(request: TxnRequest, opsMax: number): void {
  checkOps(request, opsMax);
  collectWrites(request.success);
  collectWrites(request.failure);
}

/** Whether no branch writes, including nested ones. Such a transaction is served as a read, without a proposal. */
export function isReadOnly(request: TxnRequest): boolean {
  return request.success.every(isReadOnlyOp) && request.failure.every(isReadOnlyOp);
}

function isReadOnlyOp({ request }: RequestOp): boolean {
  return request?.$case === "requestRange" || (request?.$case === "requestTxn" && isReadOnly(request.value));
}

function checkOps(request: TxnRequest, opsMax: number): void {
  const ops = Math.max(request.compare.length, request.success.length, request.failure.length);
  if (ops > opsMax) throw new StoreError("TooManyOps");
  for (const { key } of request.compare) if (key.length === 0) throw new StoreError("EmptyKey");
  for (const op of [...request.success, ...request.failure]) checkOp(op, opsMax - ops);
}

function checkOp({ request }: RequestOp, opsMax: number): void {
  switch (request?.$case) {
    case "requestRange":
      checkRange(request.value);
      break;
    case "requestPut":
      checkPut(request.value);
      break;
    case "requestDeleteRange":
      checkDeleteRange(request.value);
      break;
    case "requestTxn":
      checkOps(request.value, opsMax);
      break;
    case undefined:
      throw new StoreError("KeyNotFound");
    default:
      request satisfies never;
  }
}

/** The keys that operations may put and the ranges that they may delete, including in nested transactions. */
interface Writes {
  readonly puts: Set<string>;
  readonly deletes: DeletedRanges;
}

/**
 * Throws DuplicateKey on overlapping writes. Deletes may overlap each other, and the two branches of a nested
 * transaction may put the same key. As in etcd, a nested delete isn't checked against the puts of an earlier sibling
 * transaction.
 */
function collectWrites(ops: readonly RequestOp[]): Writes {
  const deletes = new DeletedRanges();
  const puts = new Set<string>();
  for (const { request } of ops) {
    if (request?.$case === "requestDeleteRange") deletes.add(request.value.key, request.value.rangeEnd);
  }
  for (const { request } of ops) {
    if (request?.$case !== "requestTxn") continue;
    const then = collectWrites(request.value.success);
    const otherwise = collectWrites(request.value.failure);
    for (const key of then.puts) addPut(key, puts, deletes);
    for (const key of otherwise.puts) {
      if (then.puts.has(key)) puts.delete(key);
      addPut(key, puts, deletes);
    }
    deletes.addAll(then.deletes);
    deletes.addAll(otherwise.deletes);
  }
  for (const { request } of ops) {
    if (request?.$case === "requestPut") addPut(latin1FromBytes(request.value.key), puts, deletes);
  }
  return { puts, deletes };
}

function addPut(key: string, puts: Set<string>, deletes: DeletedRanges): void {
  if (puts.has(key) || deletes.contains(key)) throw new StoreError("DuplicateKey");
  puts.add(key);
}

class DeletedRanges {
  readonly #ranges = new IntervalTree<Interval>();
  readonly #added: Interval[] = [];

  add(key: Uint8Array, rangeEnd: Uint8Array): void {
    const { start, end, single } = keyRange(key, rangeEnd);
    // etcd compares the end "\0" literally here, so an open-ended delete never conflicts with a put.
    if (!single && end === undefined) return;
    // Represent a single key as [key, key + "\0").
    this.#add({ start, end: single ? `${start}\0` : end });
  }

  addAll(other: DeletedRanges): void {
    for (const interval of other.#added) this.#add(interval);
  }

  contains(key: string): boolean {
    return this.#ranges.contains(key);
  }

  #add(interval: Interval): void {
    if (this.#ranges.get(interval) !== undefined) return;
    this.#ranges.add(interval, interval);
    this.#added.push(interval);
  }
}
