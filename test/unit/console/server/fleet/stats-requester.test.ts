import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { statsRequestKey } from "../../../../../conf/fleet/keys.ts";
import { StatsRequester } from "../../../../../console/server/fleet/stats-requester.ts";
import { ClientError } from "../../../../../store/client/client-error.ts";
import type { KeyValue } from "../../../../../store/client/types.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { keyValue } from "../../../ctl/fleet/status-fixture.ts";

function fixture({ mayWrite = true } = {}) {
  const [clock, keys, calls] = [new SettlingClock(), new Map<string, KeyValue>(), [] as string[]];
  const header = { clusterId: 1n, memberId: 1n, revision: 1, raftTerm: 1 };
  const client: Parameters<StatsRequester["maintain"]>[0]["client"] = {
    leaseGrant: async (ttlSeconds) => ({ header, id: BigInt(calls.length + 1), ttlSeconds }),
    leaseKeepAlive: async (id) => {
      calls.push("renew");
      return { header, id, ttlSeconds: 15 };
    },
    put: async (key, value, { lease = 0n }) => {
      calls.push(String(value));
      if (!mayWrite)
        throw new ClientError("Rejected", "denied", {
          detail: "etcdserver: permission denied",
          retryable: false,
        });
      keys.set(String(key), { ...keyValue(String(key), value, 1), lease });
      return { header, prevKv: undefined };
    },
  };
  /** Calls maintain() for two pages at once, then advances the clock by five seconds. */
  const tick = async (requester: StatsRequester, hosts: number) => {
    const context = { client, clock, signal: new AbortController().signal };
    const request = { fleet: { prefix: "/p", revision: 1, keys }, hosts };
    await Promise.all([requester.maintain(context, request), requester.maintain(context, request)]);
    await clock.advance(5_000);
  };
  return { keys, calls, tick };
}

suite("StatsRequester.maintain()", () => {
  test("puts the key once, and again only when the fleet has grown by a tenth", async () => {
    const [{ calls, tick }, requester] = [fixture(), new StatsRequester()];
    for (const hosts of [0, 1_000, 1_001, 1_090, 2_000]) await tick(requester, hosts);
    assert.deepEqual(calls, ['{"everyMs":55000}', "renew", "renew", '{"everyMs":110000}']);
  });

  test("leaves another console's key alone, and takes over once it is gone", async () => {
    const [{ keys, calls, tick }, requester] = [fixture(), new StatsRequester()];
    await tick(new StatsRequester(), 5);
    await tick(requester, 5);
    assert.equal(calls.length, 1);
    keys.delete(statsRequestKey("/p"));
    await tick(requester, 5);
    assert.equal(calls.length, 2);
  });

  test("retries once a minute if the user lacks write permission", async () => {
    const [{ calls, tick }, requester] = [fixture({ mayWrite: false }), new StatsRequester()];
    for (let turn = 0; turn < 13; turn += 1) await tick(requester, 5);
    assert.equal(calls.length, 2);
  });
});
