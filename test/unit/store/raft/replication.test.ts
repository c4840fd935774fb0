import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { type DiskStart, RaftNetwork, type RaftNetworkOptions } from "../../../support/raft/network.ts";

const PLAIN = { preVote: false, checkQuorum: false };

/** Three members: 1 and 2 have these terms on disk, and 3 receives no appends. */
function pair(
  leader: readonly number[],
  follower: readonly number[],
  options: Partial<RaftNetworkOptions> = {},
) {
  const term = Math.max(leader.at(-1) ?? 0, follower.at(-1) ?? 0);
  const disks = new Map<bigint, DiskStart>([
    [1n, { terms: leader, term }],
    [2n, { terms: follower, term }],
    // Its vote can elect a leader with the shorter log.
    [3n, { terms: [], term }],
  ]);
  const network = new RaftNetwork({ voters: [1n, 2n, 3n], policy: PLAIN, disks, ...options });
  network.actionFor = ({ kind, to }) => (kind === "append" && to === 3n ? "drop" : "deliver");
  return network;
}

/** Expands runs of entries with the same term, as drawn in Raft figure 7. */
function runs(...pairs: readonly (readonly [term: number, count: number])[]): number[] {
  return pairs.flatMap(([term, count]) => Array.from({ length: count }, () => term));
}

suite("Raft: log convergence", () => {
  const leader = runs([1, 3], [4, 2], [5, 2], [6, 3]);
  const figure7: Readonly<Record<string, readonly number[]>> = {
    a: leader.slice(0, 9),
    b: leader.slice(0, 4),
    c: [...leader, 6],
    d: [...leader, 7, 7],
    e: runs([1, 3], [4, 4]),
    f: runs([1, 3], [2, 3], [3, 5]),
  };
  for (const [name, follower] of Object.entries(figure7)) {
    test(`a leader repairs the log of follower (${name}) in Raft figure 7`, () => {
      const network = pair(leader, follower);
      network.elect(1n);
      assert.equal(network.member(1n).core.status.role, "leader");
      network.tick(2, [1n]);
      const { term } = network.member(1n).core.status;
      assert.deepEqual(network.member(2n).terms, [...leader, term]);
      assert.deepEqual(network.member(2n).disk.entries, network.member(1n).disk.entries);
      assert.equal(network.member(2n).core.status.commit, leader.length + 1);
    });
  }

  test("any two logs converge with at most one rejection per term, plus one", async () => {
    const terms = fc
      .array(fc.tuple(fc.integer({ min: 0, max: 2 }), fc.integer({ min: 1, max: 6 })), { maxLength: 6 })
      .map((steps) => {
        let term = 1;
        return steps.flatMap(([rise, count]) => {
          term += rise;
          return runs([term, count]);
        });
      });
    await fc.assert(
      fc.property(terms, terms, (mine, theirs) => {
        // Keep Log Matching: a term has one leader, so after the fork the logs share no term.
        const shared = mine.findIndex((term, i) => term !== theirs[i]);
        const fork = shared === -1 ? Math.min(mine.length, theirs.length) : shared;
        const follower = theirs
          .slice(0, fork)
          .concat(theirs.slice(fork).filter((term) => !mine.includes(term)));
        const network = pair(mine, follower);
        network.elect(1n);
        network.tick(2, [1n]);
        assert.deepEqual(network.member(2n).disk.entries, network.member(1n).disk.entries);
        const rejections = network.sentOf("appendResponse", { from: 2n }).filter(({ reject }) => reject);
        const bound = 1 + Math.min(new Set(mine).size, new Set(follower).size);
        assert.ok(rejections.length <= bound, `${rejections.length} refusals, at most ${bound}`);
      }),
      { numRuns: 200 },
    );
  });

  test("a rejection skips whole terms, on both sides", () => {
    const rejectionsOf = (mine: readonly number[], theirs: readonly number[]) => {
      const network = pair(mine, theirs);
      network.elect(1n);
      network.tick(1, [1n]);
      assert.deepEqual(network.member(2n).disk.entries, network.member(1n).disk.entries);
      return network.sentOf("appendResponse", { from: 2n }).filter(({ reject }) => reject).length;
    };
    assert.equal(
      rejectionsOf(runs([1, 3], [4, 50]), runs([1, 3], [2, 50])),
      1,
      "the follower's term is too low",
    );
    assert.equal(
      rejectionsOf(runs([1, 3], [2, 50]), runs([1, 3], [4, 50])),
      1,
      "the follower's term is too high",
    );
    assert.equal(rejectionsOf(runs([1, 100]), runs([1, 1])), 1, "the follower is short");
  });

  test("a delayed append does not truncate the log", () => {
    const network = new RaftNetwork({ voters: [1n, 2n], policy: PLAIN });
    network.elect(1n);
    for (const text of ["a", "b", "c"]) {
      network.propose(1n, text);
      network.settle();
    }
    const [oldest] = network.sentOf("append", { to: 2n }).filter(({ entries }) => entries.length > 0);
    assert.ok(oldest);
    network.member(2n).core.step(oldest);
    network.settle();
    assert.deepEqual(network.member(2n).terms, [1, 1, 1, 1]);
    assert.deepEqual(network.member(2n).disk.state, ["a", "b", "c"]);
  });

  test("reordered and duplicated messages lead to the same log", async () => {
    await fc.assert(
      fc.property(fc.iterator(fc.nat(99), { minLength: Number.POSITIVE_INFINITY }), (rolls) => {
        const network = new RaftNetwork({ voters: [1n, 2n, 3n], policy: PLAIN });
        network.elect(1n);
        network.actionFor = () => "hold";
        const next = () => rolls.next().value ?? 0;
        for (let i = 0; i < 12; i += 1) {
          network.propose(1n, `v${i}`);
          network.settle();
          // Deliver a random subset in random order. All stay held, so they are delivered again later.
          for (const message of [...network.held].sort(() => next() - 50)) {
            if (next() < 60) network.member(message.to).core.step(message);
          }
          network.settle();
        }
        network.heal();
        network.release();
        network.tick(3, [1n]);
        const all = Array.from({ length: 12 }, (_, i) => `v${i}`);
        for (const { disk } of network.members.values()) assert.deepEqual(disk.state, all);
      }),
      { numRuns: 50 },
    );
  });
});

