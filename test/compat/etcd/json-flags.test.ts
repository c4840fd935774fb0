import assert from "node:assert/strict";
import { test } from "node:test";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { freePort, temporaryFolder } from "../../support/process.ts";
import { TestCa } from "../../support/store-tls.ts";
import { base64, send } from "../../unit/store/server/transport/json/http-client.ts";
import { BothStores } from "./both-stores.ts";

test("--cors, --host-whitelist and --enable-grpc-gateway=false behave as in etcd", async () => {
  await using stores = await BothStores.start([
    "--cors=http://a.example:80,https://b.example:8443",
    "--host-whitelist=store.example,::1",
    "--enable-grpc-gateway=false",
  ]);
  const seen = new Set<number | undefined>();
  for (const [method, path] of [
    ["GET", "/version"],
    ["OPTIONS", "/version"],
    ["POST", "/v3/kv/range"],
  ] as const) {
    for (const host of [
      "store.example",
      "store.example:2379",
      "[::1]:2379",
      "[::1]",
      "Store.example",
      "127.0.0.1:1",
    ]) {
      for (const origin of ["", "https://b.example:8443", "https://b.example"]) {
        const call = async (endpoint: string) => {
          const { status, headers } = await send(endpoint + path, "", { method, headers: { host, origin } });
          seen.add(status);
          return [
            status,
            Object.entries(headers)
              .filter(([name]) => name.startsWith("access-control-"))
              .sort(),
          ];
        };
        const [expected, actual] = await Promise.all(stores.endpoints.map(call));
        const isForeignOrigin = method === "POST" && origin === "https://b.example" && expected?.[0] !== 421;
        assert.deepEqual(
          actual,
          isForeignOrigin ? [403, []] : expected,
          `${method} ${path} at ${host} from ${origin}`,
        );
      }
    }
  }
  assert.deepEqual([...seen].sort(), [200, 403, 404, 421]);
});

test("a web page may read or write keys only if --cors allows it", async () => {
  for (const [args, status] of [
    [[], 403],
    [["--cors=*"], 200],
  ] as const) {
    await using store = await startLogstore({
      folder: temporaryFolder("logstore"),
      args: [...args, "--enable-v2"],
    });
    const headers = { origin: "http://a.example" };
    assert.equal((await send(`${store.endpoint}/v3/kv/put`, '{"key": "YQ=="}', { headers })).status, status);
    assert.equal((await send(`${store.endpoint}/v2/keys/`, "", { method: "GET", headers })).status, status);
  }
});

test("a JSON watch gets an error when the member stops", async () => {
  await using store = await startLogstore({ folder: temporaryFolder("logstore") });
  const body = '{"create_request": {"key": "YQ=="}}';
  const watch = await fetch(`${store.endpoint}/v3/watch`, { method: "POST", body });
  const [text] = await Promise.all([watch.text(), store.process.stop()]);
  assert.match(text, /"created":true.*\n\{"error":\{"code":14,/);
});

test("over TLS any Host is served, and a certificate with a common name is rejected once auth is enabled", async () => {
  const ca = await TestCa.make();
  const urls = [`https://127.0.0.1:${await freePort()}`, `https://127.0.0.1:${await freePort()}`] as const;
  const flagsFor = (url: string) => [
    ...ca.memberFlags("m1", ""),
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    "--host-whitelist=store.example",
  ];
  await using _etcd = await startEtcd({ args: flagsFor(urls[0]) });
  await using _logstore = await startLogstore({
    folder: temporaryFolder("logstore"),
    args: flagsFor(urls[1]),
  });
  const scenario = async (url: string) => {
    const call = (path: string, request: object) =>
      send(`${url}/${path}`, JSON.stringify(request), ca.contents("root"));
    const responses = [
      await call("v3/auth/user/add", { name: "root", options: { no_password: true } }),
      await call("v3/auth/user/grant", { user: "root", role: "root" }),
      await call("v3/auth/enable", {}),
      await call("v3/kv/put", { key: base64("k") }),
      await call("v3beta/kv/put", { key: base64("k") }),
    ];
    return responses.map(({ status, body }) => (status === 200 ? status : `${status} ${body}`));
  };
  const [expected, actual] = await Promise.all(urls.map(scenario));
  assert.deepEqual(actual, expected);
  assert.match(String(actual), /^200,200,200,400 CommonName/);
});
