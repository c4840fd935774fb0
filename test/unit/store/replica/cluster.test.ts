import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { ListState } from "../../../support/raft/list-state.ts";
import { ClusterFixture, ELECTION_MS, type Member, TICK_MS } from "./cluster-fixture.ts";
import { put, read } from "./replica-fixture.ts";

suite("ReadyLoop in a three-member cluster", () => {
  test("a proposal on any member resolves there, and is applied everywhere", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    for (const member of fixture.members) {
      assert.equal(await fixture.result(put(member.replica, `at ${member.id}`)), `at ${member.id}`);
      assert.ok(member.state.values.includes(`at ${member.id}`), "the proposer has applied it");
    }
    assert.deepEqual(await fixture.settled(), ["at 1", "at 2", "at 3"]);
    assert.equal(fixture.leader, leader);
  });

  test("a burst of proposals on a follower reaches the leader in order", async () => {
    await using fixture = await ClusterFixture.open();
    await fixture.elected();
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    const values = Array.from({ length: 200 }, (_, i) => `v${i}`);
    await fixture.result(Promise.all(values.map((value) => put(follower.replica, value))));
    assert.deepEqual(await fixture.settled(), values);
  });

  test("a proposal before there is a leader waits for one", async () => {
    await using fixture = await ClusterFixture.open();
    assert.equal(fixture.leader, undefined);
    const results = fixture.members.map((member) => put(member.replica, `at ${member.id}`));
    await fixture.result(Promise.all(results));
    assert.deepEqual([...(await fixture.settled())].sort(), ["at 1", "at 2", "at 3"]);
  });

  test("no member elects itself while the bootstrap entries are applied one at a time", async () => {
    // Each entry adds one voter, so after only the first a member would be a single-voter cluster.
    await using fixture = await ClusterFixture.open({
      limits: { applyMs: 1 },
      prepare: (member, { clock }) => {
        member.prepareState = (state) => {
          state.onApply = () => clock.advance(1);
        };
      },
    });
    for (const { replica } of fixture.members) assert.equal(replica.status.term, 1);
    await fixture.elected();
    assert.equal(fixture.members.filter(({ replica }) => replica.status.role === "leader").length, 1);
  });

  test("a read on any member sees every write acknowledged before it", async () => {
    await using fixture = await ClusterFixture.open({ seed: 5 });
    await fixture.elected();
    for (let i = 0; i < 20; i += 1) {
      const writer = fixture.members[i % 3];
      const reader = fixture.members[(i * 7 + 1) % 3];
      assert.ok(writer !== undefined && reader !== undefined);
      await fixture.result(put(writer.replica, `v${i}`));
      await fixture.result(read(reader.replica));
      assert.equal(reader.state.values.at(-1), `v${i}`);
    }
  });

  test("a read is retried if its request or response is lost", async () => {
    await using fixture = await ClusterFixture.open();
    await fixture.elected();
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    for (const lost of ["readIndex", "readIndexResponse"]) {
      let count = 0;
      fixture.network.filter = ({ kind }) => {
        if (kind !== lost || count > 0) return true;
        count += 1;
        return false;
      };
      const sinceMs = fixture.clock.monotonicMs();
      await fixture.result(read(follower.replica));
      assert.equal(count, 1);
      const tookMs = fixture.clock.monotonicMs() - sinceMs;
      assert.ok(tookMs >= 500 && tookMs < 800, `${lost}: ${tookMs} ms`);
    }
  });

  test("an isolated leader completes no reads or proposals", async () => {
    await using fixture = await ClusterFixture.open({ limits: { requestTimeoutMs: 3000 } });
    const old = await fixture.elected();
    fixture.isolate(old);
    const reads = assert.rejects(read(old.replica), { code: "Timeout" });
    const late = assert.rejects(put(old.replica, "late"), { code: "Timeout" });
    await fixture.until("another leader", () => fixture.leader !== undefined && fixture.leader !== old);
    const [member] = fixture.running.filter((one) => one !== old);
    assert.ok(member !== undefined);
    await fixture.result(put(member.replica, "new"));
    assert.deepEqual(old.state.values, []);
    await fixture.result(Promise.all([reads, late]));
    fixture.network.heal();
    await fixture.elected();
    assert.deepEqual(await fixture.settled(), ["new"], "what no quorum took is gone");
  });

  test("a read that was sent to the old leader is retried on the new one", async () => {
    await using fixture = await ClusterFixture.open();
    const old = await fixture.elected();
    const [reader] = fixture.followers;
    assert.ok(reader !== undefined);
    fixture.isolate(old);
    const result = read(reader.replica);
    await fixture.result(result, 5000);
    assert.notEqual(fixture.leader, old);
  });
});

