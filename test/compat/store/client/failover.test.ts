import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient, type StoreClientOptions } from "../../../../store/client/client.ts";
import { ClientError } from "../../../../store/client/client-error.ts";
import { type RunningStore, STORES } from "../../../support/etcd/stores.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { freePort } from "../../../support/process.ts";

const signal = AbortSignal.timeout(240_000);
const LIMITS = {
  backoffBaseMs: 5,
  backoffMaxMs: 50,
  dialTimeoutMs: 500,
  // A busy machine must not affect which endpoint is used.
  dialAloneMs: 60_000,
  tryTimeoutMs: 400,
  callTimeoutMs: 8_000,
};

function open(endpoints: readonly string[], options: Partial<StoreClientOptions> = {}): StoreClient {
  // The first draw selects the first endpoint. Later draws are backoff jitter.
  const draws = [0];
  const random = { next: () => draws.pop() ?? 0.5, uint64: () => 0n };
  return StoreClient.create({ endpoints, limits: LIMITS, random, ...options });
}

for (const { name, start } of STORES) {
  suite(`StoreClient's failover against ${name}`, () => {
    let store: RunningStore;
    let direct: StoreClient;

    before(async () => {
      store = await start();
      direct = StoreClient.create({ endpoints: [store.endpoint] });
    });
    after(async () => {
      direct.close();
      await store[Symbol.asyncDispose]();
    });

    test("reads and writes go to the next endpoint when one refuses connections", async () => {
      using client = open([`127.0.0.1:${await freePort()}`, store.endpoint]);
      await client.put("refused", "1", { signal });
      assert.equal((await client.get("refused", { signal })).kv?.value.toString(), "1");
    });

    test("it stays on a working endpoint, with one connection", async () => {
      await using one = await TcpProxy.start(store.endpoint);
      await using other = await TcpProxy.start(store.endpoint);
      // On a busy machine, a slow dial or response would otherwise cause a failover.
      using client = open([one.endpoint, other.endpoint], {
        limits: { dialAloneMs: 60_000, tryTimeoutMs: 20_000, callTimeoutMs: 30_000 },
      });
      await Promise.all(Array.from({ length: 50 }, (_, i) => client.put(`stay/${i}`, "1", { signal })));
      for (let i = 0; i < 50; i++) await client.get(`stay/${i}`, { signal });
      assert.deepEqual([one.accepted, other.accepted], [1, 0]);
    });

    test("a read that times out is retried on another endpoint", async () => {
      await using silent = await TcpProxy.start(store.endpoint);
      using client = open([silent.endpoint, store.endpoint]);
      await client.put("silent", "1", { signal });
      silent.hang();
      assert.equal((await client.get("silent", { signal })).kv?.value.toString(), "1");
    });

    test("it reports each disconnect, each reconnect, and the new endpoint", async () => {
      await using one = await TcpProxy.start(store.endpoint);
      await using other = await TcpProxy.start(store.endpoint);
      const events: string[] = [];
      const broken = Promise.withResolvers<void>();
      using client = open([one.endpoint, other.endpoint], {
        onConnectionState: ({ kind, endpoint }) => {
          events.push(`${kind} ${endpoint}`);
          if (kind === "disconnected") broken.resolve();
        },
      });
      await client.get("a", { signal });
      one.cut();
      await broken.promise;
      await client.get("a", { signal });
      one.hang();
      await client.get("a", { signal });
      const [connected, disconnected] = [`connected ${one.endpoint}`, `disconnected ${one.endpoint}`];
      assert.deepEqual(events, [
        ...[connected, disconnected, connected, disconnected],
        `connected ${other.endpoint}`,
      ]);
    });

    test("a write without a response is not retried, and the error says so", async () => {
      await using silent = await TcpProxy.start(store.endpoint);
      using client = open([silent.endpoint, store.endpoint]);
      await client.put("once", "before", { signal });
      silent.hang();
      await assert.rejects(client.put("once", "lost", { signal }), (error) => {
        assert.ok(error instanceof ClientError);
        assert.equal(error.code, "DeadlineExceeded");
        assert.equal(error.retryable, false);
        assert.match(
          error.message,
          /^The request to put key "once" at http\S+ may or may not have been applied/,
        );
        assert.match(error.message, /was not retried: no response before the deadline$/);
        return true;
      });
      const { kv } = await direct.get("once", { signal });
      assert.equal(kv?.version, 1);
    });

    test("a write goes to the next endpoint when the first accepts connections but stays silent", async () => {
      await using silent = await TcpProxy.start(store.endpoint);
      silent.hang();
      using client = open([silent.endpoint, store.endpoint], { limits: { ...LIMITS, dialTimeoutMs: 200 } });
      await client.put("greeting", "1", { signal });
      assert.equal((await direct.get("greeting", { signal })).kv?.version, 1);
    });

    test("each write is applied at most once while connections are being cut", async () => {
      await using proxy = await TcpProxy.start(store.endpoint);
      using client = open([proxy.endpoint]);
      let acknowledged = 0;
      let unknown = 0;
      for (let i = 0; i < 200; i++) {
        if (i % 9 === 0) setImmediate(() => proxy.cut());
        try {
          await client.put("counted", `${i}`, { signal });
          acknowledged += 1;
        } catch (error) {
          assert.ok(error instanceof ClientError && !error.retryable, `${error}`);
          unknown += 1;
        }
      }
      const version = (await direct.get("counted", { signal })).kv?.version ?? 0;
      assert.ok(version >= acknowledged, `version ${version}, ${acknowledged} acknowledged`);
      assert.ok(version <= acknowledged + unknown, `version ${version}, ${unknown} unknown`);
      assert.ok(proxy.accepted > 10, `${proxy.accepted} connections`);
    });

    test("reads continue across a kill and restart of the store", async () => {
      using client = open([store.endpoint], {
        limits: { ...LIMITS, tryTimeoutMs: 10_000, callTimeoutMs: 60_000, retriesMax: 10_000 },
      });
      await client.put("kept", "1", { signal });
      await store.kill();
      const reading = client.get("kept", { signal });
      await store.restart();
      assert.equal((await reading).kv?.value.toString(), "1");
    });

    test("a call always fails at its deadline", async () => {
      await using silent = await TcpProxy.start(store.endpoint);
      silent.hang();
      using client = open([silent.endpoint], {
        limits: { ...LIMITS, dialTimeoutMs: 100, callTimeoutMs: 600 },
      });
      await assert.rejects(client.get("a", { signal }), {
        code: "Unreachable",
        message: /^Cannot read key "a": no endpoint responded; tried http.* \(no connection within \d+ ms\)$/,
      });
    });
  });
}