suite("Raft: appends on a follower", () => {
  test("handleAppendEntries() acknowledges up to the message's last entry, not its own last index", () => {
    const network = pair([1, 1, 1], [1, 1, 1]);
    network.member(2n).core.step({
      kind: "append",
      from: 1n,
      to: 2n,
      term: 1,
      prev: { term: 1, index: 1 },
      entries: [],
      commit: 3,
    });
    network.settle();
    assert.deepEqual(
      network.sentOf("appendResponse").map((message) => [message.reject, message.index]),
      [[false, 1]],
    );
    assert.equal(network.member(2n).core.status.commit, 1, "what is behind it may differ from the leader's");
  });

  test("handleAppendEntries() below the commit index responds with the commit index", () => {
    const network = pair([1, 1, 1], [1, 1, 1], {
      disks: new Map([[2n, { terms: [1, 1, 1], commit: 2 }]]),
    });
    network.member(2n).core.step({
      kind: "append",
      from: 1n,
      to: 2n,
      term: 1,
      prev: { term: 1, index: 1 },
      entries: [],
      commit: 2,
    });
    network.settle();
    assert.deepEqual(
      network.sentOf("appendResponse").map((message) => [message.reject, message.index]),
      [[false, 2]],
    );
  });

  test("a heartbeat advances the commit index, and never decreases it", () => {
    const network = pair([1, 1, 1], [1, 1, 1]);
    const { core } = network.member(2n);
    for (const commit of [2, 1])
      core.step({ kind: "heartbeat", from: 1n, to: 2n, term: 1, commit, readPosition: 0 });
    assert.equal(core.status.commit, 2);
  });

  test("a heartbeat caps the commit index at the follower's match index", () => {
    const network = new RaftNetwork({ voters: [1n, 2n, 3n], policy: PLAIN });
    network.elect(1n);
    network.isolate(3n);
    for (const text of ["a", "b"]) network.propose(1n, text);
    network.settle();
    network.forgetSent();
    network.tick(1, [1n]);
    const commits = network.sentOf("heartbeat").map(({ to, commit }) => [to, commit]);
    assert.deepEqual(commits, [
      [2n, 3],
      [3n, 1],
    ]);
  });
});
