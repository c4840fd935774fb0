import type { Random } from "../../../base/random.ts";
import { fleetTtlSeconds } from "../../lease/fleet-ttl.ts";
import type { Lessor } from "../../lease/types.ts";
import { FLEET_LEASE_KEY } from "../../proto/extensions.ts";
import {
  LeaseGrantRequest,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
} from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { Callers } from "../auth/callers.ts";
import type { CallLeader } from "../peers/call-leader.ts";
import { TIME_TO_LIVE_CALL } from "../peers/peer-calls.ts";
import type { Proposals } from "../rpc/proposals.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import {
  type CallContext,
  decodeRequest,
  eachRequest,
  type Handler,
  type ServiceTable,
  type StreamHandler,
} from "../rpc/service.ts";
import type { LeaseRenewals } from "./lease-renewals.ts";

/** Lease IDs are positive int64 values. */
const LEASE_ID_MASK = 0x7fff_ffff_ffff_ffffn;

export interface LeaseServiceOptions {
  readonly replica: Replica;
  readonly lessor: Lessor;
  readonly proposals: Proposals;
  readonly callers: Callers;
  readonly headers: ResponseHeaders;
  readonly renewals: Pick<LeaseRenewals, "renew">;
  readonly callLeader: CallLeader;
  readonly random: Random;
}

/** The Lease service (etcd rpc.proto). Grant and revoke go through Raft. Only the leader tracks deadlines. */
export function leaseService(options: LeaseServiceOptions): ServiceTable {
  return new Map<string, Handler>([
    [
      "/etcdserverpb.Lease/LeaseGrant",
      { kind: "unary", call: (bytes, context) => grant(options, bytes, context) },
    ],
    [
      "/etcdserverpb.Lease/LeaseRevoke",
      { kind: "unary", call: (bytes, context) => revoke(options, bytes, context) },
    ],
    ["/etcdserverpb.Lease/LeaseKeepAlive", { kind: "stream", call: keepAlive(options) }],
    [
      "/etcdserverpb.Lease/LeaseTimeToLive",
      { kind: "unary", call: (bytes, context) => timeToLive(options, bytes, context) },
    ],
    ["/etcdserverpb.Lease/LeaseLeases", { kind: "unary", call: (_, context) => leases(options, context) }],
  ]);
}

async function grant(options: LeaseServiceOptions, bytes: Uint8Array, context: CallContext): Promise<Buffer> {
  const request = decodeRequest(LeaseGrantRequest, bytes);
  const ID = request.ID === 0n ? freeLeaseId(options) : request.ID;
  const TTL = context.metadata.has(FLEET_LEASE_KEY)
    ? fleetTtlSeconds({ ttlSeconds: request.TTL, leases: options.lessor.size })
    : request.TTL;
  const value = ID === request.ID && TTL === request.TTL ? request : { ID, TTL };
  await options.proposals.checkQuota({ $case: "leaseGrant", value }, context);
  const proposal = value === request ? bytes : LeaseGrantRequest.encode(value).finish();
  return options.proposals.proposeForClient("leaseGrant", proposal, context);
}

/** Chosen before proposing, so that every member applies the same ID. */
function freeLeaseId({ lessor, random }: LeaseServiceOptions): bigint {
  for (;;) {
    const id = random.uint64() & LEASE_ID_MASK;
    if (id !== 0n && lessor.lookup(id) === undefined) return id;
  }
}

async function revoke(
  { proposals }: LeaseServiceOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  decodeRequest(LeaseRevokeRequest, bytes);
  return proposals.proposeForClient("leaseRevoke", bytes, context);
}

/** Responds in request order. An unknown lease gets TTL 0 rather than an error. */
function keepAlive({ renewals, headers, replica, callers }: LeaseServiceOptions): StreamHandler {
  return (requests, respond, context) =>
    eachRequest(requests, async (bytes) => {
      const { ID } = decodeRequest(LeaseKeepAliveRequest, bytes);
      const preparing = callers.prepare(context);
      if (preparing !== undefined) await preparing;
      callers.authorizerOf(context)?.checkLease("write", ID);
      // Read the revision first, so that a client never sees a renewal at a revision after the revocation.
      const { revision } = replica.state;
      const TTL = await renewals.renew(ID, context);
      await respond(
        headers.prepend(revision, LeaseKeepAliveResponse.encode({ header: undefined, ID, TTL }).finish()),
      );
    });
}

/** Gets the remaining TTL from the leader, and the keys locally, because they may not fit in a peer response. */
async function timeToLive(
  { lessor, headers, replica, callLeader, callers }: LeaseServiceOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  const { ID, keys } = decodeRequest(LeaseTimeToLiveRequest, bytes);
  const body = LeaseTimeToLiveRequest.encode({ ID, keys: false }).finish();
  const { TTL } = LeaseTimeToLiveResponse.decode(
    await callLeader({ method: TIME_TO_LIVE_CALL, body }, context),
  );
  await replica.readIndex(context);
  const authorizer = callers.authorizerOf(context);
  authorizer?.checkLogin();
  if (keys) authorizer?.checkLease("read", ID);
  const lease = lessor.lookup(ID);
  const exists = lease !== undefined && TTL !== -1;
  const response = LeaseTimeToLiveResponse.encode({
    header: undefined,
    ID,
    TTL: exists ? TTL : -1,
    grantedTTL: exists ? lease.grantedTtlSeconds : 0,
    keys: exists && keys ? [...lease.keys].map((key) => Buffer.from(key, "latin1")) : [],
  }).finish();
  return headers.prepend(replica.state.revision, response);
}

/** The leader sorts by expiry, as etcd does. Followers don't know the deadlines. */
async function leases(
  { lessor, headers, replica, callers }: LeaseServiceOptions,
  context: CallContext,
): Promise<Buffer> {
  await replica.readIndex(context);
  const statuses = Array.from(lessor.all(), ({ id }) => ({ ID: id }));
  const authorizer = callers.authorizerOf(context);
  authorizer?.checkLogin();
  for (const { ID } of statuses) authorizer?.checkLease("read", ID);
  const body = LeaseLeasesResponse.encode({ header: undefined, leases: statuses }).finish();
  return headers.prepend(replica.state.revision, body);
}
