import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { StoreError } from "../../../../store/proto/errors.ts";
import type { ProposeOutcome } from "../../../../store/raft/types.ts";
import { WaitingProposals } from "../../../../store/replica/waiting-proposals.ts";

const forever = new AbortController().signal;
const DONE = { kind: "done", revision: 1, response: new Uint8Array(0) } as const;

/** WaitingProposals with a fake core that returns `outcome`. */
class Fixture {
  readonly proposals = new WaitingProposals();
  readonly sent: bigint[] = [];
  outcome: ProposeOutcome | "notLeader" = "accepted";

  add(requestId: bigint, { nowMs = 0, signal = forever }: { nowMs?: number; signal?: AbortSignal } = {}) {
    return this.proposals.add(requestId, {
      send: () => {
        this.sent.push(requestId);
        return this.outcome;
      },
      nowMs,
      deadlineMs: nowMs + 100,
      caller: { signal },
    });
  }

  /** Returns the request ids sent to the core since the last call. */
  takeSent(): readonly bigint[] {
    return this.sent.splice(0);
  }
}

suite("WaitingProposals", () => {
  test("add() sends a proposal to the core immediately, and settle() resolves it", async () => {
    const fixture = new Fixture();
    const [first, second] = [fixture.add(1n), fixture.add(2n)];
    assert.deepEqual(fixture.takeSent(), [1n, 2n]);
    fixture.proposals.settle(2n, { ...DONE, revision: 7 });
    fixture.proposals.settle(9n, DONE);
    assert.deepEqual(await second, { ...DONE, revision: 7 });
    assert.equal(fixture.proposals.size, 1);
    fixture.proposals.settle(1n, DONE);
    assert.deepEqual(await first, DONE);
  });

  for (const outcome of ["noLeader", "transferring"] as const) {
    test(`queues proposals on "${outcome}", and sends them later, once and in order`, () => {
      const fixture = new Fixture();
      fixture.outcome = outcome;
      for (const id of [3n, 1n, 2n]) void fixture.add(id);
      assert.deepEqual(fixture.takeSent(), [3n], "the others would overtake it");
      fixture.proposals.sendUnsent();
      assert.deepEqual(fixture.takeSent(), [3n]);
      fixture.outcome = "accepted";
      void fixture.add(4n);
      assert.deepEqual(fixture.takeSent(), [], "the first of them is still to be sent");
      fixture.proposals.sendUnsent();
      assert.deepEqual(fixture.takeSent(), [3n, 1n, 2n, 4n]);
      fixture.outcome = outcome;
      fixture.proposals.sendUnsent();
      assert.deepEqual(fixture.takeSent(), [], "what the core has taken is never given again");
      assert.equal(fixture.proposals.size, 4);
      fixture.outcome = "accepted";
      void fixture.add(5n);
      assert.deepEqual(fixture.takeSent(), [5n]);
    });
  }

  test("sendUnsent() stops at the first proposal that is not accepted, and resumes there", () => {
    const fixture = new Fixture();
    fixture.outcome = "noLeader";
    for (const id of [1n, 2n, 3n]) void fixture.add(id);
    fixture.takeSent();
    const outcomes: ProposeOutcome[] = ["accepted", "noLeader"];
    Object.defineProperty(fixture, "outcome", { get: () => outcomes.shift() ?? "accepted" });
    fixture.proposals.sendUnsent();
    assert.deepEqual(fixture.takeSent(), [1n, 2n]);
    fixture.proposals.sendUnsent();
    assert.deepEqual(fixture.takeSent(), [2n, 3n]);
  });

  for (const [outcome, code] of [
    ["tooManyUncommitted", "TooManyRequests"],
    ["removed", "Stopped"],
    ["notLeader", "NotLeader"],
  ] as const) {
    test(`rejects with ${code} on "${outcome}", both on the first attempt and on a retry`, async () => {
      const fixture = new Fixture();
      fixture.outcome = outcome;
      await assert.rejects(fixture.add(1n), { code });
      fixture.outcome = "noLeader";
      const waiting = fixture.add(2n);
      fixture.outcome = outcome;
      fixture.proposals.sendUnsent();
      await assert.rejects(waiting, { code });
      assert.equal(fixture.proposals.size, 0);
      fixture.outcome = "accepted";
      void fixture.add(3n);
      assert.equal(fixture.takeSent().at(-1), 3n, "it counts as unsent no more");
    });
  }

  test("expire() rejects only overdue proposals, sent or not, with the error for their start time", async () => {
    const fixture = new Fixture();
    const sent = fixture.add(1n, { nowMs: 10 });
    fixture.outcome = "noLeader";
    const unsent = fixture.add(2n, { nowMs: 20 });
    void fixture.add(3n, { nowMs: 30 });
    const requests: number[] = [];
    const errorFor = (sinceMs: number) => {
      requests.push(sinceMs);
      return new StoreError(sinceMs === 10 ? "Timeout" : "TimeoutLeaderFail");
    };
    fixture.proposals.expire(109, errorFor);
    assert.equal(fixture.proposals.size, 3);
    fixture.proposals.expire(120, errorFor);
    await assert.rejects(sent, { code: "Timeout" });
    await assert.rejects(unsent, { code: "TimeoutLeaderFail" });
    assert.deepEqual([requests, fixture.proposals.size], [[10, 20], 1]);
    fixture.takeSent();
    fixture.outcome = "accepted";
    fixture.proposals.sendUnsent();
    assert.deepEqual(fixture.takeSent(), [3n], "what has expired is not sent");
  });

  test("an aborted proposal is never sent, and the outcome of one already sent is ignored", async () => {
    const fixture = new Fixture();
    const controller = new AbortController();
    const reason = new Error("gone");
    const sent = fixture.add(1n, { signal: controller.signal });
    fixture.outcome = "noLeader";
    const unsent = fixture.add(2n, { signal: controller.signal });
    fixture.takeSent();
    controller.abort(reason);
    await assert.rejects(sent, reason);
    await assert.rejects(unsent, reason);
    assert.equal(fixture.proposals.size, 0);
    fixture.proposals.settle(1n, DONE);
    fixture.outcome = "accepted";
    fixture.proposals.sendUnsent();
    void fixture.add(3n);
    assert.deepEqual(fixture.takeSent(), [3n]);
  });

  test("rejectUnsent() rejects unsent proposals, and lets the others finish", async () => {
    const fixture = new Fixture();
    const sent = fixture.add(1n);
    fixture.outcome = "noLeader";
    const unsent = [fixture.add(2n), fixture.add(3n)];
    const error = new StoreError("Stopped");
    fixture.proposals.rejectUnsent(error);
    for (const call of unsent) await assert.rejects(call, error);
    assert.equal(fixture.proposals.size, 1);
    fixture.proposals.settle(1n, DONE);
    await sent;
  });

  test("rejectAll() rejects everything, and nothing of it is sent", async () => {
    const fixture = new Fixture();
    const sent = fixture.add(1n);
    fixture.outcome = "noLeader";
    const unsent = fixture.add(2n);
    fixture.takeSent();
    const error = new StoreError("Stopped");
    fixture.proposals.rejectAll(error);
    for (const call of [sent, unsent]) await assert.rejects(call, error);
    fixture.outcome = "accepted";
    fixture.proposals.sendUnsent();
    assert.deepEqual([fixture.takeSent(), fixture.proposals.size], [[], 0]);
  });

  test("settle() ignores another member's id that has the same counter", async () => {
    const fixture = new Fixture();
    const own = fixture.add((1n << 48n) | 5n);
    fixture.proposals.settle((2n << 48n) | 5n, { ...DONE, revision: 7 });
    fixture.proposals.settle((1n << 48n) | 5n, DONE);
    assert.deepEqual(await own, DONE);
  });

  test("a duplicate request id trips an invariant", () => {
    const fixture = new Fixture();
    void fixture.add(1n);
    assert.throws(() => fixture.add(1n), /request id 1 is used once/);
  });
});
