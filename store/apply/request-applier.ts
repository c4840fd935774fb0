import { invariant } from "../../base/invariant.ts";
import { applyAuthRequest } from "../auth/auth-changes.ts";
import type { AuthStore } from "../auth/auth-store.ts";
import { Authorizer } from "../auth/permit.ts";
import type { Caller } from "../auth/types.ts";
import type { ReplicatedLessor } from "../lease/replicated-lessor.ts";
import type { MemberTable } from "../membership/member-table.ts";
import type { MvccStore } from "../mvcc/mvcc-store.ts";
import type { WriteTxn } from "../mvcc/write-txn.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { StoreError } from "../proto/errors.ts";
import type { ClusterMemberAttrSetRequest } from "../proto/gen/membership.ts";
import {
  type AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponse,
  AlarmType,
  type DeleteRangeRequest,
  type LeaseGrantRequest,
  LeaseGrantResponse,
  type PutRequest,
  type TxnRequest,
} from "../proto/gen/rpc.ts";
import { type MvccWatchHub, NO_STEPS } from "../watch/mvcc-watch-hub.ts";
import type { AlarmStore } from "./alarm-store.ts";
import { checkPermissions } from "./check-rights.ts";
import { requestCostBytes } from "./quota.ts";
import { encodeDeleteRangeResponse, encodePutResponse } from "./response-encoding.ts";
import { checkPlan, checkPutAgainstState, planTxn, runDeleteRange, runPlan, runPut } from "./transaction.ts";
import type { PlainPut, RaftRequest } from "./types.ts";

/** The components that requests are applied to. */
export interface StateParts {
  readonly store: MvccStore;
  readonly lessor: ReplicatedLessor;
  readonly alarms: AlarmStore;
  readonly auth: AuthStore;
  readonly members: MemberTable;
  readonly hub: MvccWatchHub;
}

/** A marshalled response, or a generator for it. */
type Response = Buffer | Generator<undefined, Buffer>;

/**
 * Applies one request, notifies watchers, and returns the marshalled response without its header (etcd
 * etcdserver/apply). A put allocates no generator if there are no synced watchers. If it throws StoreError, nothing has
 * changed.
 */
export function applyRequest(request: RaftRequest | PlainPut, caller: Caller, parts: StateParts): Response {
  refuseUnderAlarm(request, parts.alarms);
  if (parts.auth.isEnabled) checkPermissions(request, new Authorizer(caller, parts));
  switch (request.$case) {
    case "plainPut":
      return applyPlainPut(request, parts);
    case "put":
      return applyPut(request.value, parts);
    case "deleteRange":
      return applyDeleteRange(request.value, parts);
    case "txn":
      return applyTxn(request.value, parts);
    default:
      return applyRare(request, parts);
  }
}

type RareRequest = Exclude<RaftRequest, { $case: "put" | "deleteRange" | "txn" }>;

function* applyRare(request: RareRequest, parts: StateParts): Generator<undefined, Buffer> {
  switch (request.$case) {
    case "compaction":
      parts.store.compact(request.value.revision);
      return EMPTY_BYTES;
    case "leaseGrant":
      return applyLeaseGrant(request.value, parts);
    case "leaseRevoke":
      return yield* applyLeaseRevoke(request.value.ID, parts);
    case "leaseCheckpoint":
      for (const { ID, remainingTTL } of request.value.checkpoints) parts.lessor.checkpoint(ID, remainingTTL);
      return EMPTY_BYTES;
    case "alarm":
      return applyAlarm(request.value, parts);
    case "clusterMemberAttrSet":
      return applyMemberAttributes(request.value, parts);
    default:
      applyAuthRequest(parts.auth, request);
      return EMPTY_BYTES;
  }
}

const NEVER_REFUSED: ReadonlySet<(RaftRequest | PlainPut)["$case"]> = new Set([
  "alarm",
  "leaseCheckpoint",
  "clusterMemberAttrSet",
]);

/** CORRUPT blocks key and lease requests. NOSPACE blocks those that use space (etcd apply/corrupt.go, capped.go). */
function refuseUnderAlarm(request: RaftRequest | PlainPut, alarms: AlarmStore): void {
  if (alarms.list(AlarmType.NONE).length === 0 || NEVER_REFUSED.has(request.$case)) return;
  // An operator has to log in to disarm an alarm.
  if (request.$case.startsWith("auth")) return;
  if (alarms.has(AlarmType.CORRUPT)) throw new StoreError("Corrupt");
  if (alarms.has(AlarmType.NOSPACE) && requestCostBytes(request) > 0) throw new StoreError("NoSpace");
}

