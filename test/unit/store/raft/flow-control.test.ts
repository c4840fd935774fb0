import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { RaftLimits } from "../../../../store/raft/types.ts";
import { RaftNetwork } from "../../../support/raft/network.ts";

/** Two members, led by 1. `lost` drops either the appends to member 2 or its responses. */
function leaderOf({ limits = {}, lost }: { limits?: Partial<RaftLimits>; lost?: "appends" | "responses" }) {
  const network = new RaftNetwork({
    voters: [1n, 2n],
    policy: { preVote: false, checkQuorum: false },
    limits,
  });
  network.elect(1n);
  network.settle();
  network.forgetSent();
  const kind = lost === "appends" ? "append" : "appendResponse";
  if (lost !== undefined) network.actionFor = (message) => (message.kind === kind ? "drop" : "deliver");
  return network;
}

const progressOf = (network: RaftNetwork) => {
  const progress = network.member(1n).core.progress().get(2n);
  assert.ok(progress);
  return progress;
};
const sizesOf = (network: RaftNetwork) =>
  network.sentOf("append", { to: 2n }).map(({ entries }) => entries.length);

function proposeAll(network: RaftNetwork, texts: readonly string[]): void {
  for (const text of texts) {
    assert.equal(network.propose(1n, text), "accepted");
    network.settle();
  }
}

const ABC = ["a", "b", "c"];