suite("ReadyLoop.propose() during leader changes", () => {
  test("a proposal sent to a failed leader times out with TimeoutLeaderFail [slow]", async () => {
    await using fixture = await ClusterFixture.open({ limits: { requestTimeoutMs: 2500 } });
    const old = await fixture.elected();
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    fixture.isolate(old);
    const sinceMs = fixture.clock.monotonicMs();
    const expected = {
      code: "TimeoutLeaderFail",
      message: "etcdserver: request timed out, possibly due to previous leader failure",
    };
    const rejected = assert.rejects(put(follower.replica, "sent"), expected);
    await fixture.until("another leader", () => fixture.leader !== undefined && fixture.leader !== old);
    assert.equal(await fixture.result(put(follower.replica, "to the new one")), "to the new one");
    await fixture.result(rejected);
    const tookMs = fixture.clock.monotonicMs() - sinceMs;
    assert.ok(tookMs >= 2500 && tookMs < 2500 + 2 * TICK_MS, `${tookMs} ms`);
    fixture.network.heal();
    await fixture.elected();
    assert.deepEqual(await fixture.settled(), ["to the new one"], "it was never sent a second time");
  });

  test("proposals wait while the leader is unreachable, and go to the next leader in order", async () => {
    await using fixture = await ClusterFixture.open();
    const old = await fixture.elected();
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    fixture.isolate(old);
    await fixture.run(400);
    assert.equal(follower.replica.status.leader, old.id, "there is no election yet");
    const results = ["a", "b", "c"].map((value) => put(follower.replica, value));
    assert.deepEqual(await fixture.result(Promise.all(results), 3 * ELECTION_MS), ["a", "b", "c"]);
    assert.notEqual(fixture.leader, old);
    fixture.network.heal();
    await fixture.elected();
    assert.deepEqual(await fixture.settled(), ["a", "b", "c"]);
  });

  test("a deposed leader's uncommitted proposal rejects with TimeoutLeaderFail", async () => {
    await using fixture = await ClusterFixture.open({ limits: { requestTimeoutMs: 2500 } });
    const old = await fixture.elected();
    fixture.isolate(old);
    const rejected = assert.rejects(put(old.replica, "taken"), { code: "TimeoutLeaderFail" });
    await fixture.until("another leader", () => fixture.leader !== undefined && fixture.leader !== old);
    fixture.network.heal();
    await fixture.elected();
    await fixture.result(rejected);
    assert.deepEqual(await fixture.settled(), []);
  });

  test("proposals on a leaderless member go to the next leader, even in a later term", async () => {
    await using fixture = await ClusterFixture.open();
    const old = await fixture.elected();
    fixture.isolate(old);
    await fixture.until("it steps down", () => old.replica.status.role !== "leader", 3 * ELECTION_MS);
    const waiting = [put(old.replica, "a"), put(old.replica, "b")];
    fixture.network.heal();
    assert.deepEqual(await fixture.result(Promise.all(waiting), 3 * ELECTION_MS), ["a", "b"]);
    assert.deepEqual(await fixture.settled(), ["a", "b"]);
  });

  test("a crashed leader loses no acknowledged writes, and rejoins without disruption", async () => {
    await using fixture = await ClusterFixture.open();
    const acknowledged: string[] = [];
    for (let round = 0; round < 4; round += 1) {
      const leader = await fixture.elected();
      for (let i = 0; i < 5; i += 1)
        acknowledged.push(await fixture.result(put(leader.replica, `${round} ${i}`)));
      leader.crash();
      await fixture.elected();
      const [member] = fixture.running;
      assert.ok(member !== undefined);
      acknowledged.push(await fixture.result(put(member.replica, `${round} without`)));
      await leader.start();
    }
    await fixture.elected();
    assert.deepEqual(await fixture.settled(), acknowledged);
  });
});

