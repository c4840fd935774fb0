import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { ConfChange } from "../../../../store/raft/conf-change.ts";
import { ClusterFixture, ELECTION_MS, type Member, TICK_MS } from "./cluster-fixture.ts";
import { put, read } from "./replica-fixture.ts";

function votersOf({ state }: Member): readonly bigint[] {
  return state.confState.voters;
}

suite("ReadyLoop.proposeConfChange()", () => {
  test("removes a follower, which then does not disrupt the others", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const [removed, other] = fixture.followers;
    assert.ok(removed !== undefined && other !== undefined);
    await fixture.result(leader.change({ kind: "remove", id: removed.id }));
    assert.deepEqual(votersOf(leader), [leader.id, other.id].sort());
    const { term } = leader.replica.status;
    assert.deepEqual([...leader.replica.progress().keys()], votersOf(leader));
    await fixture.run(5 * ELECTION_MS);
    assert.deepEqual([fixture.leader, leader.replica.status.term], [leader, term]);
    await fixture.result(put(other.replica, "a"));
    assert.deepEqual(leader.state.values, ["a"]);
    await fixture.result(removed.close());
  });

  test("can be proposed on a follower", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const [proposer, removed] = fixture.followers;
    assert.ok(proposer !== undefined && removed !== undefined);
    await fixture.result(proposer.change({ kind: "remove", id: removed.id }));
    assert.deepEqual(votersOf(proposer), [proposer.id, leader.id].sort());
    removed.crash();
    await fixture.result(put(proposer.replica, "a"));
  });

  test("a leader that removes itself responds, and hands over before an election timeout [slow]", async () => {
    for (const seed of [1, 2, 3]) {
      await using fixture = await ClusterFixture.open({ seed });
      const leader = await fixture.elected();
      const others = fixture.followers;
      const sinceMs = fixture.clock.monotonicMs();
      await fixture.result(leader.change({ kind: "remove", id: leader.id }));
      await assert.rejects(put(leader.replica, "too late"), { code: "Stopped" });
      await fixture.until("another leads", () => others.includes(fixture.leader as Member));
      const tookMs = fixture.clock.monotonicMs() - sinceMs;
      assert.ok(tookMs <= 3 * TICK_MS, `seed ${seed}: ${tookMs} ms`);
      for (const member of others) await fixture.result(put(member.replica, `at ${member.id}`));
      const { term } = (fixture.leader as Member).replica.status;
      await fixture.run(3 * ELECTION_MS);
      assert.equal((fixture.leader as Member).replica.status.term, term);
      assert.deepEqual(votersOf(others[0] as Member), others.map(({ id }) => id).sort());
      await fixture.result(leader.close(), 3 * ELECTION_MS);
    }
  });

  test("the last remaining member becomes leader immediately", async () => {
    await using fixture = await ClusterFixture.open();
    const first = await fixture.elected();
    const [second, third] = fixture.followers;
    assert.ok(second !== undefined && third !== undefined);
    await fixture.result(first.change({ kind: "remove", id: third.id }));
    await fixture.result(first.change({ kind: "remove", id: first.id }));
    await fixture.until("the last one leads", () => second.replica.status.role === "leader", 3 * TICK_MS);
    first.crash();
    third.crash();
    await fixture.result(put(second.replica, "alone"));
    await fixture.result(read(second.replica));
    await fixture.until("it is flushed", () => second.state.flushedIndex === second.replica.status.applied);
    second.crash();
    await second.start();
    assert.deepEqual(
      [second.replica.status.role, second.state.values],
      ["leader", ["alone"]],
      "it is awaited",
    );
  });

  for (const isSnapshot of [false, true]) {
    test(`a learner catches up from ${isSnapshot ? "a snapshot" : "the log"}, does not vote, and is promoted`, async () => {
      const kept = isSnapshot ? { keptEntries: 2, flushBytes: 1 } : {};
      await using fixture = await ClusterFixture.open({ limits: kept });
      const leader = await fixture.elected();
      for (let i = 0; i < 20; i += 1) await fixture.result(put(leader.replica, `v${i}`));
      await fixture.until("it is flushed", () => leader.state.flushedIndex === leader.replica.status.applied);
      await fixture.result(leader.change({ kind: "addLearner", id: 4n }));
      const joined = await fixture.join(4n);
      await fixture.settled();
      assert.equal(fixture.network.snapshots, isSnapshot ? 1 : 0);
      assert.deepEqual(joined.state.confState.learners, [4n]);
      assert.equal(joined.replica.status.isLearner, true);
      await fixture.result(put(joined.replica, "by the learner"));
      await fixture.result(read(joined.replica));

      // The learner does not count: with one of three voters, nothing commits.
      const [a, b] = fixture.followers.filter((member) => member !== joined);
      assert.ok(a !== undefined && b !== undefined);
      fixture.isolate(a);
      fixture.isolate(b);
      const waiting = put(joined.replica, "later");
      let isResolved = false;
      waiting.then(
        () => {
          isResolved = true;
        },
        () => undefined,
      );
      await fixture.run(ELECTION_MS / 2);
      assert.equal(isResolved, false);
      fixture.network.heal();
      await fixture.result(waiting);

      const now = await fixture.elected();
      await fixture.result(now.change({ kind: "addVoter", id: 4n }));
      assert.deepEqual([...votersOf(now)].sort(), [1n, 2n, 3n, 4n]);
      await fixture.settled();
      assert.equal(joined.replica.status.isLearner, false);
      // After this crash, a quorum of three needs the promoted member.
      a.crash();
      await fixture.elected();
      await fixture.result(put(joined.replica, "of three"));
      const { signal } = new AbortController();
      await fixture.result((fixture.leader as Member).replica.transferLeader(4n, { signal }));
      assert.equal(fixture.leader, joined);
    });
  }

  test("several changes go through a joint configuration that is left automatically", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const [removed] = fixture.followers;
    assert.ok(removed !== undefined);
    const change: ConfChange["changes"] = [
      { kind: "remove", id: removed.id },
      { kind: "addVoter", id: 4n },
    ];
    const joined = await fixture.join(4n);
    await fixture.result(leader.change(...change));
    await fixture.until("it is left", () => leader.state.confState.votersOutgoing.length === 0);
    await fixture.result(put(joined.replica, "by the new one"));
    assert.deepEqual(
      [...votersOf(joined)].sort(),
      [1n, 2n, 3n, 4n].filter((id) => id !== removed.id),
    );
    await fixture.result(removed.close());
  });

  test("an offline member learns of the changes after their entries are compacted", async () => {
    await using fixture = await ClusterFixture.open({ limits: { keptEntries: 2, flushBytes: 1 } });
    const leader = await fixture.elected();
    const [offline, other] = fixture.followers;
    assert.ok(offline !== undefined && other !== undefined);
    offline.crash();
    const joined = await fixture.join(4n);
    await fixture.result(leader.change({ kind: "addVoter", id: 4n }));
    await fixture.result(leader.change({ kind: "remove", id: other.id }));
    await fixture.result(other.close());
    for (let i = 0; i < 20; i += 1) await fixture.result(put(joined.replica, `v${i}`));
    await fixture.until("it is flushed", () => leader.state.flushedIndex === leader.replica.status.applied);
    await offline.start();
    await fixture.settled();
    assert.deepEqual([...votersOf(offline)].sort(), [leader.id, offline.id, 4n].sort());
    leader.crash();
    await fixture.elected();
    await fixture.result(put(offline.replica, "on"));
  });
});