function applyPut(request: PutRequest, parts: StateParts): Response {
  checkPutAgainstState(request, parts.store, parts.lessor);
  const txn = parts.store.beginWrite();
  const previous = runPut(request, parts.store, txn);
  const response = previous === undefined ? EMPTY_BYTES : encodePutResponse(previous, undefined);
  return endPut(txn, parts, response);
}

function applyPlainPut({ bytes, keyStart, keyEnd, valueStart }: PlainPut, parts: StateParts): Response {
  const txn = parts.store.beginWrite();
  txn.put(bytes.toString("latin1", keyStart, keyEnd), bytes.subarray(valueStart), 0n);
  return endPut(txn, parts, EMPTY_BYTES);
}

function endPut(txn: WriteTxn, parts: StateParts, response: Buffer): Response {
  const telling = endWrite(txn, parts);
  return telling === NO_STEPS ? response : after(telling, response);
}

function* after(steps: Generator<undefined, void>, response: Buffer): Generator<undefined, Buffer> {
  yield* steps;
  return response;
}

function* applyDeleteRange(request: DeleteRangeRequest, parts: StateParts): Generator<undefined, Buffer> {
  const answer = yield* write(parts, (txn) => runDeleteRange(request, parts.store, txn));
  return encodeDeleteRangeResponse(answer, undefined);
}

function* applyTxn(request: TxnRequest, parts: StateParts): Generator<undefined, Buffer> {
  const plan = yield* planTxn(request, parts.store, parts.store.revision);
  checkPlan(plan, parts.store, parts.lessor);
  return yield* write(parts, (txn) => runPlan(plan, parts.store, txn, undefined));
}

function applyLeaseGrant({ ID, TTL }: LeaseGrantRequest, { lessor }: StateParts): Buffer {
  const { grantedTtlSeconds } = lessor.grant(ID, TTL);
  return LeaseGrantResponse.encode({ header: undefined, ID, TTL: grantedTtlSeconds, error: "" }).finish();
}

/** Deletes the lease and all its keys in one revision, in key order. */
function* applyLeaseRevoke(id: bigint, parts: StateParts): Generator<undefined, Buffer> {
  const keys = yield* parts.lessor.beginRevoke(id);
  yield* write(parts, (txn) => txn.deleteKeys(keys));
  parts.lessor.endRevoke(id);
  return EMPTY_BYTES;
}

function applyAlarm({ action, memberID, alarm }: AlarmRequest, { alarms }: StateParts): Buffer {
  switch (action) {
    case AlarmRequest_AlarmAction.GET:
      return encodeAlarms(alarms.list(alarm));
    case AlarmRequest_AlarmAction.ACTIVATE:
      return encodeAlarms(alarm === AlarmType.NONE ? [] : [alarms.activate({ memberID, alarm })]);
    case AlarmRequest_AlarmAction.DEACTIVATE: {
      const gone = alarms.deactivate({ memberID, alarm });
      return encodeAlarms(gone === undefined ? [] : [gone]);
    }
    default:
      return EMPTY_BYTES;
  }
}

function applyMemberAttributes(
  { memberID, memberAttributes }: ClusterMemberAttrSetRequest,
  { members }: StateParts,
): Buffer {
  const { name = "", clientUrls = [] } = memberAttributes ?? {};
  members.setAttributes(memberID, { name, clientUrls });
  return EMPTY_BYTES;
}

function encodeAlarms(alarms: ReturnType<AlarmStore["list"]>): Buffer {
  return AlarmResponse.encode({ header: undefined, alarms: [...alarms] }).finish();
}

/**
 * Runs a write transaction. The request must already be validated: there is no rollback, so after a failure the next
 * transaction would reuse the revision.
 */
function* write<T>(
  parts: StateParts,
  body: (txn: WriteTxn) => Generator<undefined, T>,
): Generator<undefined, T> {
  const txn = parts.store.beginWrite();
  try {
    const result = yield* body(txn);
    yield* endWrite(txn, parts);
    return result;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    invariant(false, `a transaction that has begun is not refused, found "${error.message}"`);
  }
}

/** Publishes the transaction's revision and notifies watchers. */
function endWrite(txn: WriteTxn, { store, hub }: StateParts): Generator<undefined, void> {
  return hub.notify(store.endWrite(txn));
}
