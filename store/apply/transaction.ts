import { latin1FromBytes } from "../backend/encoding.ts";
import { keyRange } from "../mvcc/key-range.ts";
import type { KeyMeta, MvccStore } from "../mvcc/mvcc-store.ts";
import { STOP } from "../mvcc/tree-index.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import { StoreError } from "../proto/errors.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import {
  type Compare,
  Compare_CompareResult,
  Compare_CompareTarget,
  type DeleteRangeRequest,
  type PutRequest,
  RangeRequest,
  type RequestOp,
  type TxnRequest,
} from "../proto/gen/rpc.ts";
import {
  encodeDeleteRangeResponse,
  encodePutResponse,
  encodeRangeResponse,
  encodeTxnResponse,
  type OpResponse,
} from "./response-encoding.ts";

/** Checks whether a lease exists. */
export interface LeaseLookup {
  lookup(id: bigint): unknown;
}

/** The branch of a transaction that its comparisons selected. */
export interface TxnPlan {
  readonly succeeded: boolean;
  readonly ops: readonly PlannedOp[];
}

type PlannedOp =
  | { readonly kind: "range"; readonly request: RangeRequest }
  | { readonly kind: "put"; readonly request: PutRequest }
  | { readonly kind: "deleteRange"; readonly request: DeleteRangeRequest }
  | { readonly kind: "txn"; readonly plan: TxnPlan };

/** Evaluates all comparisons, including nested ones, at the revision before the transaction (etcd txn.compareToPath). */
export function* planTxn(
  request: TxnRequest,
  store: MvccStore,
  revision: number,
): Generator<undefined, TxnPlan> {
  let succeeded = true;
  for (const compare of request.compare) {
    succeeded = yield* evaluateCompare(compare, store, revision);
    if (!succeeded) break;
  }
  const ops: PlannedOp[] = [];
  for (const op of succeeded ? request.success : request.failure) {
    const planned = yield* planOp(op, store, revision);
    if (planned !== undefined) ops.push(planned);
  }
  return { succeeded, ops };
}

/** Skips an unknown operation, which validation normally rejects. */
function* planOp(
  { request }: RequestOp,
  store: MvccStore,
  revision: number,
): Generator<undefined, PlannedOp | undefined> {
  switch (request?.$case) {
    case "requestRange":
      return { kind: "range", request: request.value };
    case "requestPut":
      return { kind: "put", request: request.value };
    case "requestDeleteRange":
      return { kind: "deleteRange", request: request.value };
    case "requestTxn":
      return { kind: "txn", plan: yield* planTxn(request.value, store, revision) };
    default:
      return undefined;
  }
}

/**
 * Validates the whole plan before its first write (etcd txn.checkTxn). Throws Compacted, FutureRev, LeaseNotFound or
 * KeyNotFound.
 */
export function checkPlan(plan: TxnPlan, store: MvccStore, leases: LeaseLookup): void {
  for (const op of plan.ops) {
    switch (op.kind) {
      case "range":
        store.assertReadable(op.request.revision);
        break;
      case "put":
        checkPutAgainstState(op.request, store, leases);
        break;
      case "deleteRange":
        break;
      case "txn":
        checkPlan(op.plan, store, leases);
        break;
      default:
        op satisfies never;
    }
  }
}

/** Throws LeaseNotFound, or KeyNotFound if ignore_value or ignore_lease is set for a missing key. */
export function checkPutAgainstState(request: PutRequest, store: MvccStore, leases: LeaseLookup): void {
  if (request.lease !== 0n && leases.lookup(request.lease) === undefined) {
    throw new StoreError("LeaseNotFound");
  }
  if (!request.ignoreValue && !request.ignoreLease) return;
  const key = latin1FromBytes(request.key);
  if (store.recordAt(key, store.revision) === undefined) throw new StoreError("KeyNotFound");
}

/** Runs a validated plan in a write transaction, and returns the marshalled TxnResponse. */
export function* runPlan(
  plan: TxnPlan,
  store: MvccStore,
  txn: WriteTxn,
  headerRevision: number | undefined,
): Generator<undefined, Buffer> {
  const responses: OpResponse[] = [];
  for (const op of plan.ops) {
    if (responses.length > 0) yield;
    responses.push(yield* runOp(op, store, txn));
  }
  return encodeTxnResponse({ succeeded: plan.succeeded, responses }, headerRevision);
}

function* runOp(op: PlannedOp, store: MvccStore, txn: WriteTxn): Generator<undefined, OpResponse> {
  switch (op.kind) {
    case "range": {
      const { revision } = txn;
      const result = yield* store.range(op.request, revision);
      return { kind: "range", response: encodeRangeResponse(result, revision) };
    }
    case "put": {
      const previous = runPut(op.request, store, txn);
      return { kind: "put", response: encodePutResponse(previous, txn.revision) };
    }
    case "deleteRange": {
      const result = yield* runDeleteRange(op.request, store, txn);
      return { kind: "deleteRange", response: encodeDeleteRangeResponse(result, txn.revision) };
    }
    case "txn":
      return { kind: "txn", response: yield* runPlan(op.plan, store, txn, 0) };
    default:
      return op satisfies never;
  }
}