suite("Raft: flow control", () => {
  test("a new leader probes with one append, and sends more after the first response", () => {
    const network = new RaftNetwork({ voters: [1n, 2n, 3n], policy: { preVote: false } });
    network.actionFor = ({ kind, from }) => (kind === "appendResponse" && from === 2n ? "hold" : "deliver");
    network.elect(1n);
    proposeAll(network, ABC);
    assert.deepEqual([progressOf(network).state, progressOf(network).isPaused], ["probe", true]);
    assert.deepEqual(sizesOf(network), [1]);
    network.release();
    network.settle();
    assert.deepEqual([progressOf(network).state, progressOf(network).next], ["replicate", 5]);
    assert.deepEqual(sizesOf(network), [1, 3]);
  });

  test("appends are pipelined without waiting for responses", () => {
    const network = leaderOf({ lost: "responses" });
    proposeAll(network, ABC);
    assert.deepEqual(sizesOf(network), [1, 1, 1]);
    const { match, next, inflights } = progressOf(network);
    assert.deepEqual([match, next, inflights.count], [1, 5, 3]);
  });

  test("an append holds up to appendBytes, and at least one entry", () => {
    const network = leaderOf({ limits: { appendBytes: 5 }, lost: "responses" });
    network.isolate(2n);
    network.tick(1, [1n]);
    network.member(1n).core.reportUnreachable(2n);
    proposeAll(network, ["aa", "bb", "cc", "d".repeat(50), "ee"]);
    network.forgetSent();
    network.heal();
    network.tick(3, [1n]);
    assert.deepEqual(
      sizesOf(network).filter((size) => size > 0),
      [2, 1, 1, 1],
    );
    assert.equal(network.member(2n).disk.state.length, 5);
  });

  test("inflightMessages limits unacknowledged appends, and a response frees a slot", () => {
    const network = leaderOf({ limits: { inflightMessages: 3 }, lost: "responses" });
    proposeAll(network, ["a", "b", "c", "d", "e"]);
    assert.deepEqual([sizesOf(network), progressOf(network).isPaused], [[1, 1, 1], true]);
    // Acknowledge only the first append. The unsent entries then go out in one message.
    network.forgetSent();
    network.member(1n).core.step({
      kind: "appendResponse",
      from: 2n,
      to: 1n,
      term: 1,
      reject: false,
      index: 2,
    });
    network.settle();
    assert.deepEqual(sizesOf(network), [2]);
    assert.deepEqual([progressOf(network).inflights.count, progressOf(network).next], [3, 7]);
  });

  test("a duplicate response frees no slot", () => {
    const network = leaderOf({ limits: { inflightMessages: 2 }, lost: "responses" });
    proposeAll(network, ABC);
    network.forgetSent();
    const { core } = network.member(1n);
    core.step({ kind: "appendResponse", from: 2n, to: 1n, term: 1, reject: false, index: 1 });
    network.settle();
    assert.deepEqual([sizesOf(network), progressOf(network).inflights.count], [[], 2]);
  });

  test("inflightBytes limits unacknowledged bytes", () => {
    const network = leaderOf({ limits: { inflightBytes: 10, appendBytes: 8 }, lost: "responses" });
    proposeAll(network, ["aaaa", "bbbb", "cccc", "dddd"]);
    assert.deepEqual([sizesOf(network), progressOf(network).inflights.isFull], [[1, 1, 1], true]);
    network.heal();
    network.tick(2, [1n]);
    assert.deepEqual(network.member(2n).disk.state, ["aaaa", "bbbb", "cccc", "dddd"]);
  });

  test("a full window allows one empty append per heartbeat response", () => {
    const network = leaderOf({ limits: { inflightMessages: 2 }, lost: "appends" });
    proposeAll(network, ABC);
    for (let i = 0; i < 3; i += 1) {
      network.forgetSent();
      network.tick(1, [1n]);
      assert.deepEqual([sizesOf(network), progressOf(network).isPaused], [[0], true]);
    }
  });

  test("a heartbeat response triggers the retransmission of lost appends", () => {
    for (const limits of [{}, { inflightMessages: 2 }]) {
      const network = leaderOf({ limits, lost: "appends" });
      proposeAll(network, ABC);
      network.heal();
      assert.deepEqual(network.member(2n).disk.state, []);
      network.tick(2, [1n]);
      assert.deepEqual(network.member(2n).disk.state, ABC);
      assert.equal(network.member(1n).core.status.commit, 4);
      assert.equal(progressOf(network).state, "replicate");
    }
  });

  test("a heartbeat response also recovers from lost append responses", () => {
    const network = leaderOf({ lost: "responses" });
    proposeAll(network, ABC);
    network.heal();
    network.tick(1, [1n]);
    const { match, inflights } = progressOf(network);
    assert.deepEqual([match, inflights.count, network.member(1n).core.status.commit], [4, 0, 4]);
  });

  test("reportUnreachable() resumes probing from the match index", () => {
    const network = leaderOf({ lost: "appends" });
    proposeAll(network, ABC);
    assert.equal(progressOf(network).next, 5);
    network.member(1n).core.reportUnreachable(2n);
    assert.deepEqual([progressOf(network).state, progressOf(network).next], ["probe", 2]);
    network.forgetSent();
    proposeAll(network, ["d", "e"]);
    assert.deepEqual(sizesOf(network), [4], "one append until it is answered");
    network.heal();
    network.tick(2, [1n]);
    assert.deepEqual(network.member(2n).disk.state, [...ABC, "d", "e"]);
  });

  test("reportUnreachable() does nothing for an unknown member, or on a follower", () => {
    const network = leaderOf({});
    network.member(1n).core.reportUnreachable(9n);
    network.member(2n).core.reportUnreachable(1n);
    assert.equal(progressOf(network).state, "replicate");
  });

  test("a stale rejection is ignored, and a current one starts probing", () => {
    const network = leaderOf({ lost: "appends" });
    proposeAll(network, ABC);
    const { core } = network.member(1n);
    const old = { kind: "appendResponse", from: 2n, to: 1n, term: 1, reject: true } as const;
    core.step({ ...old, index: 1, hint: { term: 0, index: 0 } });
    assert.deepEqual([progressOf(network).state, progressOf(network).next], ["replicate", 5]);
    core.step({ ...old, index: 3, hint: { term: 1, index: 1 } });
    assert.deepEqual([progressOf(network).state, progressOf(network).next], ["probe", 2]);
  });

  test("a follower gets the commit index with the next append, or immediately if none follows", () => {
    const network = leaderOf({});
    network.propose(1n, "a");
    network.settle();
    const appends = network
      .sentOf("append", { to: 2n })
      .map(({ entries, commit }) => [entries.length, commit]);
    assert.deepEqual(appends, [
      [1, 1],
      [0, 2],
    ]);
    assert.deepEqual(network.member(2n).disk.state, ["a"]);
  });
});
