// Edge cases of emulating the v2 API on a v3 store. Numbers in the titles are etcd-io/etcd issues.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { startOldEtcd } from "../../support/etcd/old-etcd.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { startV2Store, summaryOf, V2Client, type V2Node, v2ctl } from "./v2-client.ts";

const store = await startV2Store(["--max-request-bytes=100000"]);
after(() => store[Symbol.asyncDispose]());
const client = new V2Client(store.endpoint);

async function v3(args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await etcdctl(args, { endpoint: store.endpoint });
  assert.equal(code, 0, stderr);
  return stdout;
}

function keysIn({ nodes = [] }: V2Node): readonly string[] {
  return nodes.flatMap((node) => [node.key, ...keysIn(node)]);
}

test("/v2/ returns 404 without --enable-v2, and a config file can enable it", async () => {
  const folder = temporaryFolder("v2");
  const plain = await startLogstore({ folder });
  const other = new V2Client(plain.endpoint);
  for (const response of [await other.get("/"), await other.put("/a", "value=1")])
    assert.deepEqual([response.status, response.text], [404, "404 page not found\n"]);
  await plain.process.stop();
  const file = path.join(folder, "config.yaml");
  const urls = `listen-client-urls: ${plain.endpoint}\nadvertise-client-urls: ${plain.endpoint}\nlisten-peer-urls: http://127.0.0.1:0\n`;
  writeFileSync(file, `enable-v2: true\nname: one\ndata-dir: ${path.join(folder, "data")}\n${urls}`);
  await using enabled = await startLogstore({ folder, args: [`--config-file=${file}`] });
  assert.equal((await other.get("/")).text, '{"action":"get","node":{"dir":true}}\n');
  using waiter = await other.wait("/a?wait=true");
  assert.equal((await enabled.process.stop()).code, 0);
  await eventually(() => assert.ok(waiter.hasEnded));
});

test("waiting for modifiedIndex + 1 sees each change once, despite v3 writes and keys that expire together", async () => {
  const { index } = await client.put("/chain", "dir=true");
  await v3(["put", "/elsewhere", "1"]);
  const names = ["a", "b", "c", "d", "e"];
  await Promise.all(names.map((name) => client.put(`/chain/${name}`, "ttl=0")));
  const seen = [];
  for (let next = index + 1; seen.length < 2 * names.length;) {
    const { body } = await client.get(`/chain?wait=true&recursive=true&waitIndex=${next}`);
    seen.push(`${body.action} ${body.node.key}`);
    next = body.node.modifiedIndex + 1;
  }
  assert.deepEqual(
    seen.sort(),
    ["expire", "set"].flatMap((action) => names.map((name) => `${action} /chain/${name}`)),
  );
});

test("a key's history includes the expiry of its directory (1160), but no refresh (5988)", async () => {
  const { index } = await client.put("/old/key", "value=1&ttl=3600");
  await client.put("/old/key", "refresh=true&ttl=1800");
  await client.put("/old", "dir=true&prevExist=true&ttl=0");
  await eventually(async () => assert.equal((await client.get("/old")).status, 404));
  const { body } = await client.get(`/old/key?wait=true&waitIndex=${index + 1}`);
  assert.deepEqual([body.action, body.node.key, body.prevNode?.dir], ["expire", "/old", true]);
});

test("a deleted node's TTL does not expire a new key of the same name", async () => {
  await client.put("/again/key", "value=old&ttl=1");
  await client.delete("/again?recursive=true");
  await client.put("/again/key", "value=new");
  await eventually(async () => assert.doesNotMatch(await v3(["get", "__v2/expiry/", "--prefix"]), /again/), {
    intervalMs: 500,
  });
  assert.equal((await client.get("/again/key")).body.node.value, "new");
});

test("a compacted waitIndex gets error 401, with the index to resume from (5466)", async () => {
  const first = await client.put("/rare", "value=1");
  const { index } = await client.put("/rare", "value=2");
  using before = await client.wait(`/rare?wait=true&waitIndex=${index + 1}`);
  await v3(["compaction", String(index)]);
  for (const old of [first.index, index]) {
    const refused = await client.get(`/rare?wait=true&waitIndex=${old}`);
    const cause = `the requested history has been cleared [${index + 1}/${old}]`;
    assert.deepEqual([refused.status, refused.body.errorCode, refused.body.cause], [400, 401, cause]);
    assert.ok(refused.index >= index);
  }
  await client.put("/rare", "value=3");
  const { body } = await client.get(`/rare?wait=true&waitIndex=${index + 1}`);
  assert.deepEqual([body.prevNode?.value, body.node.value], ["2", "3"]);
  await eventually(() => assert.deepEqual(before.events, [body]));
});

