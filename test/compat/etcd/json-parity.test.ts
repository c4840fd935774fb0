import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import type { RequestOptions } from "node:https";
import { after, test } from "node:test";
import { ROUTES } from "../../../store/server/transport/json/routes.ts";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import { eventually } from "../../support/process.ts";
import {
  base64,
  type HttpResult,
  StreamingRequest,
  send,
} from "../../unit/store/server/transport/json/http-client.ts";
import { BothStores } from "./both-stores.ts";

const stores = await BothStores.start(["--bcrypt-cost=4"]);
after(() => stores[Symbol.asyncDispose]());

/** These values depend on the implementation, its files or the time. Only their types are compared. */
const VOLATILE_FIELDS =
  /^(?:raft_term|raft(?:Term|Index|AppliedIndex)|dbSize(?:InUse)?|token|hash|remaining_bytes|blob)$/;
const HEADERS = /^(?:content-type|www-authenticate|access-control-.*)$/;
const k = base64("k");
/** Above 2^53, so a JavaScript number would round it. */
const LEASE = "7587823380406781187";

interface CompareOptions extends RequestOptions {
  /** The part of the body to exclude from the comparison. */
  readonly without?: RegExp;
}

function parsed(line: string): unknown {
  return JSON.parse(line, (key, value) => (VOLATILE_FIELDS.test(key) ? typeof value : value));
}

function comparable({ status, headers, body }: HttpResult, without = /^$/) {
  const type = headers["content-type"]?.replace(/;.*/, "");
  const text = body.replace(without, "");
  return {
    status,
    headers: {
      ...Object.fromEntries(Object.entries(headers).filter(([name]) => HEADERS.test(name))),
      "content-type": type,
    },
    body: type === "application/json" ? text.split("\n").map((line) => line && parsed(line)) : text,
  };
}

/** Sends a request to both stores, asserts equal responses, and returns both. A relative `path` is under /v3/. */
async function same(
  path: string,
  body: string | Buffer | object = "",
  options: CompareOptions | readonly CompareOptions[] = {},
) {
  const text = typeof body === "string" || Buffer.isBuffer(body) ? body : JSON.stringify(body);
  const each: readonly CompareOptions[] = Array.isArray(options) ? options : [options, options];
  const url = path.startsWith("/") ? path : `/v3/${path}`;
  const responses = await Promise.all(stores.endpoints.map((at, index) => send(at + url, text, each[index])));
  const [expected, actual] = responses.map((response) => comparable(response, each[0]?.without));
  assert.deepEqual(
    actual,
    expected,
    `${path} ${text.slice(0, 200)}\n${responses.map((response) => `${response.status} ${response.body.slice(0, 1000)}`).join("\n")}`,
  );
  return responses;
}

/** Opens a stream on both stores. `untilLines` waits for `count` lines and compares them. */
function follow(path: string, body: string) {
  const streams = stores.endpoints.map((at) => new StreamingRequest(`${at}/v3/${path}`));
  for (const { request } of streams) request.end(body);
  return {
    streams,
    async untilLines(count: number): Promise<void> {
      for (const stream of streams) await eventually(() => assert.equal(stream.lines.length, count));
      const [expected, actual] = streams.map(({ lines }) => lines.map(parsed));
      assert.deepEqual(actual, expected);
    },
    [Symbol.dispose]: () => streams.forEach((stream) => void stream[Symbol.dispose]()),
  };
}

/** Go's protobuf deliberately varies its error texts, so that clients cannot rely on them. */
const IGNORE_ERROR_TEXT = { without: /(?<="code":3,\s?"message":").*(?="\})/ };

test("the gateway has exactly the routes of the real etcd", async () => {
  // The binary embeds its proto descriptors. A route is field 4 (`post`) of an HttpRule: tag, length, path.
  const program = readFileSync(await etcdProgram("etcd"));
  const routes = new Set<string>();
  for (let at = program.indexOf("/v3/"); at !== -1; at = program.indexOf("/v3/", at + 1)) {
    const path = program.toString("latin1", at, at + program[at - 1]!);
    if (program[at - 2] === 0x22 && /^[a-z0-9/-]+$/.test(path)) routes.add(path);
  }
  assert.deepEqual([...ROUTES.keys()].sort(), [...routes].sort());
});