suite("ReadyLoop.propose() with leaderTerm", () => {
  test("is accepted only by that leader in that term", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const { term: leaderTerm } = leader.replica.status;
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    assert.equal(await fixture.result(put(leader.replica, "a", { leaderTerm })), "a");
    await assert.rejects(put(follower.replica, "b", { leaderTerm }), { code: "NotLeader" });
    await assert.rejects(put(leader.replica, "c", { leaderTerm: leaderTerm + 1 }), { code: "NotLeader" });
    const { signal } = new AbortController();
    for (const to of [follower, leader]) {
      await fixture.result((fixture.leader as Member).replica.transferLeader(to.id, { signal }));
    }
    await fixture.elected();
    await assert.rejects(put(leader.replica, "d", { leaderTerm }), { code: "NotLeader" });
    assert.deepEqual(await fixture.settled(), ["a"]);
  });

  test("rejects instead of waiting during a leadership transfer", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const { term: leaderTerm } = leader.replica.status;
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    const { signal } = new AbortController();
    const transfer = leader.replica.transferLeader(follower.id, { signal });
    const refused = assert.rejects(put(leader.replica, "a", { leaderTerm }), { code: "NotLeader" });
    await fixture.result(Promise.all([transfer, refused]));
    assert.deepEqual(await fixture.settled(), []);
  });
});

suite("ReadyLoop.onLeadership()", () => {
  test("reports each new leader after the status changes, until unsubscribed", async () => {
    await using fixture = await ClusterFixture.open();
    const [member] = fixture.members;
    assert.ok(member !== undefined);
    const leaders: bigint[] = [];
    const end = member.replica.onLeadership(({ leader, term, role }) => {
      const { status } = member.replica;
      assert.deepEqual([leader, term, role], [status.leader, status.term, status.role]);
      if (leader !== 0n) leaders.push(leader);
    });
    const { signal } = new AbortController();
    const first = await fixture.elected();
    const [next] = fixture.followers;
    assert.ok(next !== undefined);
    await fixture.result(first.replica.transferLeader(next.id, { signal }));
    await fixture.elected();
    assert.deepEqual(leaders, [first.id, next.id]);
    end();
    await fixture.result(next.replica.transferLeader(first.id, { signal }));
    await fixture.elected();
    assert.equal(leaders.length, 2);
  });
});

suite("ReadyLoop.transferLeader()", () => {
  test("transfers leadership promptly when called on any member", async () => {
    await using fixture = await ClusterFixture.open();
    const { signal } = new AbortController();
    for (let i = 0; i < 6; i += 1) {
      const leader = await fixture.elected();
      const to = fixture.followers[i % 2];
      const at = [leader, ...fixture.followers][i % 3];
      assert.ok(to !== undefined && at !== undefined);
      const sinceMs = fixture.clock.monotonicMs();
      await fixture.result(at.replica.transferLeader(to.id, { signal }));
      assert.ok(fixture.clock.monotonicMs() - sinceMs <= 2 * TICK_MS);
      assert.equal(fixture.leader, to);
    }
  });

  test("rejects with TimeoutLeaderTransfer if the target is unreachable, and proposals then resume", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const [to] = fixture.followers;
    assert.ok(to !== undefined);
    fixture.isolate(to);
    const { signal } = new AbortController();
    const refused = assert.rejects(leader.replica.transferLeader(to.id, { signal }), {
      code: "TimeoutLeaderTransfer",
    });
    await fixture.run(TICK_MS);
    const waiting = put(leader.replica, "meanwhile");
    await fixture.result(refused);
    assert.equal(await fixture.result(waiting, 3 * TICK_MS), "meanwhile");
    assert.equal(fixture.leader, leader);
  });
});

suite("ReadyLoop.close() in a cluster", () => {
  test("a leader transfers leadership, so that no request waits for an election timeout", async () => {
    for (const seed of [1, 2, 3]) {
      await using fixture = await ClusterFixture.open({ seed });
      const leader = await fixture.elected();
      const [follower] = fixture.followers;
      assert.ok(follower !== undefined);
      const accepted = put(leader.replica, "accepted");
      const sinceMs = fixture.clock.monotonicMs();
      const closing = leader.close();
      const elsewhere = put(follower.replica, "elsewhere");
      await fixture.result(closing);
      assert.equal(await accepted, "accepted");
      const { leader: next } = fixture;
      assert.ok(next !== undefined && next !== leader);
      await fixture.result(put(next.replica, "next"));
      const tookMs = fixture.clock.monotonicMs() - sinceMs;
      assert.ok(tookMs < ELECTION_MS / 2, `seed ${seed}: ${tookMs} ms`);
      assert.equal(await fixture.result(elsewhere), "elsewhere");
      assert.deepEqual([...(await fixture.settled())].sort(), ["accepted", "elsewhere", "next"]);
    }
  });

  test("a follower closes without causing an election", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const { term } = leader.replica.status;
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    await fixture.result(follower.close());
    await fixture.result(put(leader.replica, "a"));
    await fixture.run(5 * ELECTION_MS);
    assert.deepEqual([fixture.leader, leader.replica.status.term], [leader, term]);
    await follower.start();
    assert.deepEqual(await fixture.settled(), ["a"]);
  });

  test("a leader without a quorum closes without waiting for its pending proposals", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    for (const follower of fixture.followers) follower.crash();
    const sent = assert.rejects(put(leader.replica, "a"), { code: "Stopped" });
    await fixture.run(TICK_MS);
    await fixture.result(leader.close(), 2 * ELECTION_MS + TICK_MS);
    await sent;
    for (const member of fixture.members) await member.start();
    await fixture.elected();
  });

  test("a leaderless member closes, and rejects waiting calls with Stopped", async () => {
    await using fixture = await ClusterFixture.open();
    await fixture.elected();
    const [a, b, c] = fixture.members;
    assert.ok(a !== undefined && b !== undefined && c !== undefined);
    b.crash();
    c.crash();
    await fixture.until("nobody leads", () => a.replica.status.leader === 0n, 5 * ELECTION_MS);
    const refused = [put(a.replica, "a"), read(a.replica)].map((call) =>
      assert.rejects(call, { code: "Stopped" }),
    );
    await fixture.result(a.close(), TICK_MS);
    await Promise.all(refused);
    for (const member of fixture.members) await member.start();
    await fixture.elected();
  });
});

