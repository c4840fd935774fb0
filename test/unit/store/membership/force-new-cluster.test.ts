import assert from "node:assert/strict";
import { test } from "node:test";
import { forceNewClusterChanges } from "../../../../store/membership/force-new-cluster.ts";
import { fromConfChange, toConfChange } from "../../../../store/membership/member-codec.ts";
import { type MemberChange, unstartedMember } from "../../../../store/membership/types.ts";
import { decodeConfChange, encodeConfChange } from "../../../../store/raft/conf-change.ts";
import type { Entry } from "../../../../store/raft/types.ts";

const [a, b, c, d] = [1n, 2n, 3n, 4n].map((id) => unstartedMember(id, [`http://m${id}:2380`])) as [
  ReturnType<typeof unstartedMember>,
  ReturnType<typeof unstartedMember>,
  ReturnType<typeof unstartedMember>,
  ReturnType<typeof unstartedMember>,
];

function entriesOf(...changes: readonly MemberChange[]): Entry[] {
  const data = changes.map((change) => encodeConfChange(toConfChange(change, 9n)));
  return data.map((bytes, i) => ({ kind: "confChange", term: 3, index: 10 + i, data: bytes }));
}

function texts(changes: readonly Uint8Array[]): string[] {
  return changes.map((data) => {
    const change = fromConfChange(decodeConfChange(data))?.change;
    return change?.kind === "remove" || change?.kind === "promote" ? `${change.kind} ${change.id}` : "other";
  });
}

test("forceNewClusterChanges() removes every other member", () => {
  assert.deepEqual(texts(forceNewClusterChanges(2n, { members: [a, b, c], unapplied: [] })), [
    "remove 1",
    "remove 3",
  ]);
});

test("forceNewClusterChanges() accounts for unapplied membership changes, and skips other entries", () => {
  const entries = entriesOf(
    { kind: "remove", id: 1n },
    { kind: "add", member: { ...d, isLearner: true }, learnersMax: 1 },
    { kind: "update", id: 3n, peerUrls: ["http://elsewhere:2380"] },
  );
  const put: Entry = { kind: "normal", term: 3, index: 13, data: Buffer.from("put") };
  const changes = forceNewClusterChanges(2n, { members: [a, b, c], unapplied: [...entries, put] });
  assert.deepEqual(texts(changes), ["remove 3", "remove 4"]);
});

test("forceNewClusterChanges() promotes a learner before removing the voters", () => {
  const members = [a, b, { ...c, isLearner: true }];
  assert.deepEqual(texts(forceNewClusterChanges(3n, { members, unapplied: [] })), [
    "promote 3",
    "remove 1",
    "remove 2",
  ]);
  const promoted = entriesOf({ kind: "promote", id: 3n });
  assert.deepEqual(texts(forceNewClusterChanges(3n, { members, unapplied: promoted })), [
    "remove 1",
    "remove 2",
  ]);
});

test("forceNewClusterChanges() returns nothing for a sole member", () => {
  assert.deepEqual(forceNewClusterChanges(1n, { members: [a], unapplied: [] }), []);
  const left = entriesOf({ kind: "remove", id: 2n });
  assert.deepEqual(forceNewClusterChanges(1n, { members: [a, b], unapplied: left }), []);
});

test("forceNewClusterChanges() refuses a member that was removed", () => {
  assert.throws(
    () => forceNewClusterChanges(1n, { members: [a, b], unapplied: entriesOf({ kind: "remove", id: 1n }) }),
    {
      code: "EBOOTSTRAP",
      message:
        "Cannot force a new cluster: member 1 is not in the data directory's member list, expected one of 2",
    },
  );
});
