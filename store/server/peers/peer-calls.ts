import { CodedError } from "../../../base/errors.ts";
import { fromMessage, toMessage } from "../../membership/member-codec.ts";
import type { FetchMembers } from "../../membership/remote-cluster.ts";
import { type CallHandler, callPeer } from "../../peer/peer-call.ts";
import { StoreError } from "../../proto/errors.ts";
import {
  HashKVRequest,
  HashKVResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  MemberListResponse,
  MemberPromoteRequest,
} from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { MemberChanges } from "../cluster/member-changes.ts";
import type { KvHashes } from "../corruption/kv-hashes.ts";
import { decodeLeaseSeconds, encodeLeaseSeconds, type LeaderLeases } from "../lease/leader-leases.ts";
import { decodeRequest } from "../rpc/service.ts";

/**
 * RPCs between members that bypass Raft, like `/members`, `/members/promote/`, `/leases`, `/leases/internal` and
 * `/members/hashkv` on etcd's peer port.
 */
const MEMBERS_CALL = "members";
export const PROMOTE_CALL = "promote";
export const RENEW_CALL = "lease-renew";
export const TIME_TO_LIVE_CALL = "lease-time-to-live";
export const HASH_CALL = "hash-kv";
/** The stored hash of the compaction at a revision. etcd has no separate call for this. */
export const COMPACTION_HASH_CALL = "compaction-hash";

export interface PeerServices {
  readonly replica: Pick<Replica, "clusterId" | "memberId" | "status" | "readIndex"> & {
    readonly state: Pick<Replica["state"], "members" | "revision">;
  };
  readonly changes: Pick<MemberChanges, "promote">;
  readonly leases: Pick<LeaderLeases, "renew" | "remainingSeconds">;
  readonly hashes: Pick<KvHashes, "compute" | "ofCompaction">;
}

/** Handles calls from other members. The transport starts before the services, so `serve()` binds them later. */
export class PeerCalls {
  #served: PeerServices | undefined;

  serve(served: PeerServices): void {
    this.#served = served;
  }

  readonly handle: CallHandler = async ({ method, body }, options) => {
    if (this.#served === undefined) throw new StoreError("Stopped");
    const { replica, changes, leases, hashes } = this.#served;
    switch (method) {
      case MEMBERS_CALL: {
        const { clusterId, memberId, status } = replica;
        const header = { clusterId, memberId, revision: 0, raftTerm: status.term };
        return MemberListResponse.encode({ header, members: replica.state.members.map(toMessage) }).finish();
      }
      case PROMOTE_CALL:
        return changes.promote(decodeRequest(MemberPromoteRequest, body).ID, options);
      case RENEW_CALL:
        return encodeLeaseSeconds(await leases.renew([...decodeLeaseSeconds(body).keys()], options));
      case TIME_TO_LIVE_CALL: {
        const { ID } = decodeRequest(LeaseTimeToLiveRequest, body);
        const TTL = await leases.remainingSeconds(ID, options);
        return LeaseTimeToLiveResponse.encode(LeaseTimeToLiveResponse.fromPartial({ ID, TTL })).finish();
      }
      case HASH_CALL: {
        const { revision } = decodeRequest(HashKVRequest, body);
        // Let a slightly lagging member catch up to the revision.
        if (revision > replica.state.revision) await replica.readIndex(options);
        const hash = await hashes.compute(revision, options);
        return HashKVResponse.encode({ header: undefined, ...hash }).finish();
      }
      case COMPACTION_HASH_CALL: {
        const { revision } = decodeRequest(HashKVRequest, body);
        const hash = hashes.ofCompaction(revision);
        if (hash !== undefined) return HashKVResponse.encode({ header: undefined, ...hash }).finish();
        throw new CodedError("EPEERCALL", `No compaction hash is available for revision ${revision}`);
      }
      default:
        throw new CodedError(
          "EPEERCALL",
          `Cannot handle peer call "${method}": this version does not know it`,
        );
    }
  };
}

export const fetchMembers: FetchMembers = async (peerUrl, options) => {
  const handle = await callPeer(peerUrl, { method: MEMBERS_CALL, body: Buffer.alloc(0) }, options);
  const { header, members } = MemberListResponse.decode(handle);
  return { clusterId: header?.clusterId ?? 0n, members: members.map(fromMessage) };
};
