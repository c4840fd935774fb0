import assert from "node:assert/strict";
import { test } from "node:test";
import { runAtOnce } from "../../../../base/async/steps.ts";
import { AlarmRequest } from "../../../../store/proto/gen/rpc.ts";
import { hashOf, StateFixture } from "./state-fixture.ts";

/** Puts enough records that hashing them takes several steps. */
function fill(fixture: StateFixture, puts = 1_500): void {
  for (let i = 0; i < puts; i += 1) fixture.put(`k${i % 10}`, `${i}`);
}

function compactAll(fixture: StateFixture, revision: number): void {
  fixture.compact(revision);
  while (fixture.state.compactStep());
}

const wholeHash = (fixture: StateFixture) => runAtOnce(fixture.state.hash());

test("StateMachine.compactionHashes match hashKv() from before each compaction, despite concurrent writes", () => {
  const fixture = new StateFixture();
  fill(fixture);
  assert.deepEqual(fixture.state.compactionHashes, []);
  const expected = [];
  let steps = 0;
  for (const revision of [700, 1_200, fixture.state.revision]) {
    expected.push(hashOf(fixture.opened, revision));
    fixture.compact(revision);
    for (; fixture.state.compactStep(); steps += 1) fixture.put(`k${steps}`, "meanwhile");
  }
  assert.ok(steps > 4, `${steps} steps`);
  assert.deepEqual(fixture.state.compactionHashes, expected);
  assert.deepEqual(
    expected.map(({ compactRevision, hashRevision }) => [compactRevision, hashRevision]),
    [
      [-1, 700],
      [700, 1_200],
      [1_200, 1_501],
    ],
  );
});

test("StateMachine.compactionHashes keeps the newest ten", () => {
  const fixture = new StateFixture();
  fill(fixture, 20);
  for (let revision = 2; revision < 20; revision += 1) compactAll(fixture, revision);
  assert.deepEqual(
    fixture.state.compactionHashes.map(({ hashRevision }) => hashRevision),
    [10, 11, 12, 13, 14, 15, 16, 17, 18, 19],
  );
});

test("StateMachine.compactionHashes omits a compaction that a restart interrupted, and includes the next", async () => {
  const fixture = new StateFixture();
  fill(fixture);
  fixture.compact(1_000);
  for (let i = 0; i < 2; i += 1) assert.ok(fixture.state.compactStep());
  await fixture.state.flush();
  fixture.crashAndReplay();
  while (fixture.state.compactStep());
  assert.deepEqual(fixture.state.compactionHashes, []);
  const expected = hashOf(fixture.opened, 1_200);
  assert.equal(expected.compactRevision, 1_000);
  compactAll(fixture, 1_200);
  assert.deepEqual(fixture.state.compactionHashes, [expected]);
});

test("StateMachine.compactionHashes gives a queued compaction the compactRevision of the last one that ran", () => {
  const fixture = new StateFixture();
  fill(fixture);
  const hashes = new Map([400, 900].map((revision) => [revision, hashOf(fixture.opened, revision).hash]));
  fixture.compact(400);
  assert.ok(fixture.state.compactStep());
  fixture.compact(600);
  fixture.compact(900);
  while (fixture.state.compactStep());
  const [first, second] = fixture.state.compactionHashes;
  assert.deepEqual(first, { hash: hashes.get(400), compactRevision: -1, hashRevision: 400 });
  assert.deepEqual([second?.compactRevision, second?.hashRevision], [400, 900]);
  const other = new StateFixture();
  fill(other);
  compactAll(other, 400);
  compactAll(other, 900);
  assert.deepEqual(other.state.compactionHashes[1], second);
});

test("StateMachine.hash() does not depend on the progress of flushes and compactions", async () => {
  const [one, other] = [new StateFixture(), new StateFixture()];
  for (const fixture of [one, other]) {
    fixture.grant(7n, 60);
    fill(fixture);
    fixture.compact(700);
  }
  assert.ok(one.state.compactStep());
  await one.state.flush();
  one.crashAndReplay();
  assert.equal(wholeHash(one), wholeHash(other));
  while (other.state.compactStep());
  assert.equal(wholeHash(one), wholeHash(other));
});

test("StateMachine.hash() changes with each key, lease, alarm and compaction", () => {
  const fixture = new StateFixture();
  fill(fixture, 5);
  const seen = new Set([wholeHash(fixture)]);
  const changes = [
    () => fixture.put("k", "v"),
    () => fixture.grant(7n, 60),
    () => fixture.grant(8n, 60),
    () =>
      fixture.apply({ $case: "alarm", value: AlarmRequest.create({ action: 1, memberID: 3n, alarm: 1 }) }),
    () => fixture.compact(2),
  ];
  for (const [index, change] of changes.entries()) {
    change();
    seen.add(wholeHash(fixture));
    assert.equal(seen.size, index + 2, `change ${index}`);
  }
});

test("StateMachine.hash() yields while it hashes many leases", () => {
  const fixture = new StateFixture();
  for (let id = 1n; id <= 2_000n; id += 1n) fixture.grant(id, 60);
  const steps = fixture.state.hash();
  let yields = 0;
  for (; steps.next().done !== true; yields += 1);
  assert.ok(yields >= 4, `${yields}`);
});
