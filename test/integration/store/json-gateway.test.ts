import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import { after, test } from "node:test";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { base64, StreamingRequest, send } from "../../unit/store/server/transport/json/http-client.ts";

const [httpUrl, metricsUrl] = [
  `http://127.0.0.1:${await freePort()}`,
  `http://127.0.0.1:${await freePort()}`,
];
const store = await startLogstore({
  folder: temporaryFolder("gateway"),
  args: [
    `--listen-client-http-urls=${httpUrl}`,
    `--listen-metrics-urls=${metricsUrl}`,
    "--max-request-bytes=1000",
  ],
});
after(() => store[Symbol.asyncDispose]());
const at = (path: string) => `${store.endpoint}/v3/${path}`;

async function call(path: string, request: object) {
  const { status, body } = await send(at(path), JSON.stringify(request));
  assert.equal(status, 200, body);
  return JSON.parse(body);
}

function untilQueued(name: string, count: number): Promise<void> {
  const range = { key: base64(`${name}/`), range_end: base64(`${name}0`) };
  return eventually(async () => assert.equal((await call("kv/range", range)).count, String(count)));
}

test("the HTTP port serves the gateway, and the metrics port does not", async () => {
  const put = JSON.stringify({ key: base64("ports") });
  assert.equal((await send(`${httpUrl}/v3/kv/put`, put)).status, 200);
  assert.notEqual((await send(`${metricsUrl}/v3/kv/put`, put)).status, 200);
  assert.equal((await call("kv/range", { key: base64("ports") })).kvs[0].version, "1");
  const { body } = await send(`${metricsUrl}/metrics`, "", { method: "GET" });
  assert.match(body, /^grpc_server_handled_total\{(?=.*"Put")(?=.*"OK").*\} 1$/m);
});

// etcd-io/etcd issue 8237.
test("keep-alives get responses while the request body is still open", async () => {
  await call("lease/grant", { ID: 1, TTL: 600 });
  using renewals = new StreamingRequest(at("lease/keepalive"));
  for (let count = 1; count <= 3; count++) {
    renewals.request.write('{"ID"');
    renewals.request.write(":1}");
    await eventually(() => assert.equal(renewals.lines.length, count));
  }
  assert.equal(JSON.parse(renewals.lines[2] ?? "").result.TTL, "600");
  renewals.request.write("no JSON");
  await eventually(() => assert.equal(JSON.parse(renewals.lines[3] ?? "").error.code, 3));
});

// Python's etcd3gw parses each chunk separately. See also api7/lua-resty-etcd pull request 154.
test("each message of a watch is one line in one chunk", async () => {
  const key = base64("chunks");
  const body = JSON.stringify({ create_request: { key } }).repeat(2);
  const socket = connect(Number(new URL(store.endpoint).port), "127.0.0.1").setEncoding("latin1");
  let text = "";
  socket.on("data", (piece) => {
    text += piece;
  });
  socket.write(`POST /v3/watch HTTP/1.1\r\nHost: store\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
  const untilChunks = (count: number) =>
    eventually(() =>
      assert.match(text, new RegExp(`\r\n\r\n(?:[0-9a-f]+\r\n\\{"result":.*\\}\n\r\n){${count}}$`)),
    );
  await untilChunks(2);
  await call("kv/put", { key });
  await untilChunks(4);
  socket.destroy();
});

test("a watch works over HTTP/2, and accepts requests while it runs", async () => {
  const session = connectHttp2(store.endpoint);
  const watch = session.request({ ":method": "POST", ":path": "/v3/watch" });
  const next = async () => JSON.parse((await once(watch, "data"))[0]).result;
  watch.write(JSON.stringify({ create_request: { key: base64("two"), watch_id: 4 } }));
  assert.equal((await next()).created, true);
  watch.write('{"cancel_request":{"watch_id":4}}');
  assert.equal((await next()).canceled, true);
  session.destroy();
});

test("a lock waiter's key is deleted when its client disconnects or its deadline passes", async () => {
  const name = base64("lock");
  await call("lock/lock", { name });
  {
    using waiter = new StreamingRequest(at("lock/lock"));
    waiter.request.end(JSON.stringify({ name }));
    await untilQueued("lock", 2);
  }
  await untilQueued("lock", 1);
  const { status, body } = await send(at("lock/lock"), JSON.stringify({ name }), {
    headers: { "grpc-timeout": "50m" },
  });
  assert.deepEqual([status, JSON.parse(body)], [504, { code: 4, message: "context deadline exceeded" }]);
  await untilQueued("lock", 1);
});

test("invalid bodies get a response that names the problem, and no error is logged", async () => {
  const deep = `${'{"success":[{"request_txn":'.repeat(20_000)}{}${"}]}".repeat(20_000)}`;
  const large = `{"x":"${"a".repeat(1_060_000)}"}`;
  for (const [path, body, status, problem] of [
    ["kv/put", '{"key":"my text"}', 400, /key is not base64/],
    ["kv/txn", deep, 400, /cannot read the JSON/],
    ["kv/put", large, 429, /limited to 1050576 bytes/],
    ["watch", large, 429, /limited to 1050576 bytes/],
    ["watch", '{"create_request":{"key":"!"}}', 400, /^\{"error":.*WatchCreateRequest.key/],
  ] as const) {
    const response = await send(at(path), body, { headers: { connection: "keep-alive" } });
    assert.equal(response.status, status, response.body);
    assert.match(response.body, problem);
  }
  for (const path of ["kv/put", "watch"]) {
    using broken = new StreamingRequest(at(path));
    await new Promise((resolve) => broken.request.write('{"key":', resolve));
    await call("kv/range", { key: base64("any") });
  }
  await call("kv/range", { key: base64("any") });
  assert.doesNotMatch(store.process.output(), /"level":[56]0/);
});

test("the store stops cleanly with an open watch and a lock waiter", async () => {
  using watch = new StreamingRequest(at("watch"));
  using waiter = new StreamingRequest(at("lock/lock"));
  watch.request.end(JSON.stringify({ create_request: { key: base64("stop") } }));
  await call("lock/lock", { name: base64("stop") });
  waiter.request.end(JSON.stringify({ name: base64("stop") }));
  await untilQueued("stop", 2);
  await eventually(() => assert.equal(watch.lines.length, 1));
  assert.equal((await store.process.stop()).code, 0);
  assert.doesNotMatch(store.process.output(), /"level":[56]0/);
});
