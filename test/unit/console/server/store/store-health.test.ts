import assert from "node:assert/strict";
import { test } from "node:test";
import {
  evaluateStore,
  type MemberFacts,
  type StoreFacts,
} from "../../../../../console/server/store/store-health.ts";
import type { StatusResult } from "../../../../../store/client/types.ts";

const DAY_MS = 86_400_000;

function member(id: bigint, overrides: Partial<StatusResult> | "silent" = {}): MemberFacts {
  const header = { clusterId: 1n, memberId: id, revision: 9, raftTerm: 2 };
  const sizes = { dbSize: 100, dbSizeInUse: 50, dbSizeQuota: 1_000 };
  const raft = { leader: 1n, raftIndex: 5_000, raftAppliedIndex: 5_000, raftTerm: 2, isLearner: false };
  const rest = { version: "3.6.0", errors: [], storageVersion: "", downgrade: undefined };
  const status = overrides === "silent" ? overrides : { header, ...sizes, ...raft, ...rest, ...overrides };
  return { id, name: `m${id}`, peerUrls: [], clientUrls: [`http://m${id}:2379`], isLearner: false, status };
}

const evaluated = (facts: Partial<StoreFacts>) =>
  evaluateStore({
    members: [member(1n)],
    alarms: [],
    certificates: [],
    endpoints: [],
    hasTls: false,
    nowMs: 0,
    ...facts,
  });
const problems = (facts: Partial<StoreFacts>) => evaluated(facts).troubles.map(({ problem }) => problem);

test("evaluateStore() sorts by urgency: an alarm and an unreachable member, then size and lag", () => {
  const members = [member(1n, { dbSize: 850 }), member(2n, { raftAppliedIndex: 10 }), member(3n, "silent")];
  assert.deepEqual(problems({ members, alarms: [{ memberId: 1n, type: "NOSPACE" }] }), [
    "Alarm NOSPACE on m1: the store has exceeded its quota and rejects writes",
    "Member m3 is unreachable",
    "The database of member m1 is at 85% of its quota",
    "Member m2 is 4990 Raft entries behind the leader",
  ]);
});

test("evaluateStore() reports no leader only if the members do, and trusts the highest term", () => {
  assert.match(problems({ members: [member(2n, { leader: 0n }), member(1n, "silent")] }).join(), /no leader/);
  assert.doesNotMatch(problems({ members: [member(2n), member(1n, "silent")] }).join(), /no leader/);
  const { members } = evaluated({ members: [member(1n), member(2n, { leader: 2n, raftTerm: 3 })] });
  assert.deepEqual(
    members.map(({ role }) => role),
    ["follower", "leader"],
  );
});

test("evaluateStore() accepts an etcd that reports no quota", () => {
  assert.deepEqual(problems({ members: [member(1n, { dbSizeQuota: 0 })] }), []);
});

test("evaluateStore() warns about a certificate in its last month, but not a fresh short-lived one", () => {
  const lasting = (name: string, from: number, to: number) => ({
    name,
    urls: [],
    fromMs: from * DAY_MS,
    toMs: to * DAY_MS,
  });
  const certificates = [lasting("late", -300, 20), lasting("short", -1, 6), lasting("old", -300, -1)];
  assert.deepEqual(problems({ certificates }), [
    "Certificate old has expired",
    "Certificate late expires soon",
  ]);
});
