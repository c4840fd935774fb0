import { CodedError } from "../../base/errors.ts";
import { invariant } from "../../base/invariant.ts";
import { applyAuthRequest } from "../auth/auth-changes.ts";
import type { AuthStore } from "../auth/auth-store.ts";
import { Authorizer } from "../auth/authorizer.ts";
import { ANONYMOUS, type Caller } from "../auth/types.ts";
import type { ReplicatedLessor } from "../lease/lessor.ts";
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
import type { Entry } from "../raft/types.ts";
import { type MvccWatchHub, NO_STEPS } from "../watch/mvcc-watch-hub.ts";
import type { AlarmStore } from "./alarm-store.ts";
import { checkPermissions } from "./check-permissions.ts";
import { decodeEntry } from "./plain-put.ts";
import { requestCostBytes } from "./quota.ts";
import { encodeDeleteRangeResponse, encodePutResponse } from "./response-encoding.ts";
import { checkPlan, checkPutAgainstState, planTxn, runDeleteRange, runPlan, runPut } from "./transaction.ts";
import type { Applied, PlainPut, RaftRequest } from "./types.ts";

/** Marks an entry that no request waits for. */
export const NO_REQUEST_ID = 0n;

/** Applies the request in an entry. Returns the outcome, or a generator for it. Throws CodedError EUNKNOWNENTRY. */
export function applyData(entry: Entry, deps: ApplyDeps): Applied | Generator<undefined, Applied> {
  if (entry.data.length === 0) return done(NO_REQUEST_ID, deps);
  const { header, request } = decodeEntry(entry.data);
  if (request === undefined) {
    throw new CodedError(
      "EUNKNOWNENTRY",
      `Cannot apply entry ${entry.index}: unknown request type. A newer version of logstore wrote it; upgrade this member`,
    );
  }
  const requestId = header?.ID ?? NO_REQUEST_ID;
  try {
    const started = applyRequest(request, header ?? ANONYMOUS, deps);
    return started instanceof Uint8Array ? done(requestId, deps, started) : finish(requestId, deps, started);
  } catch (error) {
    return refused(requestId, deps, error);
  }
}

export function done(requestId: bigint, { store }: ApplyDeps, response: Uint8Array = EMPTY_BYTES): Applied {
  return { requestId, outcome: { kind: "done", revision: store.revision, response } };
}

/** Rethrows anything but a StoreError. */
export function refused(requestId: bigint, { store }: ApplyDeps, error: unknown): Applied {
  if (!(error instanceof StoreError)) throw error;
  return { requestId, outcome: { kind: "refused", revision: store.revision, error } };
}

function* finish(
  requestId: bigint,
  deps: ApplyDeps,
  steps: Generator<undefined, Buffer>,
): Generator<undefined, Applied> {
  try {
    return done(requestId, deps, yield* steps);
  } catch (error) {
    return refused(requestId, deps, error);
  }
}

