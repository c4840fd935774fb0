import { untilAborted } from "../../../base/async/abort.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Backend } from "../../backend/backend.ts";
import { findMember } from "../../membership/types.ts";
import { GRPC_CODE, StoreError } from "../../proto/errors.ts";
import {
  type AlarmMember,
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmResponse,
  AlarmType,
  HashKVRequest,
  HashKVResponse,
  HashResponse,
  MoveLeaderRequest,
  StatusResponse,
} from "../../proto/gen/rpc.ts";
import { NONE } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import type { KvHashes } from "../corruption/kv-hashes.ts";
import type { Proposals } from "../rpc/proposals.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import {
  type CallContext,
  CallError,
  decodeRequest,
  type Handler,
  type ServiceTable,
} from "../rpc/service.ts";
import type { TimeSlicer } from "../rpc/time-slicer.ts";
import { ETCD_API_VERSION, ETCD_MINOR_VERSION } from "../version.ts";
import { alarmName } from "./alarm-name.ts";
import { downgrade } from "./downgrade.ts";
import { type SnapshotSource, streamSnapshot } from "./snapshot-stream.ts";

export interface MaintenanceServiceOptions {
  readonly replica: Replica;
  readonly member: { readonly backend: Pick<Backend, "defragment"> };
  readonly proposals: Proposals;
  readonly headers: ResponseHeaders;
  readonly slicer: TimeSlicer;
  readonly hashes: KvHashes;
  readonly logger: Logger;
  readonly snapshots: SnapshotSource;
}

/** The Maintenance service (etcd rpc.proto). Status is local, and works without a leader. */
export function maintenanceService(options: MaintenanceServiceOptions): ServiceTable {
  const { snapshots } = options;
  return new Map<string, Handler>([
    ["/etcdserverpb.Maintenance/Status", { kind: "unary", call: async () => status(options) }],
    [
      "/etcdserverpb.Maintenance/Alarm",
      { kind: "unary", call: (bytes, context) => alarm(options, bytes, context) },
    ],
    [
      "/etcdserverpb.Maintenance/HashKV",
      { kind: "unary", call: (bytes, context) => hashKv(options, bytes, context) },
    ],
    [
      "/etcdserverpb.Maintenance/Defragment",
      { kind: "unary", call: (_, context) => defragment(options, context) },
    ],
    [
      "/etcdserverpb.Maintenance/Snapshot",
      {
        kind: "stream",
        call: async (requests, respond, context) => {
          for await (const _ of requests) await streamSnapshot(snapshots, respond, context);
        },
      },
    ],
    [
      "/etcdserverpb.Maintenance/MoveLeader",
      { kind: "unary", call: (bytes, context) => moveLeader(options, bytes, context) },
    ],
    ["/etcdserverpb.Maintenance/Hash", { kind: "unary", call: (_, context) => hash(options, context) }],
    [
      "/etcdserverpb.Maintenance/Downgrade",
      { kind: "unary", call: (bytes, context) => downgrade(options, bytes, context) },
    ],
  ]);
}

function status({ replica, headers }: MaintenanceServiceOptions): Buffer {
  const { leader, commit, term } = replica.status;
  const { totalBytes, inUseBytes, quotaBytes } = replica.state.size();
  const errors = replica.state.alarms.map(alarmText);
  if (leader === NONE) errors.unshift(new StoreError("NoLeader").message);
  const body = StatusResponse.encode({
    header: undefined,
    version: ETCD_API_VERSION,
    dbSize: totalBytes,
    leader,
    raftIndex: commit,
    raftTerm: term,
    raftAppliedIndex: replica.state.appliedIndex,
    errors,
    dbSizeInUse: inUseBytes,
    isLearner: findMember(replica.state.members, replica.memberId)?.isLearner ?? false,
    storageVersion: ETCD_MINOR_VERSION,
    dbSizeQuota: quotaBytes,
    downgradeInfo: { enabled: false, targetVersion: "" },
  }).finish();
  return headers.prepend(replica.state.revision, body);
}

/** The protobuf text format that etcd puts in Status. A zero member ID is omitted. */
function alarmText({ memberID, alarm: type }: AlarmMember): string {
  return `${memberID === 0n ? "" : `memberID:${memberID} `}alarm:${alarmName(type) ?? type}`;
}

async function alarm(
  { replica, proposals, headers }: MaintenanceServiceOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  const { action, alarm: wanted } = decodeRequest(AlarmRequest, bytes);
  if (action !== AlarmRequest_AlarmAction.GET) {
    const { revision, response } = await proposals.propose("alarm", bytes, context);
    return headers.prepend(revision, response);
  }
  // A follower may not have applied a disarm yet. Unlike etcd, a member without a leader returns its local alarms.
  if (replica.status.leader !== NONE) await replica.readIndex(context);
  const alarms = replica.state.alarms.filter(
    (raised) => wanted === AlarmType.NONE || raised.alarm === wanted,
  );
  const body = AlarmResponse.encode({ header: undefined, alarms: [...alarms] }).finish();
  return headers.prepend(replica.state.revision, body);
}

async function hashKv(
  { replica, headers, hashes }: MaintenanceServiceOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  const { revision } = decodeRequest(HashKVRequest, bytes);
  const storeRevision = replica.state.revision;
  const kvHash = await hashes.at(revision, context);
  return headers.prepend(storeRevision, HashKVResponse.encode({ header: undefined, ...kvHash }).finish());
}

/** Hashes all replicated state, not only the keys. Comparable across members only while there are no writes. */
async function hash(
  { replica, headers, slicer }: MaintenanceServiceOptions,
  context: CallContext,
): Promise<Buffer> {
  const { revision } = replica.state;
  const value = await slicer.run(replica.state.hash(), context);
  return headers.prepend(revision, HashResponse.encode({ header: undefined, hash: value }).finish());
}

/** Defragments this member only. As in etcd, the work continues if the client cancels. */
async function defragment(options: MaintenanceServiceOptions, { signal }: CallContext): Promise<Buffer> {
  await untilAborted(runDefragment(options), { signal });
  return Buffer.alloc(0);
}

async function runDefragment({ replica, member, logger }: MaintenanceServiceOptions): Promise<void> {
  // Compaction responds before it has deleted the old revisions, so wait for it to free their space.
  await replica.compacted({ signal: new AbortController().signal });
  await replica.state.flush();
  const { totalBytes: bytesBefore, inUseBytes } = replica.state.size();
  logger.info({ bytes: bytesBefore, inUseBytes }, "starting defragment");
  try {
    await member.backend.defragment();
  } catch (error) {
    // Also log the failure, because the client may have disconnected.
    logger.warn({ reason: errorMessage(error) }, "failed to defragment");
    throw new CallError(GRPC_CODE.unknown, errorMessage(error));
  }
  logger.info({ bytes: replica.state.size().totalBytes, bytesBefore }, "finished defragment");
}

/** Must be called on the leader. The response has no header (etcd v3rpc/maintenance.go). */
async function moveLeader(
  { replica }: MaintenanceServiceOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  const { targetID } = decodeRequest(MoveLeaderRequest, bytes);
  if (replica.status.leader !== replica.memberId) throw new StoreError("NotLeader");
  const target = findMember(replica.state.members, targetID);
  if (target === undefined || target.isLearner) throw new StoreError("BadLeaderTransferee");
  if (targetID !== replica.memberId) await replica.transferLeader(targetID, context);
  return Buffer.alloc(0);
}
