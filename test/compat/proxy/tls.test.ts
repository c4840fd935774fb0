import assert from "node:assert/strict";
import { join } from "node:path";
import { before, suite, test } from "node:test";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { startDnsServer } from "../../support/fakes/dns-server.ts";
import { eventually, freePort, spawnBin, temporaryFolder } from "../../support/process.ts";
import { TestCa } from "../../support/store-tls.ts";
import { becomes, bytes, LONG_TIMEOUT, metric, Peer, STORES, startProxy } from "./proxy-fixture.ts";

suite("the proxies with TLS", { timeout: 300_000 }, () => {
  let ca: TestCa;
  const secureStore = async (kind: string) => {
    const port = await freePort();
    const url = `https://127.0.0.1:${port}`;
    const flags = [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`, "--bcrypt-cost=4"];
    const store = await (STORES[kind] ?? assert.fail(kind))([...flags, ...ca.memberFlags("m1", "")]);
    return { url, port, [Symbol.asyncDispose]: () => store[Symbol.asyncDispose]() };
  };

  before(async () => {
    ca = await TestCa.make();
  });

  for (const kind of Object.keys(STORES)) {
    test(`a proxy with root's certificate uses it to register, but never on behalf of clients (${kind})`, async () => {
      await using store = await secureStore(kind);
      const upstream = [`--endpoints=127.0.0.1:${store.port}`, ...ca.clientFlags("root")];
      await using plain = await startProxy("grpc-proxy", upstream);
      using nobody = new Peer(plain.endpoint);
      await nobody.put("/a", "secret");
      await nobody.call("UserAdd", { name: "root", password: "pw" });
      await nobody.call("UserGrantRole", { user: "root", role: "root" });
      await nobody.call("AuthEnable");
      const empty = /user name is empty/;
      await assert.rejects(nobody.call("Range", { key: bytes("/a") }), empty);
      await assert.rejects(nobody.call("AuthDisable"), empty);
      const unlock = { path: "/v3lockpb.Lock/Unlock", encode: () => bytes("\n\x02/a"), decode: String };
      await assert.rejects(nobody.call("", {}, unlock), empty);
      await assert.rejects(nobody.call("LeaseKeepAlive", { ID: 1n }), empty);
      assert.match((await nobody.watch("/a")).responses[0]?.cancelReason ?? "", empty);
      assert.equal(await metric(`${plain.endpoint}/metrics`, "etcd_server_has_leader"), 1);

      const own = ca.pair("members/m2");
      await using secure = await startProxy("grpc-proxy", [
        ...upstream,
        ...[`--cert-file=${own.cert}`, `--key-file=${own.key}`, `--trusted-ca-file=${ca.ca}`],
        ...["--resolver-prefix=/proxies", "--resolver-ttl=600", "--advertise-client-url=proxy:1"],
      ]);
      const ctl = (flags: readonly string[], line: string) =>
        etcdctl([...flags, ...line.split(" ")], { endpoint: `https://${secure.address}` });
      const agent = ca.clientFlags("agents/web1");
      await becomes(
        async () => (await ctl(agent, "--user=root:pw get --keys-only --prefix /")).stdout,
        "/a\n\n/proxies/proxy:1\n\n",
      );
      // The member cannot see a client's certificate, so that does not authenticate it either.
      await eventually(
        async () => assert.match((await ctl(ca.clientFlags("root"), "get /a")).stderr, empty),
        LONG_TIMEOUT,
      );
      await eventually(async () => {
        assert.notEqual(
          (await ctl([`--cacert=${ca.ca}`], "--command-timeout=300ms --dial-timeout=300ms get /a")).code,
          0,
        );
        assert.ok(secure.lines.some(({ msg }) => msg === "rejected connection"));
      }, LONG_TIMEOUT);
    });
  }

  test("the member's certificate is verified by default, --auto-tls works, and DNS discovery requires TLS members", async () => {
    await using store = await secureStore("etcd");
    const { cert, key } = ca.pair("root");
    const upstream = [`--endpoints=${store.url}`, `--cert=${cert}`, `--key=${key}`];
    await using wary = await startProxy("grpc-proxy", upstream);
    using peer = new Peer(wary.endpoint);
    await assert.rejects(peer.put("/a"), /14 .*its certificate is not signed by a trusted CA/);
    const folder = temporaryFolder("proxy");
    await using trusting = await startProxy("grpc-proxy", [
      ...upstream,
      "--insecure-skip-tls-verify",
      "--auto-tls",
      `--data-dir=${folder}`,
    ]);
    const own = join(folder, "fixtures/proxy/cert.pem");
    const put = async (endpoint: string, flags: readonly string[]) =>
      (await etcdctl([...flags, "put", "/a", "1"], { endpoint })).stdout;
    await becomes(() => put(`https://${trusting.address}`, [`--cacert=${own}`]), "OK\n");

    const [plainPort, foreignPort] = [await freePort(), Number(trusting.address.split(":")[1])];
    await using dns = await startDnsServer({
      "_etcd-client-ssl-blue._tcp.example.test": [foreignPort, store.port].map((port) => ({
        host: "127.0.0.1",
        port,
      })),
      "_etcd-client-blue._tcp.example.test": [{ host: "127.0.0.1", port: plainPort }],
    });
    const flags = ["--discovery-srv=example.test", "--discovery-srv-name=blue", `--trusted-ca-file=${ca.ca}`];
    await using gateway = await spawnBin(
      "logstore",
      ["gateway", "start", "--listen-addr=127.0.0.1:0", `--endpoints=${store.url}`, ...flags],
      { env: dns.env },
    );
    const { address, endpoints } = JSON.parse(await gateway.waitForLine("ready to proxy", LONG_TIMEOUT));
    assert.deepEqual(endpoints, [`127.0.0.1:${store.port}`]);
    assert.match(gateway.output(), /it does not use TLS; set --insecure-discovery/);
    assert.match(gateway.output(), /not signed by a trusted CA/);
    assert.doesNotMatch(gateway.output(), /falling back to --endpoints/);
    await becomes(() => put(`https://${address}`, ca.clientFlags("root")), "OK\n");
    assert.equal((await gateway.stop()).code, 0);
  });
});