/** Runs a validated read-only plan at a single revision. */
export function* readPlan(
  plan: TxnPlan,
  store: MvccStore,
  revision: number,
  headerRevision: number | undefined,
): Generator<undefined, Buffer> {
  const responses: OpResponse[] = [];
  for (const op of plan.ops) {
    if (op.kind === "range") {
      const result = yield* store.range(op.request, revision);
      responses.push({ kind: "range", response: encodeRangeResponse(result, revision) });
    } else if (op.kind === "txn") {
      responses.push({ kind: "txn", response: yield* readPlan(op.plan, store, revision, 0) });
    }
  }
  return encodeTxnResponse({ succeeded: plan.succeeded, responses }, headerRevision);
}

/** Returns the previous record if prev_kv is set. */
export function runPut(request: PutRequest, store: MvccStore, txn: WriteTxn): Uint8Array | undefined {
  if (!request.prevKv && !request.ignoreValue && !request.ignoreLease) {
    txn.put(request.key, request.value, request.lease);
    return undefined;
  }
  const previous = store.recordAt(latin1FromBytes(request.key), txn.revision);
  const kept = previous === undefined ? undefined : KeyValue.decode(previous);
  txn.put(
    request.key,
    request.ignoreValue ? (kept?.value ?? request.value) : request.value,
    request.ignoreLease ? (kept?.lease ?? request.lease) : request.lease,
  );
  return request.prevKv ? previous : undefined;
}

/** Returns the number of deleted keys, and their records if prev_kv is set. */
export function* runDeleteRange(
  { key, rangeEnd, prevKv }: DeleteRangeRequest,
  store: MvccStore,
  txn: WriteTxn,
): Generator<undefined, { readonly deleted: number; readonly previous: readonly Uint8Array[] }> {
  const previous = prevKv
    ? (yield* store.range(RangeRequest.create({ key, rangeEnd }), txn.revision)).kvs
    : [];
  return { deleted: yield* txn.deleteRange(keyRange(key, rangeEnd)), previous };
}

const TARGET = Compare_CompareTarget;
const RESULT = Compare_CompareResult;

/**
 * Whether a comparison holds for every key of its range at a pinned revision (etcd txn.applyCompare). If the range is
 * empty, the counters and the lease compare as 0, and a value comparison fails.
 */
function* evaluateCompare(
  compare: Compare,
  store: MvccStore,
  revision: number,
): Generator<undefined, boolean> {
  let keys = 0;
  let all = true;
  yield* store.visitKeyMeta(keyRange(compare.key, compare.rangeEnd), revision, (meta) => {
    keys += 1;
    all = matchesResult(compare, difference(compare, meta));
    return all ? undefined : STOP;
  });
  if (keys > 0) return all;
  if (compare.target === TARGET.VALUE) return false;
  return matchesResult(compare, difference(compare, ABSENT));
}

const ABSENT = { createRevision: 0, modRevision: 0, version: 0 };

/** Three-way comparison of the stored field with the expected one. */
function difference(compare: Compare, meta: Omit<KeyMeta, "record"> & Partial<KeyMeta>): number {
  const { targetUnion } = compare;
  switch (compare.target) {
    case TARGET.VERSION:
      return meta.version - (targetUnion?.$case === "version" ? targetUnion.value : 0);
    case TARGET.CREATE:
      return meta.createRevision - (targetUnion?.$case === "createRevision" ? targetUnion.value : 0);
    case TARGET.MOD:
      return meta.modRevision - (targetUnion?.$case === "modRevision" ? targetUnion.value : 0);
    case TARGET.VALUE: {
      const expected = targetUnion?.$case === "value" ? targetUnion.value : Buffer.alloc(0);
      return (meta.record?.().value ?? Buffer.alloc(0)).compare(expected);
    }
    case TARGET.LEASE: {
      const expected = targetUnion?.$case === "lease" ? targetUnion.value : 0n;
      const stored = meta.record?.().lease ?? 0n;
      return stored < expected ? -1 : stored > expected ? 1 : 0;
    }
    default:
      // As in etcd, an unknown target compares as equal.
      return 0;
  }
}

function matchesResult({ result }: Compare, difference: number): boolean {
  switch (result) {
    case RESULT.EQUAL:
      return difference === 0;
    case RESULT.NOT_EQUAL:
      return difference !== 0;
    case RESULT.GREATER:
      return difference > 0;
    case RESULT.LESS:
      return difference < 0;
    default:
      return true;
  }
}
