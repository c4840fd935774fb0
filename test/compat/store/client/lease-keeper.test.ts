import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { LeaseKeeper, type LeaseState } from "../../../../store/client/lease-keeper.ts";
import { type RunningStore, STORES } from "../../../support/etcd/stores.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { eventually } from "../../../support/process.ts";

const signal = AbortSignal.timeout(240_000);
const LIMITS = { backoffBaseMs: 10, backoffMaxMs: 100, dialTimeoutMs: 500, tryTimeoutMs: 1_000 };

for (const { name, start } of STORES) {
  suite(`LeaseKeeper against ${name}`, () => {
    let store: RunningStore;
    let client: StoreClient;

    before(async () => {
      store = await start();
      client = StoreClient.create({ endpoints: [store.endpoint], limits: LIMITS });
    });
    after(async () => {
      client.close();
      await store[Symbol.asyncDispose]();
    });

    test("renews on a persistent stream, also concurrently and after a disconnect, and releases it on close", async () => {
      await using proxy = await TcpProxy.start(store.endpoint);
      using own = StoreClient.create({ endpoints: [proxy.endpoint], limits: LIMITS });
      const { id } = await client.leaseGrant(600, { signal });
      const renew = async (lease: bigint) =>
        (await own.leaseKeepAlive(lease, { signal, keepsStream: true })).ttlSeconds;
      assert.deepEqual([await renew(id), await renew(id + 1n), await renew(id)], [600, 0, 600]);
      assert.deepEqual(await Promise.all([id, id + 1n, id].map(renew)), [600, 0, 600]);
      proxy.cut();
      assert.equal(await renew(id), 600);
      const closed = proxy.closedByClient;
      own.close();
      await eventually(() => assert.equal(proxy.closedByClient, closed + 1));
    });

    test("gets a longer TTL when there are many leases, but only if it opts in and only from logstore", async () => {
      await using full = await start();
      using own = StoreClient.create({ endpoints: [full.endpoint] });
      await Promise.all(Array.from({ length: 300 }, () => own.leaseGrant(600, { signal })));
      const granted = async (mayBeLonger: boolean) => {
        await using keeper = LeaseKeeper.start({ client: own, ttlSeconds: 5, mayBeLonger });
        return (await own.leaseTimeToLive(await keeper.held({ signal }), { signal })).grantedTtlSeconds;
      };
      assert.deepEqual([await granted(false), await granted(true)], [5, name === "logstore" ? 10 : 5]);
    });

    test("keeps a lease beyond its TTL, and revokes it when it is closed", async () => {
      const states: LeaseState[] = [];
      const keeper = LeaseKeeper.start({ client, ttlSeconds: 2, onState: (state) => states.push(state) });
      const id = await keeper.held({ signal });
      await client.put("alive", "1", { lease: id, signal });
      const grantedAtMs = performance.now();
      await eventually(
        async () => {
          assert.equal((await client.get("alive", { signal })).kv?.lease, id);
          assert.ok(performance.now() - grantedAtMs > 2_500);
        },
        { intervalMs: 200 },
      );
      assert.deepEqual(states, [{ kind: "held", id, ttlSeconds: 2 }]);
      await keeper.close({ signal });
      assert.equal(keeper.id, undefined);
      assert.equal((await client.get("alive", { signal })).kv, undefined);
      await keeper.close({ signal });
      await assert.rejects(keeper.held({ signal }), /closed/);
    });

    test("reports a lost lease, and grants a new one", async () => {
      const states: LeaseState[] = [];
      await using keeper = LeaseKeeper.start({
        client,
        ttlSeconds: 2,
        onState: (state) => states.push(state),
      });
      const first = await keeper.held({ signal });
      await client.leaseRevoke(first, { signal });
      const second = await eventually(() => {
        assert.ok(keeper.id !== undefined && keeper.id !== first);
        return keeper.id;
      });
      assert.deepEqual(
        states.map((state) => [state.kind, state.id]),
        [
          ["held", first],
          ["lost", first],
          ["held", second],
        ],
      );
      assert.equal((await client.leaseTimeToLive(second, { signal })).grantedTtlSeconds, 2);
    });

    test("reportLost() grants a new lease immediately", async () => {
      await using keeper = LeaseKeeper.start({ client, ttlSeconds: 3_600 });
      const first = await keeper.held({ signal });
      await client.leaseRevoke(first, { signal });
      keeper.reportLost(first);
      const second = await eventually(() => {
        assert.ok(keeper.id !== undefined && keeper.id !== first);
        return keeper.id;
      });
      keeper.reportLost(first);
      assert.equal(await keeper.held({ signal }), second);
    });

    test("keeps the lease across disconnects and a kill of the store", async () => {
      await using proxy = await TcpProxy.start(store.endpoint);
      using cut = StoreClient.create({ endpoints: [proxy.endpoint], limits: LIMITS });
      const states: LeaseState[] = [];
      await using keeper = LeaseKeeper.start({
        client: cut,
        ttlSeconds: 4,
        onState: (state) => states.push(state),
      });
      const id = await keeper.held({ signal });
      proxy.cut();
      await store.kill();
      await store.restart();
      const renewedAtMs = performance.now();
      await eventually(
        async () => {
          assert.ok(performance.now() - renewedAtMs > 4_500);
          assert.ok((await client.leaseTimeToLive(id, { signal })).ttlSeconds >= 0);
        },
        { intervalMs: 500, timeoutMs: 20_000 },
      );
      assert.deepEqual(
        states.map((state) => state.kind),
        ["held"],
      );
    });

    test("waits for a store that is not up yet, and reports the error", async () => {
      await using proxy = await TcpProxy.start(store.endpoint);
      proxy.cut({ refuse: true });
      using offline = StoreClient.create({
        endpoints: [proxy.endpoint],
        limits: { ...LIMITS, callTimeoutMs: 200 },
      });
      const errors: string[] = [];
      await using keeper = LeaseKeeper.start({
        client: offline,
        ttlSeconds: 60,
        onError: (message) => errors.push(message),
      });
      await eventually(() => assert.ok(errors.length > 0));
      assert.match(errors[0] ?? "", /^Cannot grant a lease of 60 s: no endpoint responded/);
      await assert.rejects(keeper.held({ signal: AbortSignal.abort(new Error("enough")) }), /enough/);
      proxy.heal();
      assert.ok((await keeper.held({ signal })) > 0n);
    });
  });
}
