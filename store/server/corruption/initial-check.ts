import type { RunSteps } from "../../../base/async/steps.ts";
import { CodedError } from "../../../base/errors.ts";
import type { Logger } from "../../../base/log/logger.ts";
import type { StateMachine } from "../../apply/types.ts";
import { idText } from "../../raft/id-text.ts";
import type { CallMember } from "../peers/call-member.ts";
import { HASH_CALL } from "../peers/peer-calls.ts";
import { fetchPeerHashes } from "./compare-hashes.ts";

/** How long startup waits for a peer to hash its store. An unreachable peer fails much sooner. */
const HASH_TIMEOUT_MS = 60_000;
const NEVER = new AbortController().signal;

/**
 * Compares this member's hash with its peers' before it joins the cluster (etcd corrupt.go InitialCheck). Skips peers
 * that are offline, behind, or at a different compact revision. Throws CodedError ECORRUPT on a mismatch.
 */
export async function checkInitialCorruption(options: {
  readonly memberId: bigint;
  readonly state: Pick<StateMachine, "members" | "hashKv">;
  readonly run: RunSteps;
  readonly callMember: CallMember;
  readonly logger: Logger;
}): Promise<void> {
  const { memberId, state, run, logger } = options;
  const member = idText(memberId);
  const others = state.members.filter(({ id }) => id !== memberId);
  logger.info({ member, others: others.length }, "starting initial corruption check");
  const own = await run(state.hashKv(0));
  const { hashRevision: revision, compactRevision } = own;
  const callOptions = { ...options, method: HASH_CALL, timeoutMs: HASH_TIMEOUT_MS, signal: NEVER };
  const different = (await fetchPeerHashes(others, revision, callOptions)).filter(
    ({ hash }) => hash !== own.hash,
  );
  const corrupt = different.filter((peerHash) => peerHash.compactRevision === compactRevision);
  for (const peerHash of different.filter((one) => !corrupt.includes(one))) {
    const fields = {
      member: idText(peerHash.id),
      revision,
      compactRevision,
      theirs: peerHash.compactRevision,
    };
    logger.warn(fields, "found different compact revision values from remote peer");
  }
  if (corrupt.length > 0) {
    const theirs = corrupt.map((peerHash) => `${nameOf(peerHash)} has ${peerHash.hash}`).join(", ");
    throw new CodedError(
      "ECORRUPT",
      `${member} found data inconsistency with peers: at revision ${revision}, compacted at ${compactRevision}, ` +
        `its hash is ${own.hash}, and ${theirs}`,
    );
  }
  logger.info({ member, revision }, "initial corruption checking passed; no corruption");
}

/** `member 91bc3c398fb3c146 (store2, http://10.0.1.11:2380)`. */
function nameOf({
  member: { id, name, peerUrls },
}: {
  readonly member: StateMachine["members"][number];
}): string {
  return `member ${idText(id)} (${[name, ...peerUrls].filter((text) => text !== "").join(", ")})`;
}
