import assert from "node:assert/strict";
import dns from "node:dns";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { chooseTarget } from "../../../../../store/proxy/gateway/choose-target.ts";
import { type RunningProxy, startProxy } from "../../../../compat/proxy/proxy-fixture.ts";
import { startDnsServer } from "../../../../support/fakes/dns-server.ts";
import { freePort } from "../../../../support/process.ts";

/** A server that responds with its name and the client's bytes after the client half-closes. */
async function startEcho(name: string, port = 0) {
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    let got = "";
    socket.on("data", (piece) => (got += piece)).on("error", () => socket.destroy());
    socket.on("end", () => socket.end(name + got));
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  const bound = (server.address() as AddressInfo).port;
  return { port: bound, address: `127.0.0.1:${bound}`, [Symbol.dispose]: () => void server.close() };
}

function exchange({ address }: RunningProxy, request = ""): Promise<string> {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
  return text(socket.end(request)).catch(() => "");
}

test("the gateway picks members round-robin, and forwards all bytes after a half-close", async () => {
  using a = await startEcho("a");
  using b = await startEcho("b");
  await using gateway = await startProxy("gateway", [
    `--endpoints=http://${a.address}`,
    "--endpoints",
    b.address,
  ]);
  assert.deepEqual(
    [await exchange(gateway), await exchange(gateway), await exchange(gateway)],
    ["a", "b", "a"],
  );
  const long = "x".repeat(3_000_000);
  assert.ok((await exchange(gateway, long)) === `b${long}`);
});

test("the gateway skips a failed member for --retry-delay, unless no other is left", async () => {
  const port = await freePort();
  using b = await startEcho("b");
  const endpoints = `--endpoints=127.0.0.1:${port},${b.address}`;
  await using patient = await startProxy("gateway", [endpoints, "--retry-delay=1h"]);
  await using eager = await startProxy("gateway", [endpoints, "--retry-delay=0"]);
  assert.deepEqual([await exchange(patient), await exchange(eager)], ["b", "b"]);
  using a = await startEcho("a", port);
  assert.deepEqual([await exchange(patient), await exchange(patient)], ["b", "b"]);
  assert.deepEqual([await exchange(eager), await exchange(eager)].sort(), ["a", "b"]);
  b[Symbol.dispose]();
  assert.equal(await exchange(patient), "a");
  a[Symbol.dispose]();
  assert.equal(await exchange(patient), "");
});

test("the gateway prefers the SRV records with the lowest priority", async () => {
  using a = await startEcho("a");
  using b = await startEcho("b");
  await using names = await startDnsServer({
    "_etcd-client._tcp.example.test": [
      { host: "127.0.0.1", port: a.port, priority: 20 },
      { host: "127.0.0.1", port: b.port, priority: 10 },
    ],
  });
  dns.setServers([names.address]);
  const flags = [`--endpoints=${a.address}`, "--insecure-discovery"];
  await using gateway = await startProxy("gateway", [...flags, "--discovery-srv=example.test"]);
  assert.deepEqual([await exchange(gateway), await exchange(gateway)], ["b", "b"]);
  b[Symbol.dispose]();
  assert.equal(await exchange(gateway), "a");
  await assert.rejects(
    startProxy("gateway", [...flags, "--discovery-srv=other.test"]),
    /Cannot use --discovery-srv other.test/,
  );
});

test("a proxy refuses its own address as an endpoint, and reports a port that is in use", async () => {
  using a = await startEcho("a");
  for (const kind of ["gateway", "grpc-proxy"] as const) {
    const listen = `--listen-addr=${a.address}`;
    await assert.rejects(
      startProxy(kind, [listen, `--endpoints=localhost:${a.port}`]),
      /the proxy's own address/,
    );
    await assert.rejects(
      startProxy(kind, [listen, `--endpoints=127.0.0.1:${await freePort()}`]),
      /--listen-addr .*in use/,
    );
  }
});

test("chooseTarget() follows the weights, and gives a weight of 0 a small chance", () => {
  const targets = [1, 3, 0].map((weight) => ({ priority: 5, weight }));
  const weights = [0, 0.24, 0.26, 0.99, 0.999].map(
    (roll) => chooseTarget(targets, { sequence: 0, random: roll })?.weight,
  );
  assert.deepEqual(weights, [1, 1, 3, 3, 0]);
  assert.equal(chooseTarget([], { sequence: 0, random: 0 }), undefined);
});