export interface ApplyDeps {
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
function applyRequest(request: RaftRequest | PlainPut, caller: Caller, deps: ApplyDeps): Response {
  checkAlarms(request, deps.alarms);
  if (deps.auth.isEnabled) checkPermissions(request, new Authorizer(caller, deps));
  switch (request.$case) {
    case "plainPut":
      return applyPlainPut(request, deps);
    case "put":
      return applyPut(request.value, deps);
    case "deleteRange":
      return applyDeleteRange(request.value, deps);
    case "txn":
      return applyTxn(request.value, deps);
    default:
      return applyOther(request, deps);
  }
}

type OtherRequest = Exclude<RaftRequest, { $case: "put" | "deleteRange" | "txn" }>;

function* applyOther(request: OtherRequest, deps: ApplyDeps): Generator<undefined, Buffer> {
  switch (request.$case) {
    case "compaction":
      deps.store.compact(request.value.revision);
      return EMPTY_BYTES;
    case "leaseGrant":
      return applyLeaseGrant(request.value, deps);
    case "leaseRevoke":
      return yield* applyLeaseRevoke(request.value.ID, deps);
    case "leaseCheckpoint":
      for (const { ID, remainingTTL } of request.value.checkpoints) deps.lessor.checkpoint(ID, remainingTTL);
      return EMPTY_BYTES;
    case "alarm":
      return applyAlarm(request.value, deps);
    case "clusterMemberAttrSet":
      return applyMemberAttributes(request.value, deps);
    default:
      applyAuthRequest(deps.auth, request);
      return EMPTY_BYTES;
  }
}

const EXEMPT_FROM_ALARMS: ReadonlySet<(RaftRequest | PlainPut)["$case"]> = new Set([
  "alarm",
  "leaseCheckpoint",
  "clusterMemberAttrSet",
]);

/** CORRUPT blocks key and lease requests. NOSPACE blocks those that use space (etcd apply/corrupt.go, capped.go). */
function checkAlarms(request: RaftRequest | PlainPut, alarms: AlarmStore): void {
  if (alarms.list(AlarmType.NONE).length === 0 || EXEMPT_FROM_ALARMS.has(request.$case)) return;
  // An operator has to log in to disarm an alarm.
  if (request.$case.startsWith("auth")) return;
  if (alarms.has(AlarmType.CORRUPT)) throw new StoreError("Corrupt");
  if (alarms.has(AlarmType.NOSPACE) && requestCostBytes(request) > 0) throw new StoreError("NoSpace");
}

function applyPut(request: PutRequest, deps: ApplyDeps): Response {
  checkPutAgainstState(request, deps.store, deps.lessor);
  const txn = deps.store.beginWrite();
  const previous = runPut(request, deps.store, txn);
  const response = previous === undefined ? EMPTY_BYTES : encodePutResponse(previous, undefined);
  return endPut(txn, deps, response);
}

function applyPlainPut({ bytes, keyStart, keyEnd, valueStart }: PlainPut, deps: ApplyDeps): Response {
  const txn = deps.store.beginWrite();
  txn.put(bytes.toString("latin1", keyStart, keyEnd), bytes.subarray(valueStart), 0n);
  return endPut(txn, deps, EMPTY_BYTES);
}

function endPut(txn: WriteTxn, deps: ApplyDeps, response: Buffer): Response {
  const notifying = endWrite(txn, deps);
  return notifying === NO_STEPS ? response : after(notifying, response);
}

function* after(steps: Generator<undefined, void>, response: Buffer): Generator<undefined, Buffer> {
  yield* steps;
  return response;
}

function* applyDeleteRange(request: DeleteRangeRequest, deps: ApplyDeps): Generator<undefined, Buffer> {
  const result = yield* write(deps, (txn) => runDeleteRange(request, deps.store, txn));
  return encodeDeleteRangeResponse(result, undefined);
}

function* applyTxn(request: TxnRequest, deps: ApplyDeps): Generator<undefined, Buffer> {
  const plan = yield* planTxn(request, deps.store, deps.store.revision);
  checkPlan(plan, deps.store, deps.lessor);
  return yield* write(deps, (txn) => runPlan(plan, deps.store, txn, undefined));
}

function applyLeaseGrant({ ID, TTL }: LeaseGrantRequest, { lessor }: ApplyDeps): Buffer {
  const { grantedTtlSeconds } = lessor.grant(ID, TTL);
  return LeaseGrantResponse.encode({ header: undefined, ID, TTL: grantedTtlSeconds, error: "" }).finish();
}

/** Deletes the lease and all its keys in one revision, in key order. */
function* applyLeaseRevoke(id: bigint, deps: ApplyDeps): Generator<undefined, Buffer> {
  const keys = yield* deps.lessor.beginRevoke(id);
  yield* write(deps, (txn) => txn.deleteKeys(keys));
  deps.lessor.endRevoke(id);
  return EMPTY_BYTES;
}

function applyAlarm({ action, memberID, alarm }: AlarmRequest, { alarms }: ApplyDeps): Buffer {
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
  { members }: ApplyDeps,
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
  deps: ApplyDeps,
  body: (txn: WriteTxn) => Generator<undefined, T>,
): Generator<undefined, T> {
  const txn = deps.store.beginWrite();
  try {
    const result = yield* body(txn);
    yield* endWrite(txn, deps);
    return result;
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    invariant(false, `a transaction cannot fail after it has started, but got "${error.message}"`);
  }
}

/** Publishes the transaction's revision and notifies watchers. */
function endWrite(txn: WriteTxn, { store, hub }: ApplyDeps): Generator<undefined, void> {
  return hub.notify(store.endWrite(txn));
}
