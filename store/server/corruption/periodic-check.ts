import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { idText } from "../../raft/id-text.ts";
import type { Replica } from "../../replica/replica.ts";
import type { CallMember } from "../peers/call-member.ts";
import { confirmedTerm } from "../peers/confirmed-term.ts";
import { HASH_CALL } from "../peers/peer-calls.ts";
import type { Proposals } from "../rpc/proposals.ts";
import { fetchPeerHashes, type MemberHash, raiseAlarmOnMismatch } from "./compare-hashes.ts";
import type { KvHashes } from "./kv-hashes.ts";

/** Generous, because hashing the whole store takes seconds and shares the event loop with other work. */
const HASH_TIMEOUT_MS = 600_000;

export interface CorruptionCheckOptions {
  readonly replica: Pick<Replica, "memberId" | "status" | "readIndex"> & {
    readonly state: Pick<Replica["state"], "members" | "alarms" | "revision">;
  };
  /** The local member's hashes. */
  readonly hashes: Pick<KvHashes, "compute" | "compactions">;
  readonly callMember: CallMember;
  readonly proposals: Pick<Proposals, "propose">;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Runs `check` periodically while this member leads a multi-member cluster. A period of 0 disables it. */
export async function runOnLeader(
  options: CorruptionCheckOptions & { readonly periodMs: number; readonly signal: AbortSignal },
  check: (options: CorruptionCheckOptions & { readonly signal: AbortSignal }) => Promise<void>,
): Promise<void> {
  const { replica, clock, logger, periodMs, signal } = options;
  while (periodMs > 0 && !signal.aborted) {
    await sleepUnlessAborted(clock, periodMs, { signal });
    if (signal.aborted) return;
    if (replica.status.role !== "leader" || replica.state.members.length === 1) continue;
    try {
      await confirmedTerm(replica, { signal });
      await check(options);
    } catch (error) {
      if (signal.aborted) return;
      logger.warn({ reason: errorMessage(error) }, "failed to check for corruption, will retry");
    }
  }
}

/**
 * Compares the members' current hashes and raises CORRUPT on a mismatch (etcd corrupt.go PeriodicCheck). Call on the
 * leader only.
 */
export async function checkCorruption(
  options: CorruptionCheckOptions & { readonly signal: AbortSignal },
): Promise<void> {
  const { replica, logger } = options;
  const { state, memberId } = replica;
  const { revision } = state;
  const { hash, compactRevision } = await options.hashes.compute(revision, options);
  const own: MemberHash = { id: memberId, hash, compactRevision };
  const others = state.members.filter(({ id }) => id !== memberId);
  const callOptions = { ...options, method: HASH_CALL, timeoutMs: HASH_TIMEOUT_MS };
  const responses = await fetchPeerHashes(others, revision, callOptions);
  // A member at a different compact revision is compared next time.
  const compared = [own, ...responses].filter((peerHash) => peerHash.compactRevision === compactRevision);
  if (await raiseAlarmOnMismatch(compared, { revision, compactRevision }, options)) return;
  const fields = { revision, compactRevision, members: compared.map(({ id }) => idText(id)) };
  if (compared.length === state.members.length) logger.info(fields, "members hold the same data");
  else logger.info(fields, "members that could be compared hold the same data");
}
