import { idText } from "../../raft/id-text.ts";
import { COMPACTION_HASH_CALL } from "../peers/peer-calls.ts";
import { fetchPeerHashes, type MemberHash, raiseAlarmOnMismatch } from "./compare-hashes.ts";
import type { CorruptionCheckOptions } from "./periodic-check.ts";

/** Short, because the peer only looks up a stored hash. */
const CALL_TIMEOUT_MS = 10_000;

/**
 * Compares the hashes that members computed during compaction, which needs no extra scan (etcd corrupt.go
 * CompactHashCheck). A member has no hash for an unfinished or interrupted compaction, so the check falls back to an
 * older one and retries the newer one next time.
 */
export class CompactionHashCheck {
  /** Revision of the latest compaction that was compared across all members. */
  #checkedRevision = 0;

  /** Call on the leader only. */
  async check(options: CorruptionCheckOptions & { readonly signal: AbortSignal }): Promise<void> {
    const { replica, hashes, logger } = options;
    const others = replica.state.members.filter(({ id }) => id !== replica.memberId);
    for (const { hash, compactRevision, hashRevision: revision } of hashes.compactions) {
      if (revision <= this.#checkedRevision) return;
      const own: MemberHash = { id: replica.memberId, hash, compactRevision };
      const callOptions = { ...options, method: COMPACTION_HASH_CALL, timeoutMs: CALL_TIMEOUT_MS };
      const responses = await fetchPeerHashes(others, revision, callOptions);
      const compared = [own, ...responses].filter((peerHash) => peerHash.compactRevision === compactRevision);
      if (await raiseAlarmOnMismatch(compared, { revision, compactRevision }, options)) return;
      const fields = { revision, compactRevision, members: compared.map(({ id }) => idText(id)) };
      if (compared.length === others.length + 1) {
        this.#checkedRevision = revision;
        logger.info(fields, "compaction hashes match on all members");
        return;
      }
      logger.warn(fields, "could not compare the compaction hashes of all members");
    }
  }
}