test("each route responds to an empty body as in etcd", async () => {
  // These block or choose an ID. member/update differs in the order of two checks, which is not up to the gateway.
  const apart = /watch|observe|snapshot|lease\/grant|lock\/lock|campaign|member\/update/;
  for (const path of ROUTES.keys()) if (!apart.test(path)) await same(path);
});

test("unknown paths, other methods and the old prefix", async () => {
  for (const path of ["kv", "kv/", "kv/put/", "kv/Put", "kv/rangestream", "", "/v3beta/nothing"])
    await same(path, "{}");
  for (const method of ["GET", "PUT", "DELETE", "OPTIONS"]) await same("kv/range", "", { method });
  await same("nothing", "", { method: "GET" });
  await same("/v3beta/kv/range", { key: k });
  await same("kv/range?limit=x", { key: k });
  for (const type of ["application/x-www-form-urlencoded", "text/plain", "application/json; charset=utf-8"])
    await same("kv/range", { key: k }, { headers: { "content-type": type } });
});

test("keys, transactions and compaction", async () => {
  await same("kv/put", { key: k, value: base64("one") });
  await same("kv/put", { key: k, value: base64("two"), prev_kv: true });
  await same("kv/put", { key: base64("l"), prevKv: true });
  await same("kv/range", { key: "AA==", range_end: "AA==", limit: 1, sort_order: "DESCEND", sort_target: 3 });
  await same("kv/range", { key: "AA==", rangeEnd: "AA==", countOnly: true });
  await same("kv/range", { key: k, revision: "2", keys_only: true });
  await same("kv/range", { key: k, revision: 99 });
  // This is how Patroni acquires its leader key. A zero in a oneof counts as set.
  const create = { compare: [{ key: base64("leader"), target: "CREATE", create_revision: 0 }] };
  const put = { request_put: { key: base64("leader"), value: k } };
  const nested = { requestTxn: { success: [{ request_range: { key: k } }] } };
  for (let twice = 0; twice < 2; twice++)
    await same("kv/txn", {
      ...create,
      success: [put],
      failure: [nested, { request_delete_range: { key: base64("l"), prev_kv: true } }],
    });
  await same("kv/txn", { compare: [{ key: k, target: 3, result: "NOT_EQUAL", value: "" }] });
  await same("kv/txn", { success: [put, put] });
  await same("kv/deleterange", { key: k, prev_kv: true });
  await same("kv/compaction", { revision: 3, physical: true });
  await same("kv/range", { key: k, revision: 2 });
});

