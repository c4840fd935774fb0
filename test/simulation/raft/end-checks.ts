import { createHash } from "node:crypto";
import { runAtOnce } from "../../../base/async/steps.ts";
import { BUCKETS } from "../../../store/backend/backend.ts";
import { KeyValue } from "../../../store/proto/gen/kv.ts";
import { RangeRequest } from "../../../store/proto/gen/rpc.ts";
import { Violation } from "../../support/simulation/violation.ts";
import { assertRange } from "./checks/response-invariants.ts";
import type { SimMember } from "./cluster/sim-member.ts";
import type { World } from "./world.ts";

const FROM_FIRST_KEY = Buffer.from([0]);

/** True once all members are up, caught up and flushed, all leases have ended, and all watches are current. */
export function isQuiescent(world: World): boolean {
  return whyNotQuiescent(world) === "";
}

/** Lists what keeps the cluster from being quiescent. Empty if nothing does. */
export function whyNotQuiescent(world: World): string {
  const { cluster, invariants, history, leases } = world;
  const reasons: string[] = [];
  const members = cluster.running();
  if (!world.operator.isSettled) reasons.push("members and machines are not the same");
  if (members.length < cluster.ids().length)
    reasons.push(`${members.length} of ${cluster.ids().length} are open`);
  if (!members.some(({ replica }) => replica.status.role === "leader")) reasons.push("nobody leads");
  for (const { replica } of members) {
    const { state, status } = replica;
    const isCaughtUp =
      status.applied >= invariants.committedIndex &&
      status.lastIndex === status.applied &&
      state.flushedIndex === state.appliedIndex &&
      state.revision === history.revision;
    if (!isCaughtUp) reasons.push(describe(world, { replica }));
  }
  if (leases.open > 0) reasons.push(`${leases.open} leases have not ended`);
  for (const watch of world.watchClients) if (!watch.isCurrent) reasons.push(watch.describe());
  return reasons.join("; ");
}

/** Checks that all members have identical state, and that a client request explains every deletion. */
export function assertAgreement(world: World): void {
  const [first, ...others] = world.cluster.running();
  if (first === undefined) return;
  for (const other of others) {
    const [own, their] = [hashOf(first), hashOf(other)];
    if (own === their) continue;
    throw new Violation("equal state", `${nameOf(first)} has ${own}, ${nameOf(other)} has ${their}`);
  }
  assertContent(world, first);
  const { firstAwaited } = world.history;
  if (firstAwaited !== undefined)
    throw new Violation("linearizable", `somebody saw revision ${firstAwaited}, which nobody has applied`);
  world.operations.assertDeletesExplained();
}

/** Checks that the member's key space equals the history at its final revision. */
function assertContent({ history }: World, { replica }: SimMember): void {
  const everything = RangeRequest.fromPartial({ key: FROM_FIRST_KEY, rangeEnd: FROM_FIRST_KEY });
  const { kvs, revision } = runAtOnce(replica.state.range(everything));
  const response = {
    revision,
    kvs: kvs.map((kv) => KeyValue.decode(Buffer.from(kv))),
    what: "the last read",
  };
  assertRange(history, { start: "", end: "\xff\xff" }, response);
}

/** Combines HashKV, which is independent of compaction progress, with digests of the uncompacted buckets. */
function hashOf({ replica, backend }: SimMember): string {
  const { hash, hashRevision, compactRevision } = runAtOnce(replica.state.hashKv(0));
  const digests = BUCKETS.filter((bucket) => bucket !== "key" && bucket !== "meta").map((bucket) => {
    return `${bucket} ${digestOf(backend.file.tree(bucket).entries())}`;
  });
  return `${hash} at ${hashRevision} (compacted ${compactRevision}), ${digests.join(", ")}`;
}

function nameOf({ replica }: SimMember): string {
  return replica.memberId.toString(16);
}

function describe({ invariants, history }: World, { replica }: Pick<SimMember, "replica">): string {
  const { id, role, term, leader, commit, applied, lastIndex } = replica.status;
  const { flushedIndex, revision } = replica.state;
  return (
    `${id.toString(16)} ${role} of ${leader.toString(16)} t${term} last ${lastIndex} commit ${commit} of ${invariants.committedIndex} ` +
    `applied ${applied} flushed ${flushedIndex} revision ${revision} of ${history.revision}`
  );
}

/** Returns a short hash of a bucket's content. */
function digestOf(pairs: Iterable<readonly [string, Uint8Array]>): string {
  const hash = createHash("sha1");
  for (const [key, value] of pairs)
    hash.update(`${key.length} ${key} ${value.length} `, "latin1").update(value);
  return hash.digest("hex").slice(0, 16);
}
