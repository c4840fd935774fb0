import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import type { CallHandler } from "../../../../../store/peer/peer-call.ts";
import { StoreError, type StoreErrorCode } from "../../../../../store/proto/errors.ts";
import type { SoftState } from "../../../../../store/raft/types.ts";
import { createCallLeader } from "../../../../../store/server/peers/call-leader.ts";
import { callMember } from "../../../../../store/server/peers/call-member.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { TestMember } from "../../peer/peer-fixture.ts";
import { ClusterFixture, started } from "../cluster-fixture.ts";

const { signal } = new AbortController();
const CALL = { method: "what", body: Buffer.from("ever") };
const unexpected = () => assert.fail("unexpected call");

/** A fake replica for member 1n, whose leader the test sets. */
function memberAmong(members = [started(1n), started(2n), started(3n)]) {
  const fixture = new ClusterFixture([started(1n)]);
  const listeners = new Set<(state: SoftState) => void>();
  return {
    memberId: 1n,
    state: { members },
    get status() {
      return fixture.replica.status;
    },
    onLeadership: (listener: (state: SoftState) => void) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
    listeners,
    follow(leader: bigint) {
      fixture.leader = leader;
      for (const listener of listeners) listener(fixture.replica.status);
    },
  };
}

test("createCallLeader() calls the leader at its peer URLs, and returns its response", async () => {
  const handle: CallHandler = async ({ method, body }) => {
    if (method === "refused") throw new StoreError("MemberNotFound");
    return Buffer.concat([body, Buffer.from(" and more")]);
  };
  await using leader = await TestMember.start(2n, { onCall: handle });
  const replica = memberAmong([{ ...started(2n), peerUrls: ["http://127.0.0.1:1", leader.url] }]);
  replica.follow(2n);
  const callLeader = createCallLeader({
    replica,
    handle: unexpected,
    callMember,
    timeoutMs: 5_000,
    clock: systemClock,
  });
  assert.equal((await callLeader(CALL, { signal })).toString(), "ever and more");
  await assert.rejects(callLeader({ ...CALL, method: "refused" }, { signal }), {
    message: "etcdserver: member not found",
  });
  assert.equal(replica.listeners.size, 0);
});

test("createCallLeader() handles the call locally if this member is the leader", async () => {
  const replica = memberAmong();
  const handle: CallHandler = async () => Buffer.from("mine");
  const callLeader = createCallLeader({
    replica,
    handle,
    callMember: unexpected,
    timeoutMs: 5_000,
    clock: new SettlingClock(),
  });
  assert.equal((await callLeader(CALL, { signal })).toString(), "mine");
});

test("createCallLeader() retries errors caused by a leader change", async () => {
  for (const code of ["NotLeader", "NoLeader", "LeaderChanged", "Timeout", "Stopped"] as StoreErrorCode[]) {
    const replica = memberAmong();
    replica.follow(2n);
    const clock = new SettlingClock();
    let tries = 0;
    const callLeader = createCallLeader({
      replica,
      handle: unexpected,
      callMember: async () => {
        tries += 1;
        if (tries < 3) throw new StoreError(code);
        return Buffer.alloc(0);
      },
      timeoutMs: 5_000,
      clock,
    });
    const requests = callLeader(CALL, { signal });
    await clock.advance(1_000);
    await requests;
    assert.equal(tries, 3, code);
  }
});

test("createCallLeader() switches to a new leader immediately, abandoning a pending call", async () => {
  const replica = memberAmong();
  const clock = new SettlingClock();
  const requests: bigint[] = [];
  const callLeader = createCallLeader({
    replica,
    handle: unexpected,
    callMember: ({ peerUrls }, _, options) => {
      const id = replica.state.members.find((member) => member.peerUrls === peerUrls)?.id ?? 0n;
      requests.push(id);
      if (id === 3n) return Promise.resolve(Buffer.from("three"));
      return new Promise((_resolve, reject) =>
        options.signal.addEventListener("abort", () => reject(options.signal.reason), { once: true }),
      );
    },
    timeoutMs: 5_000,
    clock,
  });
  replica.follow(2n);
  const response = callLeader(CALL, { signal });
  await clock.advance(0);
  replica.follow(0n);
  await clock.advance(0);
  replica.follow(3n);
  await clock.advance(0);
  assert.equal((await response).toString(), "three");
  assert.deepEqual(requests, [2n, 3n]);
  assert.equal(replica.listeners.size, 0);
});

test("createCallLeader() times out with etcd's errors: no leader, or request timed out", async () => {
  const replica = memberAmong();
  const clock = new SettlingClock();
  const callLeader = createCallLeader({
    replica,
    handle: unexpected,
    callMember: async () => {
      throw new StoreError("NotLeader");
    },
    timeoutMs: 1_000,
    clock,
  });
  for (const [leader, message] of [
    [0n, "etcdserver: no leader"],
    [2n, "etcdserver: request timed out"],
  ] as const) {
    replica.follow(leader);
    const requests = assert.rejects(callLeader(CALL, { signal }), { message });
    await clock.advance(2_000);
    await requests;
  }
});

test("createCallLeader() rejects when its signal aborts", async () => {
  const replica = memberAmong();
  replica.follow(0n);
  const call = new AbortController();
  const clock = new SettlingClock();
  const callLeader = createCallLeader({
    replica,
    handle: unexpected,
    callMember: unexpected,
    timeoutMs: 1_000,
    clock,
  });
  const gone = new Error("the client is gone");
  const requests = assert.rejects(callLeader(CALL, call), gone);
  await clock.advance(10);
  call.abort(gone);
  await requests;
  assert.equal(replica.listeners.size, 0);
});
