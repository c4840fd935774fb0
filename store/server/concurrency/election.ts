// The Election service (election.proto).
import { GRPC_CODE } from "../../proto/errors.ts";
import {
  CampaignRequest,
  CampaignResponse,
  type LeaderKey,
  LeaderRequest,
  LeaderResponse,
  ProclaimRequest,
  ProclaimResponse,
  ResignRequest,
  ResignResponse,
} from "../../proto/gen/election.ts";
import { Event_EventType, type KeyValue } from "../../proto/gen/kv.ts";
import { ResponseHeader, WatchCreateRequest_FilterType } from "../../proto/gen/rpc.ts";
import { LocalCalls } from "../rpc/local-calls.ts";
import { type CallContext, CallError, decodeRequest } from "../rpc/service.ts";
import {
  acquire,
  assertNotRefused,
  type ConcurrencyOptions,
  firstOf,
  keysOf,
  leaseOrNew,
  leave,
  type Method,
  setValue,
  type Waiter,
} from "./queue.ts";

/** etcd's error messages, which clients match on. */
const NOT_LEADER = "election: not leader";
const NO_LEADER = "election: no leader";
const NO_LEADER_KEY = '"leader" field must be provided';

/** A leader's key, and the header of the response that carried it. */
interface ObservedLeader {
  readonly header: ResponseHeader;
  readonly kv: KeyValue;
}

export const campaign: Method = async (bytes, context, options) => {
  const request = decodeRequest(CampaignRequest, bytes);
  const acquired = await acquire(request, context, options);
  // Unlike etcd, fail if the lease expired during the wait. Succeeding would allow two leaders.
  if (acquired.header === undefined) throw new CallError(GRPC_CODE.unknown, NOT_LEADER);
  const { header, key, createRevision: rev, lease } = acquired.waiter;
  return CampaignResponse.encode({ header, leader: { name: request.name, key, rev, lease } }).finish();
};

export const proclaim: Method = async (bytes, context, { table }) => {
  const request = decodeRequest(ProclaimRequest, bytes);
  const waiter = waiterOf(request.leader);
  const calls = new LocalCalls(table(), context);
  const lease = await leaseOrNew(calls, waiter.lease);
  const { header, succeeded } = await setValue(calls, { ...waiter, lease }, request.value);
  if (!succeeded) throw new CallError(GRPC_CODE.unknown, NOT_LEADER);
  return ProclaimResponse.encode({ header }).finish();
};

export const resign: Method = async (bytes, context, { table }) => {
  const waiter = waiterOf(decodeRequest(ResignRequest, bytes).leader);
  const { header } = await leave(new LocalCalls(table(), context), waiter);
  return ResignResponse.encode({ header }).finish();
};

export const leader: Method = async (bytes, context, { table }) => {
  const { name } = decodeRequest(LeaderRequest, bytes);
  const { header, kvs } = await new LocalCalls(table(), context).range(firstOf(name));
  if (kvs[0] === undefined) throw new CallError(GRPC_CODE.unknown, NO_LEADER);
  return LeaderResponse.encode({ header, kv: kvs[0] }).finish();
};

export interface Observer {
  readonly requests: AsyncIterable<Uint8Array>;
  readonly respond: (message: Uint8Array) => Promise<void>;
  readonly context: CallContext;
}

/** Streams the current leader, its proclamations, and each later leader. After a request, it ends only by throwing. */
export async function observe(
  { requests, respond, context }: Observer,
  { table }: ConcurrencyOptions,
): Promise<void> {
  const calls = new LocalCalls(table(), context);
  for await (const bytes of requests) {
    const { name } = decodeRequest(LeaderRequest, bytes);
    for (;;) {
      const first = await nextLeader(calls, name);
      if (first === undefined) continue;
      for await (const seen of valuesOf(calls, first)) await respond(LeaderResponse.encode(seen).finish());
    }
  }
}

/** The current leader, or the next candidate if there is none. Undefined if the watch was compacted. */
async function nextLeader(calls: LocalCalls, name: Buffer): Promise<ObservedLeader | undefined> {
  const { header = ResponseHeader.create(), kvs } = await calls.range(firstOf(name));
  if (kvs[0] !== undefined) return { header, kv: kvs[0] };
  const filters = [WatchCreateRequest_FilterType.NODELETE];
  for await (const response of calls.watch({
    ...keysOf(name),
    startRevision: header.revision + 1,
    filters,
  })) {
    assertNotRefused(response);
    const kv = response.events[0]?.kv;
    if (kv !== undefined) return { header: { ...(response.header ?? header), revision: kv.modRevision }, kv };
  }
  return undefined;
}

/** Ends when the leader's key is deleted or the watch is compacted. */
async function* valuesOf(calls: LocalCalls, first: ObservedLeader): AsyncGenerator<ObservedLeader, void> {
  yield first;
  for await (const response of calls.watch({ key: first.kv.key, startRevision: first.header.revision + 1 })) {
    assertNotRefused(response);
    const { header = first.header, events } = response;
    for (const { type, kv } of events) {
      if (type === Event_EventType.DELETE || kv === undefined) return;
      yield { header, kv };
    }
  }
}

function waiterOf(leaderKey: LeaderKey | undefined): Waiter {
  if (leaderKey === undefined) throw new CallError(GRPC_CODE.unknown, NO_LEADER_KEY);
  return { key: leaderKey.key, createRevision: leaderKey.rev, lease: leaderKey.lease };
}
