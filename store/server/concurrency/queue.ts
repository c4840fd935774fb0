// The waiter queue behind Lock and Election, compatible with etcd's clientv3/concurrency and with logctl. Each waiter
// puts `<name>/<lease ID in hex>` under its lease. The key with the lowest create revision is the owner.
import { errorMessage } from "../../../base/errors.ts";
import { invariant } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import type { KeyValue } from "../../proto/gen/kv.ts";
import {
  Compare_CompareTarget,
  RangeRequest_SortOrder,
  RangeRequest_SortTarget,
  type ResponseHeader,
  type ResponseOp,
  type TxnResponse,
  WatchCreateRequest_FilterType,
  type WatchResponse,
} from "../../proto/gen/rpc.ts";
import type { Callers } from "../auth/callers.ts";
import { LocalCalls } from "../rpc/local-calls.ts";
import { type CallContext, CallError, type ServiceTable } from "../rpc/service.ts";

/** TTL of the lease granted to a caller that supplies none (etcd concurrency.Session). */
const DEFAULT_TTL_SECONDS = 60;

export interface ConcurrencyOptions {
  /** The member's full service table, including interceptors. A getter, because these services are part of it. */
  readonly table: () => ServiceTable;
  readonly callers: Pick<Callers, "prepare" | "callerOf">;
  readonly logger: Logger;
  /** Aborted when the member shuts down. */
  readonly signal: AbortSignal;
}

/** A unary method on marshalled messages. */
export type Method = (
  bytes: Uint8Array,
  context: CallContext,
  options: ConcurrencyOptions,
) => Promise<Buffer>;

/** A waiter's key. The create revision distinguishes it from a later key with the same name. */
export interface Waiter {
  readonly key: Buffer;
  readonly createRevision: number;
  readonly lease: bigint;
}

interface JoinedWaiter extends Waiter {
  readonly header: ResponseHeader | undefined;
}

export interface Acquired {
  readonly waiter: JoinedWaiter;
  /** Header of the response that confirmed ownership. Undefined if the key was deleted during the wait. */
  readonly header: ResponseHeader | undefined;
}

export interface Candidate {
  readonly name: Buffer;
  readonly lease: bigint;
  /** If omitted, an existing key keeps its value. */
  readonly value?: Buffer;
}

/** Enqueues the caller and waits for all earlier waiters. On cancellation or failure, deletes the caller's key. */
export async function acquire(
  candidate: Candidate,
  context: CallContext,
  options: ConcurrencyOptions,
): Promise<Acquired> {
  const { callers, table, signal } = options;
  const calls = new LocalCalls(table(), context);
  await callers.prepare(context);
  const username = callers.callerOf(context)?.username;
  const lease = await leaseOrNew(calls, candidate.lease);
  context.signal.throwIfAborted();
  // A cancelled proposal may still be applied, so wait for the outcome even if the caller cancels.
  const { waiter, earlier, isFirst } = await join(calls.withSignal(signal), { ...candidate, lease });
  try {
    const { value } = candidate;
    if (value !== undefined && earlier?.value.equals(value) === false) await setValue(calls, waiter, value);
    const header = isFirst ? waiter.header : await waitForEarlier(calls, candidate.name, waiter);
    context.signal.throwIfAborted();
    return { waiter, header };
  } catch (error) {
    // An earlier call acquired with this key, and its caller still relies on it.
    if (earlier !== undefined && isFirst) throw error;
    // The token may have expired during the wait, so delete the key as its user, without the token.
    const user = { metadata: new Map(), commonName: username, peer: context.peer, signal };
    await leave(new LocalCalls(table(), user), waiter).catch((failure: unknown) =>
      options.logger.warn(
        { key: waiter.key.toString(), error: errorMessage(failure) },
        "cannot delete the key of a canceled lock or election request; it may remain until its lease expires",
      ),
    );
    throw error;
  }
}

export async function leaseOrNew(calls: LocalCalls, lease: bigint): Promise<bigint> {
  return lease === 0n ? (await calls.leaseGrant({ TTL: DEFAULT_TTL_SECONDS })).ID : lease;
}

/** The transaction fails if the key was deleted or recreated. */
export function setValue(calls: LocalCalls, waiter: Waiter, value: Buffer): Promise<TxnResponse> {
  const { key, lease } = waiter;
  return calls.txn({
    compare: [isCreatedAt(waiter)],
    success: [{ request: { $case: "requestPut", value: { key, value, lease } } }],
  });
}