test("every accepted form of numbers, enums, field names and base64", async () => {
  const fields = [
    ...["1", '"1"', "1.0", "1e0", "-1", '"-1"', "null", "9223372036854775807", '"9223372036854775807"'],
    ...[
      "1.5",
      '"1.5"',
      '""',
      '" 1"',
      '"0x1"',
      '"+1"',
      '"01"',
      "01",
      "true",
      "[1]",
      "9223372036854775808",
      "1e30",
    ],
  ].map((number) => `"limit":${number}`);
  fields.push(
    ...['"ASCEND"', "2", '"2"', '"descend"', '"NEW"', "7", "null", "1.5", "true"].map(
      (name) => `"sort_order":${name}`,
    ),
    ...["true", '"true"', "1", "null"].map((flag) => `"keys_only":${flag}`),
    ...[
      '"KeysOnly":true',
      '"keysonly":true',
      '"retry":null',
      '"x":{"y":[1,"}"]}',
      '"__proto__":{"keys_only":true}',
    ],
    ...['"keys_only":true,"keysOnly":true', '"limit":1,"limit":2', '"limit":1,'],
  );
  for (const field of fields)
    await same("kv/range", `{"key":"AA==","range_end":"AA==",${field}}`, IGNORE_ERROR_TEXT);
  const texts = [
    "+/+/",
    "-_-_",
    "+/-_",
    "YQ==",
    "YQ",
    "YQ=",
    "YR==",
    "YWI",
    "YWI=",
    "Y",
    "YQ==YQ==",
    "====",
    "hello",
  ];
  for (const value of [
    ...texts,
    "my text",
    "YWJj\n",
    "YQ==\n",
    "YWJj\r\n\r\nYQ==",
    "ä",
    5,
    1234567890123456,
    [],
    null,
  ]) {
    await same("kv/put", { key: k, value }, IGNORE_ERROR_TEXT);
    await same("kv/range", { key: k });
  }
  await same("kv/txn", { success: [{ request_put: { key: k, value: "my text" } }] }, IGNORE_ERROR_TEXT);
  await same("kv/txn", { compare: [{ key: k, version: 1, mod_revision: 1 }] }, IGNORE_ERROR_TEXT);
  await same("auth/role/add", '{"name":12345678901234567890}', IGNORE_ERROR_TEXT);
  await same("cluster/member/remove", '{"ID":-1}', IGNORE_ERROR_TEXT);
  await same("cluster/member/remove", '{"ID":18446744073709551615}');
});

test("malformed, concatenated and oversized bodies", async () => {
  const good = `{"key":"${k}"}`;
  const bodies = [
    " \n",
    "null",
    "[]",
    '"k"',
    "key=k",
    "{",
    '{"key":"a',
    "{key:1}",
    `\ufeff${good}`,
    `${good}${good}`,
    `${good} and more`,
  ];
  for (const body of bodies) await same("kv/range", body, IGNORE_ERROR_TEXT);
  await same("auth/role/add", Buffer.from('{"name":"\xff"}', "latin1"), IGNORE_ERROR_TEXT);
  await same("auth/role/add", '{"name":"\\ud800"}', IGNORE_ERROR_TEXT);
  for (const bytes of [1_500_000, 1_600_000, 2_200_000])
    await same("kv/put", { key: base64("large"), value: Buffer.alloc(bytes, 7).toString("base64") });
  await same("kv/deleterange", { key: base64("large"), prev_kv: true });
});

