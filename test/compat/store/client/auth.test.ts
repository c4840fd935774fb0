import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { type EtcdServer, etcdctl, startEtcd } from "../../../support/etcd/etcd.ts";
import { temporaryFolder } from "../../../support/process.ts";
import { logctl } from "../../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);

suite("StoreClient with a user and password, against an etcd with auth enabled", () => {
  let etcd: EtcdServer;

  before(async () => {
    // Tokens expire after 1 s, so that tests exercise their renewal.
    etcd = await startEtcd({ args: ["--auth-token-ttl=1"] });
    const { endpoint } = etcd;
    for (const args of [
      ["user", "add", "root:secret"],
      ["user", "grant-role", "root", "root"],
      ["user", "add", "reader:read"],
      ["auth", "enable"],
    ]) {
      const { code, stderr } = await etcdctl(args, { endpoint });
      assert.equal(code, 0, stderr);
    }
  });
  after(() => etcd.stop());

  const open = (user: string, password: string) =>
    StoreClient.create({ endpoints: [etcd.endpoint], credentials: { user, password } });

  test("calls and watches carry the token", async () => {
    using client = open("root", "secret");
    const watch = client.watch({ key: "a", signal })[Symbol.asyncIterator]();
    assert.equal((await watch.next()).value?.kind, "created");
    await client.put("a", "1", { signal });
    assert.equal((await watch.next()).value?.kind, "events");
    await watch.return?.();
    assert.equal((await client.leaseGrant(60, { signal })).ttlSeconds, 60);
  });

  test("an expired token is replaced, also for writes", async () => {
    using client = open("root", "secret");
    await client.put("b", "1", { signal });
    await etcd.kill();
    await etcd.restart();
    // A restarted etcd has forgotten all tokens.
    await assert.doesNotReject(client.put("b", "2", { signal }));
  });

  test("a revoked token is replaced for a watch", async () => {
    using client = open("root", "secret");
    await client.get("b", { signal });
    // Setting a password revokes the user's tokens.
    const args = ["user", "passwd", "root", "--interactive=false", "--user=root:secret"];
    assert.equal((await etcdctl(args, { endpoint: etcd.endpoint, stdin: "secret\n" })).code, 0);
    const watch = client.watch({ key: "b", signal })[Symbol.asyncIterator]();
    assert.equal((await watch.next()).value?.kind, "created");
    await watch.return?.();
  });

  test("a wrong password, no credentials and a forbidden key are errors with a code", async () => {
    using wrong = open("root", "guess");
    await assert.rejects(wrong.get("a", { signal }), {
      code: "Unauthenticated",
      message: /: etcdserver: authentication failed, invalid user ID or password$/,
    });
    using nobody = StoreClient.create({ endpoints: [etcd.endpoint] });
    await assert.rejects(nobody.get("a", { signal }), { code: "Unauthenticated" });
    using reader = open("reader", "read");
    await assert.rejects(reader.get("a", { signal }), { code: "Rejected", message: /permission denied$/ });
    const forbidden = reader.watch({ key: "a", signal })[Symbol.asyncIterator]();
    await assert.rejects(Promise.resolve(forbidden.next()), {
      message: /^Cannot watch "a" at http.*permission denied/,
    });
  });

  test("logctl authenticates with --user, or with ETCDCTL_USER and ETCDCTL_PASSWORD", async () => {
    const { endpoint } = etcd;
    const flag = await logctl(["put", "c", "1", "--user", "root:secret"], { endpoint });
    assert.deepEqual([flag.code, flag.stderr], [0, ""]);
    const env = { ETCDCTL_USER: "root", ETCDCTL_PASSWORD: "secret" };
    assert.equal((await logctl(["get", "c"], { endpoint, env })).stdout.toString(), "c\n1\n");
    const none = await logctl(["get", "c"], { endpoint });
    assert.deepEqual([none.code, none.stderr], [1, "Error: etcdserver: user name is empty\n"]);
  });

  test("credentials are harmless when auth is disabled", async () => {
    await using open = await startEtcd();
    using client = StoreClient.create({
      endpoints: [open.endpoint],
      credentials: { user: "root", password: "x" },
    });
    await client.put("a", "1", { signal });
  });
});

suite("StoreClient, after a role change has made its token stale", () => {
  let etcd: EtcdServer;

  async function administer(...args: readonly string[]): Promise<void> {
    const { code, stderr } = await etcdctl([...args, "--user=root:secret"], { endpoint: etcd.endpoint });
    assert.equal(code, 0, stderr);
  }

  async function outdatedClient(newRole: string): Promise<StoreClient> {
    const credentials = { user: "root", password: "secret" };
    const client = StoreClient.create({ endpoints: [etcd.endpoint], credentials });
    await client.get("a", { signal });
    await administer("role", "add", newRole);
    return client;
  }

  before(async () => {
    // Only a JWT carries the auth revision.
    const key = path.join(temporaryFolder("jwt"), "key");
    writeFileSync(key, "signs the tokens of this test");
    etcd = await startEtcd({
      args: [`--auth-token=jwt,sign-method=HS256,priv-key=${key}`, "--bcrypt-cost=4"],
    });
    await administer("user", "add", "root:secret");
    await administer("user", "grant-role", "root", "root");
    await administer("auth", "enable");
  });
  after(() => etcd.stop());

  test("reauthenticates for a read", async () => {
    using client = await outdatedClient("read");
    await assert.doesNotReject(client.get("a", { signal }));
  });

  test("applies each of several concurrent writes once", async () => {
    using client = await outdatedClient("write");
    await Promise.all(Array.from({ length: 10 }, () => client.put("counted", "1", { signal })));
    assert.equal((await client.get("counted", { signal })).kv?.version, 10);
  });

  test("reauthenticates for a watch", async () => {
    using client = await outdatedClient("watch");
    const watch = client.watch({ key: "a", signal })[Symbol.asyncIterator]();
    assert.equal((await watch.next()).value?.kind, "created");
    await watch.return?.();
  });
});