export function leave(calls: LocalCalls, waiter: Waiter): Promise<TxnResponse> {
  return calls.txn({
    compare: [isCreatedAt(waiter)],
    success: [{ request: { $case: "requestDeleteRange", value: { key: waiter.key } } }],
  });
}

export function keysOf(name: Buffer): { readonly key: Buffer; readonly rangeEnd: Buffer } {
  return { key: Buffer.concat([name, Buffer.from("/")]), rangeEnd: Buffer.concat([name, Buffer.from("0")]) };
}

/** The range request for the owner's key. */
export function firstOf(name: Buffer) {
  const order = { sortTarget: RangeRequest_SortTarget.CREATE, sortOrder: RangeRequest_SortOrder.ASCEND };
  return { ...keysOf(name), ...order, limit: 1 };
}

/** Throws if the watch was denied. A compacted watch just ends, and the caller reads again. */
export function assertNotRefused({ cancelReason }: WatchResponse): void {
  if (cancelReason !== "") throw new CallError(GRPC_CODE.unknown, cancelReason);
}

/** `earlier` is the existing key, if a previous call with the same lease created it. */
async function join(
  calls: LocalCalls,
  { name, lease, value = Buffer.alloc(0) }: Candidate,
): Promise<{
  readonly waiter: JoinedWaiter;
  readonly earlier: KeyValue | undefined;
  readonly isFirst: boolean;
}> {
  const key = Buffer.concat([name, Buffer.from(`/${lease.toString(16)}`)]);
  const readFirst = { request: { $case: "requestRange", value: firstOf(name) } } as const;
  const { header, responses } = await calls.txn({
    compare: [isCreatedAt({ key, createRevision: 0 })],
    success: [{ request: { $case: "requestPut", value: { key, value, lease } } }, readFirst],
    failure: [{ request: { $case: "requestRange", value: { key } } }, readFirst],
  });
  invariant(header !== undefined, "a response has a header");
  const [earlier, first] = responses.map(foundBy);
  const createRevision = earlier?.createRevision ?? header.revision;
  const isFirst = first?.createRevision === createRevision;
  return { waiter: { key, createRevision, lease, header }, earlier, isFirst };
}

/** Checks in one transaction that the key still exists and that no earlier waiter remains. */
async function waitForEarlier(calls: LocalCalls, name: Buffer, waiter: Waiter): Promise<Acquired["header"]> {
  const before = {
    ...firstOf(name),
    sortOrder: RangeRequest_SortOrder.DESCEND,
    maxCreateRevision: waiter.createRevision - 1,
    keysOnly: true,
  };
  for (;;) {
    const { header, succeeded, responses } = await calls.txn({
      compare: [isCreatedAt(waiter)],
      success: [{ request: { $case: "requestRange", value: before } }],
    });
    if (!succeeded) return undefined;
    invariant(header !== undefined, "a response has a header");
    const [last] = responses.map(foundBy);
    if (last === undefined) return header;
    // Watch only the predecessor and our own key, to avoid a thundering herd.
    await untilOneIsDeleted(calls, [last.key, waiter.key], header.revision + 1);
  }
}

async function untilOneIsDeleted(
  calls: LocalCalls,
  keys: readonly Buffer[],
  startRevision: number,
): Promise<void> {
  const done = new AbortController();
  const watching = calls.withSignal(AbortSignal.any([calls.caller.signal, done.signal]));
  const filters = [WatchCreateRequest_FilterType.NOPUT];
  const untilDeleted = async (key: Buffer) => {
    for await (const response of watching.watch({ key, startRevision, filters })) {
      assertNotRefused(response);
      if (response.events.length > 0) return;
    }
  };
  await Promise.race(keys.map(untilDeleted)).finally(() => done.abort());
}

function isCreatedAt({ key, createRevision }: Omit<Waiter, "lease">) {
  const targetUnion = { $case: "createRevision", value: createRevision } as const;
  return { key, target: Compare_CompareTarget.CREATE, targetUnion };
}

function foundBy({ response }: ResponseOp): KeyValue | undefined {
  return response?.$case === "responseRange" ? response.value.kvs[0] : undefined;
}