test("leases, with ids as numbers and several renewals in one body", async () => {
  await same("lease/grant", `{"TTL":600,"ID":${LEASE}}`);
  await same("lease/grant", { TTL: "600", ID: LEASE });
  await same("kv/put", `{"key":"${k}","lease":${LEASE}}`);
  for (const prefix of ["", "kv/"]) {
    await same(`${prefix}lease/timetolive`, { ID: LEASE, keys: true }, { without: /(?<="TTL":")\d+/ });
    await same(`${prefix}lease/leases`);
  }
  await same("lease/keepalive", `{"ID":${LEASE}}{"ID":"5"}\n {"ID":"${LEASE}"}\n`);
  await same("kv/lease/revoke", `{"ID":${LEASE}}`);
  await same("lease/revoke", { ID: LEASE });
});

test("a watch, with several requests in one body", async () => {
  const key = base64("w");
  const create = (fields: object) => JSON.stringify({ create_request: { key, ...fields } });
  using watch = follow("watch", create({ prev_kv: true }) + create({ filters: ["NOPUT", 1], watch_id: 7 }));
  await watch.untilLines(2);
  await same("kv/put", { key, value: k });
  await watch.untilLines(3);
  await same("kv/deleterange", { key });
  await watch.untilLines(4);
  using refused = follow("watch", create({ range_end: base64("a") }));
  await refused.untilLines(1);
  // APISIX reloads everything when it sees compact_revision.
  using compacted = follow("watch", create({ start_revision: 1 }));
  await eventually(() =>
    assert.deepEqual(
      compacted.streams.map(({ lines }) => JSON.parse(lines[1] ?? "").result.compact_revision),
      ["3", "3"],
    ),
  );
});

test("locks and elections, with a deadline", async () => {
  for (const ID of [1, 2]) await same("lease/grant", { ID, TTL: 600 });
  await same("lock/lock", { name: k, lease: 1 });
  await same("lock/lock", { name: k, lease: 404 });
  await same("lock/unlock", { key: base64("k/1") });
  const [won] = await same("election/campaign", { name: k, lease: 1, value: base64("one") });
  const { leader } = JSON.parse(won?.body ?? "");
  using observer = follow("election/observe", JSON.stringify({ name: k }));
  await observer.untilLines(1);
  await same("election/proclaim", { leader, value: base64("two") });
  await observer.untilLines(2);
  await same("election/leader", { name: k });
  await same("election/resign", { leader });
  await same("kv/range", { key: k }, { headers: { "grpc-timeout": "soon" } });
  await same(
    "kv/range",
    { key: k },
    { headers: { "grpc-timeout": "1M", "grpc-metadata-hasleader": "true" } },
  );
});

test("maintenance and members", async () => {
  const [list] = await same("cluster/member/list");
  const { ID } = JSON.parse(list?.body ?? "").members[0];
  await same("maintenance/alarm", { action: "ACTIVATE", memberID: ID, alarm: "NOSPACE" });
  await same("kv/put", { key: k });
  await same("maintenance/alarm", { action: 2, memberID: ID, alarm: 1 });
  await same("maintenance/transfer-leadership", { targetID: ID });
  await same("cluster/member/promote", { ID });
  await same("cluster/member/update", { ID: 5, peerURLs: ["http://other.example:2380"] });
  await same("maintenance/hashkv", { revision: 9999 });
  for (const at of stores.endpoints) {
    const { body } = await send(`${at}/v3/maintenance/snapshot`, "");
    const pieces = body
      .trimEnd()
      .split("\n")
      .map((line) => Buffer.from(JSON.parse(line).result.blob, "base64"));
    const hash = pieces.pop();
    assert.deepEqual(createHash("sha256").update(Buffer.concat(pieces)).digest(), hash);
  }
});

test("users, roles and tokens", async () => {
  for (const name of ["root", 'änn "<&>']) {
    await same("auth/user/add", { name, password: "secret", options: { no_password: false } });
    await same("auth/role/add", { name });
    await same("auth/user/grant", { user: name, role: name });
    for (const permType of ["READ", "READWRITE"])
      await same("auth/role/grant", { name, perm: { permType, key: base64(permType) } });
    await same("auth/role/get", { role: name });
    await same("auth/user/get", { name });
  }
  await same("auth/user/list");
  await same("auth/enable");
  await same("auth/status");
  await same("auth/authenticate", { name: "root", password: "wrong" });
  const logIn = async (name: string): Promise<string[]> =>
    (await same("auth/authenticate", { name, password: "secret" })).map(({ body }) => JSON.parse(body).token);
  const [ann, root] = [await logIn('änn "<&>'), await logIn("root")];
  const under = (header: string, tokens: readonly string[]) =>
    tokens.map((token) => ({ headers: { [header]: token } }));
  // etcd issues 6667, 15256 and 20332: without a valid token there was no response at all.
  for (const tokens of [[], ["none", "none"], ann]) {
    await same("kv/range", { key: k }, under("authorization", tokens));
    await same("kv/range", { key: base64("READ") }, under("authorization", tokens));
    await same("maintenance/snapshot", "", under("authorization", tokens));
  }
  await same("kv/range", { key: k }, under("grpc-metadata-token", root));
  await same("kv/range", { key: k }, under("token", root));
  await same(
    "kv/range",
    { key: k },
    under(
      "authorization",
      root.map((token) => `Bearer ${token}`),
    ),
  );
  using watch = follow("watch", JSON.stringify({ create_request: { key: k } }));
  await watch.untilLines(1);
  await same("auth/disable", "", under("authorization", root));
});
