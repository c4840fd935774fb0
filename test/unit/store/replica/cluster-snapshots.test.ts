import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ClusterFixture, ELECTION_MS, type Member } from "./cluster-fixture.ts";
import { put, read } from "./replica-fixture.ts";

/** Compacts the log aggressively, so that a member that was offline needs a snapshot. */
const SHORT_LOG = { keptEntries: 2, flushBytes: 1, segmentBytes: 2048 };

/** Crashes a follower, then writes until the entries that it needs are compacted. */
async function leaveOneBehind(
  fixture: ClusterFixture,
): Promise<{ readonly leader: Member; readonly offline: Member }> {
  const leader = await fixture.elected();
  const [offline] = fixture.followers;
  assert.ok(offline !== undefined);
  await fixture.result(put(leader.replica, "with all"));
  offline.crash();
  await writeUntilCompacted(fixture, leader);
  return { leader, offline };
}

let counter = 0;

/** Proposes until all earlier entries are compacted. */
async function writeUntilCompacted(fixture: ClusterFixture, leader: Member): Promise<void> {
  for (let i = 0; i < 10; i += 1) {
    counter += 1;
    await fixture.result(put(leader.replica, `v${counter}`.padEnd(200, ".")));
  }
  await fixture.until("it is flushed", () => leader.state.flushedIndex === leader.replica.status.applied);
}

suite("ReadyLoop: a follower that needs compacted entries", () => {
  test("gets a snapshot, and resumes replication", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    await offline.start();
    assert.equal(fixture.network.snapshots, 0);
    await fixture.settled();
    assert.equal(fixture.network.snapshots, 1);
    const { lastIndex } = leader.replica.status;
    await fixture.until(
      "the leader knows",
      () => leader.replica.progress().get(offline.id)?.match === lastIndex,
    );
    assert.equal(leader.replica.progress().get(offline.id)?.state, "replicate");
    await fixture.result(put(offline.replica, "at the one that was away"));
    await fixture.result(read(offline.replica));
    const values = await fixture.settled();
    assert.deepEqual([values[0], values.at(-1), values.length], ["with all", "at the one that was away", 12]);
    assert.deepEqual([fixture.network.snapshots, leader.snapshots.copies], [1, 0]);
  });

  test("keeps the snapshot across a crash, and can become leader", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    await offline.start();
    const values = await fixture.settled();
    offline.crash();
    await offline.start();
    assert.deepEqual(await fixture.settled(), values);
    assert.deepEqual([fixture.network.snapshots, offline.recovered], [1, 0]);
    const { signal } = new AbortController();
    await fixture.result(leader.replica.transferLeader(offline.id, { signal }));
    leader.crash();
    await fixture.result(put(offline.replica, "as a leader"));
    await leader.start();
    assert.equal((await fixture.settled()).at(-1), "as a leader");
  });

  test("serves a read only after the snapshot is installed", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    await offline.start();
    await fixture.until("it follows", () => offline.replica.status.leader === leader.id);
    const promised = leader.state.values;
    await fixture.result(read(offline.replica));
    assert.deepEqual(offline.state.values.slice(0, promised.length), promised);
  });

  test("catches up while the leader keeps committing", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    const { term } = leader.replica.status;
    await offline.start();
    for (let i = 0; i < 30; i += 1) await fixture.result(put(leader.replica, `meanwhile ${i}`));
    assert.equal((await fixture.settled()).at(-1), "meanwhile 29");
    assert.deepEqual([fixture.leader, leader.replica.status.term], [leader, term]);
  });

  test("gets another snapshot if the first transfer fails", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    await offline.start();
    await fixture.until("one is on its way", () => leader.snapshots.copies === 1);
    fixture.network.cut(leader.id, offline.id);
    await fixture.until("it broke", () => leader.snapshots.copies === 0);
    assert.equal(fixture.network.snapshots, 0);
    // Long enough to compact past the first snapshot, but shorter than an election timeout.
    await writeUntilCompacted(fixture, leader);
    fixture.network.heal();
    await fixture.settled();
    assert.ok(fixture.network.snapshots >= 1);
  });

  test("gets a snapshot from the next leader if the leader closes mid-transfer", async () => {
    await using fixture = await ClusterFixture.open({ limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    await offline.start();
    await fixture.until("one is on its way", () => leader.snapshots.copies === 1);
    const { snapshots } = leader;
    await fixture.result(leader.close());
    assert.equal(snapshots.copies, 0);
    await fixture.result(put(offline.replica, "after"));
    assert.equal((await fixture.settled()).at(-1), "after");
  });

  test("recovers from a crash at every point of receiving and installing it [slow]", async () => {
    await using fixture = await ClusterFixture.open({ seed: 3, limits: SHORT_LOG });
    const { leader, offline } = await leaveOneBehind(fixture);
    const promised = () => leader.state.values.slice();
    let crashes = 0;
    for (let operations = 1; ; operations += 1) {
      offline.disk.powerOffAfter(operations);
      const isCaughtUp = await startUntil(fixture, { offline, leader });
      if (isCaughtUp && !offline.disk.isPowerOff) break;
      crashes += 1;
      if (offline.isRunning) offline.crash();
      else offline.crashStart();
      // With power restored, it must catch up from whatever state the crash left.
      await offline.start();
      const values = promised();
      await fixture.until("it has all", () => offline.state.appliedIndex >= leader.state.appliedIndex);
      assert.deepEqual(
        offline.state.values.slice(0, values.length),
        values,
        `after ${operations} operations`,
      );
      offline.crash();
      await writeUntilCompacted(fixture, leader);
    }
    assert.ok(crashes > 20, `${crashes} crashes`);
    assert.ok(offline.recovered > 0, "some came between the log and the state");
    await fixture.settled();
  });
});

/** Starts a member that may lose power. Returns false if that happens before it has caught up. */
async function startUntil(
  fixture: ClusterFixture,
  { offline, leader }: { readonly offline: Member; readonly leader: Member },
): Promise<boolean> {
  try {
    await offline.start();
  } catch (error) {
    if (!offline.disk.isPowerOff) throw error;
    return false;
  }
  const index = leader.state.appliedIndex;
  await fixture.until(
    "it is there, or its power is gone",
    () => offline.disk.isPowerOff || offline.state.appliedIndex >= index,
    5 * ELECTION_MS,
  );
  return offline.state.appliedIndex >= index;
}
