import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";
import { splitHostPort } from "../../../base/net/address.ts";
import { Dialer } from "../../../kafka/connection/dial.ts";
import { FakeCluster } from "../logagent/outputs/kafka/fake-cluster.ts";
import { testDeps } from "../logagent/outputs/recorded-file.ts";
import { sinkOptions } from "../logagent/outputs/sink-options.ts";

const soon = () => ({ signal: AbortSignal.timeout(20_000) });

test("Dialer.dial() passes over an address that accepts and stays silent, and closes that connection", async (t) => {
  await using cluster = await FakeCluster.start();
  const { port } = splitHostPort(cluster.brokers[0] ?? "");
  await using silent = createServer().listen(port, "127.0.0.2");
  await once(silent, "listening");
  const closed = once(silent, "connection").then(([socket]) => once(socket.resume(), "close"));
  t.mock.method(dns.promises, "lookup", async () => [{ address: "127.0.0.2" }, { address: "127.0.0.1" }]);
  const dialer = new Dialer(sinkOptions({ requestTimeoutMs: 10 ** 9 }), testDeps());
  assert.equal((await dialer.dial({ host: "half-silent.test", port }, soon())).clusterId, "fake");
  await closed;
});

test("Dialer.dial() names the connection limit, and suspects TLS only if it has never reached the broker", async () => {
  await using cluster = await FakeCluster.start();
  const address = splitHostPort(cluster.brokers[0] ?? "");
  const dialer = new Dialer(sinkOptions({}), testDeps());
  await dialer.dial(address, soon());
  cluster.isFull = true;
  await assert.rejects(dialer.dial(address, soon()), { message: /^(?!.*tls).*connection limit/i });
  for (const enabled of [false, true]) {
    const fresh = new Dialer(sinkOptions({ tls: { enabled } }), testDeps());
    await assert.rejects(fresh.dial(address, soon()), { message: /connection limit.*sink\.tls/ });
  }
});
