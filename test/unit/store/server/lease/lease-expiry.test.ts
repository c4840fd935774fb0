import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { ReplicatedLessor } from "../../../../../store/lease/lessor.ts";
import { StoreError } from "../../../../../store/proto/errors.ts";
import { LeaseRevokeRequest } from "../../../../../store/proto/gen/rpc.ts";
import type { RaftStatus, SoftState } from "../../../../../store/raft/types.ts";
import { LeaseExpiry } from "../../../../../store/server/lease/lease-expiry.ts";
import { MemBackend } from "../../../../support/fakes/mem-backend.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";

const PAUSE_MS = 1_000;

/** A LeaseExpiry with a real lessor, on a fake replica whose role and term the test sets. */
class ExpiryFixture {
  readonly clock = new SettlingClock();
  readonly lessor = new ReplicatedLessor(new MemBackend(), { minTtlSeconds: 1 });
  readonly proposed: { readonly id: bigint; readonly leaderTerm: number | undefined }[] = [];
  readonly #listeners = new Set<(state: SoftState) => void>();
  #role: RaftStatus["role"] = "follower";
  #term = 1;
  /** Resolves when a quorum confirms this member's leadership. */
  confirm: () => Promise<void> = () => Promise.resolve();
  propose: (id: bigint) => Promise<void> = () => Promise.resolve();
  readonly expiry: LeaseExpiry;

  constructor() {
    const self = this;
    this.expiry = new LeaseExpiry({
      replica: {
        get status() {
          return self.status;
        },
        onLeadership: (listener) => {
          this.#listeners.add(listener);
          return () => void this.#listeners.delete(listener);
        },
        readIndex: () => this.confirm(),
      },
      lessor: this.lessor,
      proposals: {
        propose: async (kind, bytes, { leaderTerm }) => {
          assert.equal(kind, "leaseRevoke");
          const { ID } = LeaseRevokeRequest.decode(bytes);
          this.proposed.push({ id: ID, leaderTerm });
          await this.propose(ID);
          return { kind: "done", revision: 1, response: Buffer.alloc(0) };
        },
      },
      clock: this.clock,
      logger: pino({ level: "silent" }),
      pauseMs: PAUSE_MS,
    });
  }

  get status(): RaftStatus {
    return {
      id: 1n,
      role: this.#role,
      term: this.#term,
      leader: this.#role === "leader" ? 1n : 2n,
      vote: 0n,
      commit: 1,
      applied: 1,
      lastIndex: 1,
      isLearner: false,
      transferee: 0n,
    };
  }

  become(role: RaftStatus["role"], term: number): void {
    this.#role = role;
    this.#term = term;
    for (const listener of this.#listeners) listener(this.status);
  }

  /** `ttl` is in seconds. */
  grant(id: bigint, ttl: number): void {
    this.lessor.grant(id, ttl);
  }
}

test("LeaseExpiry starts the TTLs when it becomes leader, and revokes expired leases in that term", async () => {
  const fixture = new ExpiryFixture();
  await using expiry = fixture.expiry;
  fixture.grant(7n, 5);
  await fixture.clock.advance(60_000);
  assert.deepEqual(fixture.proposed, []);
  fixture.become("leader", 3);
  await fixture.clock.advance(4_900);
  assert.deepEqual(fixture.proposed, []);
  await fixture.clock.advance(700);
  assert.deepEqual(fixture.proposed, [{ id: 7n, leaderTerm: 3 }]);
  await expiry.close();
});

test("LeaseExpiry resets every deadline when the same member is re-elected", async () => {
  const fixture = new ExpiryFixture();
  await using _ = fixture.expiry;
  fixture.grant(7n, 5);
  fixture.become("leader", 3);
  await fixture.clock.advance(4_000);
  fixture.become("follower", 4);
  await fixture.clock.advance(100);
  fixture.become("leader", 5);
  await fixture.clock.advance(4_900);
  assert.deepEqual(fixture.proposed, []);
  await fixture.clock.advance(700);
  assert.deepEqual(fixture.proposed, [{ id: 7n, leaderTerm: 5 }]);
});

test("LeaseExpiry revokes nothing until a quorum confirms its leadership in the current term", async () => {
  const fixture = new ExpiryFixture();
  await using _ = fixture.expiry;
  const confirmed = Promise.withResolvers<void>();
  fixture.confirm = () => confirmed.promise;
  fixture.grant(7n, 5);
  fixture.become("leader", 3);
  await fixture.clock.advance(10_000);
  assert.deepEqual(fixture.proposed, []);
  // Deposed and re-elected, so the confirmation is from an earlier term.
  fixture.become("follower", 4);
  fixture.become("leader", 5);
  confirmed.resolve();
  await fixture.clock.advance(4_000);
  assert.deepEqual(fixture.proposed, []);
});

test("LeaseExpiry retries a failed confirmation and a failed revocation", async () => {
  const fixture = new ExpiryFixture();
  await using _ = fixture.expiry;
  let confirmations = 0;
  fixture.confirm = async () => {
    confirmations += 1;
    if (confirmations === 1) throw new StoreError("Timeout");
  };
  fixture.propose = async () => {
    if (fixture.proposed.length === 1) throw new StoreError("NotLeader");
  };
  fixture.grant(7n, 5);
  fixture.become("leader", 3);
  await fixture.clock.advance(20_000);
  assert.ok(fixture.proposed.length >= 2, `proposed ${fixture.proposed.length} times`);
});

test("LeaseExpiry extends every lease after a process pause, during which renewals were missed", async () => {
  const fixture = new ExpiryFixture();
  await using _ = fixture.expiry;
  fixture.grant(7n, 5);
  fixture.become("leader", 3);
  await fixture.clock.advance(1_000);
  fixture.clock.jump(30_000);
  await fixture.clock.advance(4_500);
  assert.deepEqual(fixture.proposed, []);
  await fixture.clock.advance(1_500);
  assert.deepEqual(fixture.proposed, [{ id: 7n, leaderTerm: 3 }]);
});