suite("ReadyLoop on a disk that hangs", () => {
  test("the quorum keeps committing, and the leader's own calls resolve when its disk recovers", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    const { term } = leader.replica.status;
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    const gate = Promise.withResolvers<void>();
    const { turn } = leader.disk;
    leader.disk.turn = (operation) => gate.promise.then(() => turn(operation));
    let isResolved = false;
    const own = put(leader.replica, "own").then(() => {
      isResolved = true;
    });
    const results = ["a", "b", "c"].map((value) => put(follower.replica, value));
    await fixture.result(Promise.all(results));
    await fixture.run(2 * ELECTION_MS);
    assert.deepEqual(follower.state.values, ["own", "a", "b", "c"]);
    assert.deepEqual([isResolved, leader.state.values], [false, []], "it applies only what it has itself");
    assert.deepEqual([fixture.leader, leader.replica.status.term], [leader, term]);
    await fixture.result(read(follower.replica));
    leader.disk.turn = turn;
    gate.resolve();
    await fixture.result(own);
    assert.deepEqual(await fixture.settled(), ["own", "a", "b", "c"]);
  });
});

suite("ReadyLoop on a disk that hangs, under load", () => {
  test("the leader limits forwarded proposals to uncommittedBytes, even if a quorum commits them", async () => {
    const uncommittedBytes = 2000;
    await using fixture = await ClusterFixture.open({ limits: { uncommittedBytes, requestTimeoutMs: 1000 } });
    const leader = await fixture.elected();
    const [follower] = fixture.followers;
    assert.ok(follower !== undefined);
    const gate = Promise.withResolvers<void>();
    const { turn } = leader.disk;
    leader.disk.turn = (operation) => gate.promise.then(() => turn(operation));
    const results = Array.from({ length: 50 }, (_, i) => put(follower.replica, `${i}`.padEnd(492, ".")));
    const outcomes = await fixture.result(Promise.allSettled(results));
    const taken = outcomes.filter(({ status }) => status === "fulfilled").length;
    assert.equal(taken, uncommittedBytes / 500);
    leader.disk.turn = turn;
    gate.resolve();
    assert.equal((await fixture.settled()).length, taken);
    await fixture.result(put(follower.replica, "on"));
  });
});

suite("ReadyLoop whose disk fails", () => {
  test("the followers elect a new leader after the leader's disk fails", async () => {
    await using fixture = await ClusterFixture.open();
    const leader = await fixture.elected();
    leader.disk.failNth("sync", 1, "EIO");
    await fixture.result(assert.rejects(put(leader.replica, "a"), { code: "Stopped" }));
    assert.equal(leader.fatal.length, 1);
    leader.crash();
    await fixture.elected();
    const [member] = fixture.running;
    assert.ok(member !== undefined);
    await fixture.result(put(member.replica, "b"));
    await leader.start();
    await fixture.elected();
    assert.equal((await fixture.settled()).at(-1), "b");
  });
});

test("ListState.install() replaces the state with an image", () => {
  const state = new ListState();
  const image = { ...state.image, index: 7, term: 2, values: ["a"] };
  state.install(image);
  assert.deepEqual([state.appliedIndex, state.flushedIndex, state.values], [7, 7, ["a"]]);
  assert.throws(() => state.install(image), /installed 7 over 7/);
});
