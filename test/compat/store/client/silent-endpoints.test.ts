import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { type EtcdServer, startEtcd } from "../../../support/etcd/etcd.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { eventually, freePort, runBin } from "../../../support/process.ts";

/** Longer than the test timeout, so a client that waits for a silent endpoint fails the test. */
const NEVER_MS = 3_600_000;

function open(endpoints: readonly string[]): StoreClient {
  const limits = { dialTimeoutMs: NEVER_MS, callTimeoutMs: NEVER_MS, retriesMax: 0 };
  // A draw of 0 selects the first endpoint.
  return StoreClient.create({ endpoints, limits, random: { next: () => 0, uint64: () => 0n } });
}

suite("StoreClient with endpoints that accept connections but never respond", () => {
  let etcd: EtcdServer;

  before(async () => {
    etcd = await startEtcd();
  });
  after(() => etcd.stop());

  async function startSilent(): Promise<TcpProxy> {
    const proxy = await TcpProxy.start(etcd.endpoint);
    proxy.isMute = true;
    return proxy;
  }

  test("sends each pending write once to the responsive endpoint, and disconnects from the others", async () => {
    const signal = AbortSignal.timeout(30_000);
    await using first = await startSilent();
    await using second = await startSilent();
    await using good = await TcpProxy.start(etcd.endpoint);
    using client = open([first.endpoint, second.endpoint, `127.0.0.1:${await freePort()}`, good.endpoint]);
    await Promise.all(Array.from({ length: 10 }, () => client.put("counted", "1", { signal })));
    assert.equal((await client.get("counted", { signal })).kv?.version, 10);
    assert.deepEqual([first.accepted, second.accepted, good.accepted], [1, 1, 1]);
    await eventually(() => assert.deepEqual([first.closedByClient, second.closedByClient], [1, 1]));
  });

  test("starts a watch on the responsive endpoint", async () => {
    await using silent = await startSilent();
    using client = open([silent.endpoint, etcd.endpoint]);
    const watch = client.watch({ key: "a", signal: AbortSignal.timeout(30_000) })[Symbol.asyncIterator]();
    assert.equal((await watch.next()).value?.kind, "created");
    await watch.return?.();
  });

  test("disconnects from all of them when it is closed", async () => {
    await using first = await startSilent();
    await using second = await startSilent();
    using client = open([first.endpoint, second.endpoint]);
    const refused = assert.rejects(client.get("a", { signal: AbortSignal.timeout(30_000) }), {
      code: "Unreachable",
    });
    await eventually(() => assert.equal(second.accepted, 1));
    client.close();
    await refused;
    await eventually(() => assert.deepEqual([first.closedByClient, second.closedByClient], [1, 1]));
  });

  test("leaves no socket open, however early in a dial it is closed", async (t) => {
    await using silent = await startSilent();
    const sockets: Socket[] = [];
    const onSocket = (message: unknown) => sockets.push((message as { socket: Socket }).socket);
    subscribe("net.client.socket", onSocket);
    t.after(() => unsubscribe("net.client.socket", onSocket));
    for (let turns = 0; turns < 10; turns++) {
      const client = open([silent.endpoint]);
      const refused = assert.rejects(client.get("a", { signal: AbortSignal.timeout(30_000) }));
      for (let turn = 0; turn < turns; turn++) await new Promise((resolve) => setImmediate(resolve));
      client.close();
      await refused;
    }
    assert.ok(sockets.length > 0);
    await eventually(() => assert.ok(sockets.every((socket) => socket.closed)));
  });

  test("lets logctl exit during a stalled TLS handshake", async () => {
    await using silent = await startSilent();
    silent.hang();
    const flags = ["--endpoints", silent.endpoint.replace("http", "https"), "--command-timeout=1s"];
    const { code, stderr } = await runBin("logctl", ["get", "a", ...flags], { timeoutMs: 30_000 });
    assert.equal(code, 1);
    assert.match(stderr, /no connection within/);
  });
});