test("large directories are listed completely, and deleted with one event", async () => {
  const many = (directory: string) =>
    Array.from({ length: 300 }, (_, at) => `/large/${directory}/${1_000 + at}`);
  for (const directory of ["_hidden", "a", "b"]) {
    for (const keys of Map.groupBy(many(directory), (key) => key.at(-1)).values())
      await Promise.all(keys.map((key) => client.put(key)));
  }
  await client.put("/large/c");
  const listed = async (key: string) => keysIn((await client.get(key)).body.node);
  assert.deepEqual(await listed("/large"), ["/large/a", "/large/b", "/large/c"]);
  assert.deepEqual(await listed("/large/_hidden"), many("_hidden"));
  assert.deepEqual(await listed("/large?recursive=true"), [
    "/large/a",
    ...many("a"),
    "/large/b",
    ...many("b"),
    "/large/c",
  ]);
  using waiter = await client.wait("/large?wait=true&recursive=true&stream=true");
  await client.delete("/large?recursive=true");
  await client.put("/large");
  await eventually(() => assert.deepEqual(summaryOf(waiter), ["delete /large", "set /large"]));
  assert.equal(await v3(["get", "__v2/keys/large/", "--prefix", "--keys-only"]), "__v2/keys/large/\n\n");
});

test("a request beyond a limit gets status 400 and a cause, and a huge TTL is clamped", async () => {
  const causeOf = async (key: string, form: string) => {
    const { status, body } = await client.put(key, form);
    return `${status} ${body.cause}`;
  };
  assert.equal(await causeOf("/d".repeat(501), ""), "400 the key has 501 levels, the limit is 500");
  for (const bytes of [150_000, 400_000])
    assert.equal(await causeOf("/big", `value=${"x".repeat(bytes)}`), "400 etcdserver: request is too large");
  const { body } = await client.put("/long", "ttl=18446744073709551615");
  assert.equal(body.node.expiration, "9999-12-31T23:59:59.000Z");
});

test("v3 writes under the v2 prefix do not break the API", async () => {
  await v3(["put", "__v2/keys/raw/", "a plain value"]);
  await v3(["put", "__v2/expiry/0", ""]);
  assert.equal((await client.put("/raw", "value=v2")).body.prevNode?.value, "a plain value");
  using waiter = await client.wait("/raw?wait=true");
  await v3(["del", "__v2/keys/raw/"]);
  await eventually(() => assert.deepEqual(summaryOf(waiter), ["delete /raw"]));
  await eventually(async () => assert.equal(await v3(["get", "__v2/expiry/0"]), ""), { intervalMs: 250 });
});

test("a full store rejects a set, but accepts a delete", async () => {
  await using full = await startV2Store(["--quota-backend-bytes=500000"]);
  const other = new V2Client(full.endpoint);
  await other.put("/small", "value=1");
  const { status, body } = await other.put("/big", `value=${"x".repeat(600_000)}`);
  assert.deepEqual([status, body.cause], [500, "etcdserver: mvcc: database space exceeded"]);
  using waiter = await other.wait("/small?wait=true");
  assert.equal((await other.delete("/small")).body.prevNode?.value, "1");
  await eventually(() => assert.deepEqual(summaryOf(waiter), ["delete /small"]));
});

test("three members of etcd 3.4 find each other with the store as their discovery service", async () => {
  await client.put("/discovery/token/_config/size", "value=3");
  const discovery = `${store.endpoint}/v2/keys/discovery/token`;
  await using running = new AsyncDisposableStack();
  const members = await Promise.all(
    ["a", "b", "c"].map(async (name) => running.use(await startOldEtcd({ name, discovery }))),
  );
  const { body } = await client.get("/discovery/token");
  const registered = body.node.nodes?.map(({ value }) => value).sort();
  assert.deepEqual(
    registered,
    members.map(({ peerUrl }, at) => `${"abc"[at]}=${peerUrl}`),
  );
  const { stdout } = await v2ctl(members[0]?.endpoint ?? "", ["member", "list"]);
  for (const { peerUrl } of members) assert.ok(stdout.includes(peerUrl), stdout);
  await Promise.all(members.map(({ process }) => process.kill()));
});
