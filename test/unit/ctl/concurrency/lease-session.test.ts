import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { LeaseSession } from "../../../../ctl/concurrency/lease-session.ts";
import { ClientError } from "../../../../store/client/client-error.ts";
import type { CallOptions } from "../../../../store/client/types.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";

const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
const STEP_MS = 100;

/** A 9 s lease, and a fake store whose response to renewals the test controls. */
async function harness() {
  const clock = new ManualClock();
  const store = {
    response: "renewed" as "renewed" | "gone" | "error" | "none",
    renewedAtMs: [] as number[],
    revoked: 0,
  };
  const client = {
    leaseGrant: async (ttlSeconds: number) => ({ header, id: 7n, ttlSeconds }),
    leaseKeepAlive: async (id: bigint, { signal }: CallOptions) => {
      if (store.response === "none") await clock.sleep(1e9, { signal });
      if (store.response === "error")
        throw new ClientError("Unreachable", "away", { detail: "away", retryable: true });
      store.renewedAtMs.push(clock.monotonicMs());
      return { header, id, ttlSeconds: store.response === "gone" ? 0 : 9 };
    },
    leaseRevoke: async () => {
      store.revoked++;
      return { header };
    },
  };
  const lease = await LeaseSession.grant(
    { client, clock },
    { ttlSeconds: 9, signal: new AbortController().signal },
  );
  const advanceUntil = async (atMs: number) => {
    while (clock.monotonicMs() < atMs) {
      clock.advance(STEP_MS);
      await nextTurn();
    }
  };
  return { store, lease, advanceUntil };
}

suite("LeaseSession", () => {
  test("renews every third of the TTL until it is released", async () => {
    const { store, lease, advanceUntil } = await harness();
    await advanceUntil(12_000);
    await lease.release();
    await lease.release();
    await advanceUntil(30_000);
    assert.deepEqual(
      [store.renewedAtMs, store.revoked, lease.lost.aborted],
      [[3000, 6000, 9000, 12_000], 1, false],
    );
  });

  test("is lost as soon as the store reports that the lease is gone", async () => {
    const { store, lease, advanceUntil } = await harness();
    store.response = "gone";
    await advanceUntil(3000);
    assert.equal(lease.lost.aborted, true);
  });

  for (const response of ["error", "none"] as const) {
    test(`is lost one TTL after the last renewal, with the response: ${response}`, async () => {
      const { store, lease, advanceUntil } = await harness();
      await advanceUntil(3000);
      store.response = response;
      await advanceUntil(11_900);
      assert.equal(lease.lost.aborted, false);
      await advanceUntil(12_000);
      assert.equal(lease.lost.aborted, true);
    });
  }

  test("survives a store outage shorter than the TTL", async () => {
    const { store, lease, advanceUntil } = await harness();
    store.response = "error";
    await advanceUntil(8000);
    store.response = "renewed";
    await advanceUntil(20_000);
    assert.equal(lease.lost.aborted, false);
  });
});
