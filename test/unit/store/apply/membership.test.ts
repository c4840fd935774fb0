import assert from "node:assert/strict";
import { test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { bootstrapEntries } from "../../../../store/membership/bootstrap.ts";
import { toConfChange } from "../../../../store/membership/member-codec.ts";
import { type Member, type MemberChange, unstartedMember } from "../../../../store/membership/types.ts";
import { AlarmRequest_AlarmAction, AlarmType, MemberAddResponse } from "../../../../store/proto/gen/rpc.ts";
import { encodeConfChange } from "../../../../store/raft/conf-change.ts";
import { configurer } from "../membership/configurer.ts";
import { refusal, responseOf, StateFixture } from "./state-fixture.ts";

const first: Member[] = [
  { ...unstartedMember(30n, ["http://c:2380"]), name: "c" },
  { ...unstartedMember(10n, ["http://a:2380"]), name: "a" },
  { ...unstartedMember(20n, ["http://b:2380"]), name: "b" },
];
const newcomer = unstartedMember(40n, ["http://d:2380"], true);

function bootstrapped(): StateFixture {
  const fixture = new StateFixture();
  for (const entry of bootstrapEntries(first)) fixture.applyEntry(entry);
  return fixture;
}

function change(fixture: StateFixture, wanted: MemberChange, requestId = 5n) {
  const index = fixture.log.length + 1;
  const data = encodeConfChange(toConfChange(wanted, requestId));
  const entry = { term: 2, index, kind: "confChange", data } as const;
  fixture.log.push(entry);
  return runAtOnce(fixture.state.apply(entry, fixture.configure));
}

test("bootstrapEntries() returns one entry per initial member, whatever the order of the members", () => {
  const entries = bootstrapEntries(first);
  assert.deepEqual(entries, bootstrapEntries([...first].reverse()));
  assert.deepEqual(
    entries.map(({ term, index, kind }) => [term, index, kind]),
    [
      [1, 1, "confChange"],
      [1, 2, "confChange"],
      [1, 3, "confChange"],
    ],
  );
  const { state } = bootstrapped();
  assert.deepEqual(
    state.members.map(({ name }) => name),
    ["a", "b", "c"],
  );
  assert.deepEqual(state.confState.voters, [10n, 20n, 30n]);
  assert.equal(state.appliedIndex, 3);
  assert.equal(state.revision, 1);
});

test("StateMachine.apply() returns etcd's response for a membership change, and does not advance the revision", () => {
  const fixture = bootstrapped();
  const { requestId, outcome } = change(fixture, { kind: "add", member: newcomer, learnersMax: 1 }, 77n);
  assert.equal(requestId, 77n);
  assert.equal(outcome.revision, 1);
  const { member, members } = MemberAddResponse.decode(responseOf(outcome));
  assert.deepEqual([member?.ID, member?.isLearner, member?.peerURLs], [40n, true, ["http://d:2380"]]);
  assert.deepEqual(
    members.map(({ ID }) => ID),
    [10n, 20n, 30n, 40n],
  );
  assert.deepEqual(fixture.state.confState.learners, [40n]);
  change(fixture, { kind: "promote", id: 40n });
  assert.deepEqual(
    [fixture.state.confState.learners, fixture.state.confState.voters],
    [[], [10n, 20n, 30n, 40n]],
  );
  change(fixture, { kind: "remove", id: 10n });
  assert.deepEqual([...fixture.state.removedMembers], [10n]);
  assert.deepEqual(fixture.state.confState.voters, [20n, 30n, 40n]);
});

test("StateMachine.apply() does not pass a rejected change to the Raft core", () => {
  const fixture = bootstrapped();
  const { configure, calls } = configurer(fixture.state.confState);
  fixture.configure = configure;
  const { requestId, outcome } = change(fixture, { kind: "remove", id: 99n }, 9n);
  assert.deepEqual([requestId, refusal(outcome), calls()], [9n, "MemberNotFound", 0]);
  assert.equal(fixture.state.appliedIndex, 4);
  assert.equal(refusal(change(fixture, { kind: "promote", id: 10n }).outcome), "MemberNotLearner");
  assert.equal(calls(), 0);
});

test("StateMachine.apply() rejects a duplicate change", () => {
  const fixture = bootstrapped();
  const twice: MemberChange = { kind: "add", member: newcomer, learnersMax: 1 };
  assert.equal(refusal(change(fixture, twice).outcome), undefined);
  const { members, confState } = fixture.state;
  assert.equal(refusal(change(fixture, twice).outcome), "MemberExist");
  assert.deepEqual([fixture.state.members, fixture.state.confState], [members, confState]);
});

test("StateMachine.apply() stores the configuration of a joint change that carries no member change", () => {
  const fixture = bootstrapped();
  const joint = { ...fixture.state.confState, votersOutgoing: [10n], autoLeave: true };
  fixture.configure = () => joint;
  fixture.applyEntry({ term: 1, index: 4, kind: "confChange", data: new Uint8Array(0) });
  assert.deepEqual(fixture.state.confState, joint);
  assert.equal(fixture.state.members.length, 3);
});

test("StateMachine keeps members and configuration consistent with the applied index across crashes", async () => {
  const fixture = bootstrapped();
  await fixture.state.flush();
  change(fixture, { kind: "add", member: newcomer, learnersMax: 1 });
  change(fixture, { kind: "update", id: 20n, peerUrls: ["http://b:1"] });
  const { members, confState } = fixture.state;
  fixture.crashAndReplay();
  assert.deepEqual([fixture.state.members, fixture.state.confState], [members, confState]);
  await fixture.state.flush();
  change(fixture, { kind: "remove", id: 40n });
  fixture.crashAndReplay();
  assert.deepEqual(fixture.state.confState.learners, []);
  assert.deepEqual([...fixture.state.removedMembers], [40n]);
});

test("StateMachine.apply() stores a member's published attributes, even under a CORRUPT alarm", () => {
  const fixture = bootstrapped();
  fixture.apply({
    $case: "alarm",
    value: { action: AlarmRequest_AlarmAction.ACTIVATE, memberID: 10n, alarm: AlarmType.CORRUPT },
  });
  const memberAttributes = { name: "renamed", clientUrls: ["http://b:2379"] };
  fixture.apply({ $case: "clusterMemberAttrSet", value: { memberID: 20n, memberAttributes } });
  assert.deepEqual(fixture.state.members[1], {
    ...unstartedMember(20n, ["http://b:2380"]),
    ...memberAttributes,
  });
});

test("StateMachine.migrateSingleMember() adds the member to a legacy backend once, and ignores other backends", () => {
  const legacy = new StateFixture();
  legacy.backend.put("meta", Buffer.from("formatVersion"), Buffer.from([0, 0, 0, 1]));
  const member = { ...unstartedMember(10n, ["http://a:2380"]), name: "a" };
  legacy.state.migrateSingleMember(member);
  assert.deepEqual(legacy.state.members, [member]);
  assert.deepEqual(legacy.state.confState.voters, [10n]);
  legacy.state.migrateSingleMember(unstartedMember(11n, ["http://x:2380"]));
  assert.deepEqual(legacy.state.members, [member]);
  const fresh = new StateFixture();
  fresh.state.migrateSingleMember(member);
  assert.deepEqual(fresh.state.members, []);
});
