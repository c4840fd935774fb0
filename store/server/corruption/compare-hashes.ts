import { CodedError, errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { Member } from "../../membership/types.ts";
import {
  AlarmRequest,
  AlarmRequest_AlarmAction,
  AlarmType,
  HashKVRequest,
  HashKVResponse,
} from "../../proto/gen/rpc.ts";
import { idText } from "../../raft/id-text.ts";
import { majority } from "../../raft/quorum.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallMember } from "../peers/call-member.ts";
import type { Proposals } from "../rpc/proposals.ts";

/** The alarm's member ID when no majority agrees on a hash (etcd corrupt.go). */
const WHOLE_CLUSTER = 0n;

/** A member's KV hash at one revision. */
export interface MemberHash {
  readonly id: bigint;
  readonly hash: number;
  readonly compactRevision: number;
}

export interface RaiseOptions {
  readonly replica: { readonly state: Pick<Replica["state"], "members" | "alarms"> };
  readonly proposals: Pick<Proposals, "propose">;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/** Raises a CORRUPT alarm for each member that differs from the majority. Returns whether any did. */
export async function raiseAlarmOnMismatch(
  compared: readonly MemberHash[],
  at: { readonly revision: number; readonly compactRevision: number },
  options: RaiseOptions,
): Promise<boolean> {
  const corrupt = corruptMembers(compared, options.replica.state.members.length);
  if (corrupt.length === 0) return false;
  const hashes = Object.fromEntries(compared.map((peerHash) => [idText(peerHash.id), peerHash.hash]));
  options.logger.error({ ...at, hashes, corrupt: corrupt.map(idText) }, "members hold different data");
  for (const id of corrupt) await raiseCorrupt(id, options);
  return true;
}

/** The members whose hash differs from the quorum's, or {@link WHOLE_CLUSTER} if no quorum agrees. */
export function corruptMembers(compared: readonly MemberHash[], members: number): readonly bigint[] {
  const groups = [...Map.groupBy(compared, ({ hash }) => hash).values()];
  if (groups.length <= 1) return [];
  const quorum = groups.find((group) => group.length >= majority(members));
  if (quorum === undefined) return [WHOLE_CLUSTER];
  return groups.filter((group) => group !== quorum).flatMap((group) => group.map(({ id }) => id));
}

/** Does nothing if already raised. While the alarm is active, all members reject reads and writes. */
async function raiseCorrupt(
  memberID: bigint,
  { replica: { state }, proposals, signal }: RaiseOptions,
): Promise<void> {
  const alarm = AlarmType.CORRUPT;
  if (state.alarms.some((raised) => raised.memberID === memberID && raised.alarm === alarm)) return;
  const request = { action: AlarmRequest_AlarmAction.ACTIVATE, memberID, alarm };
  await proposals.propose("alarm", AlarmRequest.encode(request).finish(), { signal });
}

/**
 * Fetches the members' hashes at a revision in parallel. Members that fail are logged and omitted. `method` is
 * HASH_CALL or COMPACTION_HASH_CALL.
 */
export async function fetchPeerHashes(
  members: readonly Member[],
  revision: number,
  options: {
    readonly method: string;
    readonly callMember: CallMember;
    readonly logger: Logger;
    readonly timeoutMs: number;
    readonly signal: AbortSignal;
  },
): Promise<readonly (MemberHash & { readonly member: Member })[]> {
  const { method, callMember, logger, signal } = options;
  const body = HashKVRequest.encode({ revision }).finish();
  const fetchHash = async (member: Member) => {
    try {
      const response = await callMember(member, { method, body }, options);
      const { hash, compactRevision } = HashKVResponse.decode(response);
      return { id: member.id, hash, compactRevision, member };
    } catch (error) {
      signal.throwIfAborted();
      const code = error instanceof CodedError ? error.code : undefined;
      logger.warn(
        { member: idText(member.id), revision, code, reason: errorMessage(error) },
        "cannot compare the hash of a member",
      );
      return undefined;
    }
  };
  return (await Promise.all(members.map(fetchHash))).filter((peerHash) => peerHash !== undefined);
}
