import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { startEtcdctl, startLogctl } from "../../support/ctl/in-background.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);
const WAIT = { timeoutMs: 60_000 };

interface Side {
  readonly store: RunningStore;
  readonly client: StoreClient;
}

suite("logctl make-mirror", () => {
  const sides: Side[] = [];
  const side = (index: number) => sides[index] ?? assert.fail("no store");

  before(async () => {
    for (const { name, start } of STORES) {
      const store = await start(name === "etcd" ? ["--unsafe-no-fsync", "--bcrypt-cost=4"] : []);
      sides.push({ store, client: StoreClient.create({ endpoints: [store.endpoint] }) });
    }
  });
  after(async () => {
    for (const { store, client } of sides) {
      client.close();
      await store[Symbol.asyncDispose]();
    }
  });

  /** The keys and values under a prefix, with the prefix removed. */
  async function content({ client }: Side, prefix: string): Promise<Record<string, string>> {
    const { kvs } = await client.range(prefix, { prefix: true, signal });
    return Object.fromEntries(
      kvs.map(({ key, value }) => [key.toString("latin1").slice(prefix.length), value.toString("latin1")]),
    );
  }
  const holds = (at: Side, prefix: string, expected: Record<string, string>) =>
    eventually(async () => assert.deepEqual(await content(at, prefix), expected), WAIT);
  const putMany = async ({ client }: Side, prefix: string, count: number) => {
    const puts = Array.from(
      { length: count },
      (_, n) => ({ kind: "put", key: `${prefix}${n}`, value: `${n}` }) as const,
    );
    for (let at = 0; at < count; at += 128)
      await client.txn({ success: puts.slice(at, at + 128) }, { signal });
  };

  for (const [from, { name }] of STORES.entries()) {
    test(`from ${name} to the other store, it produces the same copy as etcdctl`, async () => {
      const [source, destination] = [side(from), side(1 - from)];
      const prefix = `${name}/`;
      const { id: lease } = await source.client.leaseGrant(600, { signal });
      await source.client.put(Buffer.from(`${prefix}\xff`, "latin1"), Buffer.from([0, 255]), {
        lease,
        signal,
      });
      await source.client.put(`${name}-outside`, "no", { signal });
      const args = (to: string) => [
        "make-mirror",
        destination.store.endpoint,
        "--prefix",
        prefix,
        "--dest-prefix",
        to,
      ];
      await using ours = startLogctl(args("ours/"), source.store.endpoint);
      await using _theirs = await startEtcdctl(args("theirs/"), source.store.endpoint);
      const bothFollow = async () => {
        for (const copy of ["ours/", "theirs/"])
          await holds(destination, copy, await content(source, prefix));
      };
      await bothFollow();
      await putMany(source, `${prefix}many/`, 200);
      await bothFollow();
      const { kvs } = await destination.client.range("ours/", { prefix: true, signal });
      // One revision for the first key, and one for each source transaction.
      assert.equal(new Set(kvs.map((kv) => kv.modRevision)).size, 3);
      assert.ok(kvs.every((kv) => kv.lease === 0n));
      // etcd#14340: one revision has more events than a transaction may have operations.
      await source.client.delete(`${prefix}many/`, { prefix: true, signal });
      await bothFollow();
      assert.equal(await ours.stop(), 0);
    });
  }

  test("copies more than one page of keys, and --no-dest-prefix strips the prefix", async () => {
    await putMany(side(1), "pages/copy/", 1001);
    await using _mirror = startLogctl(
      ["make-mirror", side(0).store.endpoint, "--prefix=pages/", "--no-dest-prefix"],
      side(1).store.endpoint,
    );
    await eventually(async () => {
      assert.equal(
        (await side(0).client.range("copy/", { prefix: true, countOnly: true, signal })).count,
        1001,
      );
    }, WAIT);
    assert.deepEqual(await content(side(0), "copy/"), await content(side(1), "pages/copy/"));
  });

  test("copies values that are too large to share a transaction", async () => {
    for (const key of ["large/1", "large/2"])
      await side(1).client.put(key, Buffer.alloc(900_000, key), { signal });
    await using _mirror = startLogctl(
      ["make-mirror", side(0).store.endpoint, "--prefix=large/"],
      side(1).store.endpoint,
    );
    await eventually(async () => assert.ok((await side(0).client.get("large/2", { signal })).kv), WAIT);
    assert.deepEqual(await content(side(0), "large/"), await content(side(1), "large/"));
  });

  // etcd#22421: with --rev, etcdctl drops the prefix and overwrites unrelated keys.
  test("--rev copies only later changes, and keeps the prefix", async () => {
    await side(1).client.put("app/before", "1", { signal });
    const { header } = await side(1).client.put("app/key", "2", { signal });
    await using _mirror = startLogctl(
      ["make-mirror", side(0).store.endpoint, "--prefix=app/", `--rev=${header.revision}`],
      side(1).store.endpoint,
    );
    await holds(side(0), "app/", { key: "2" });
  });

  test("waits for an unavailable destination", async () => {
    await side(0).store.kill();
    await side(1).client.put("away/key", "1", { signal });
    await using _mirror = startLogctl(
      ["make-mirror", side(0).store.endpoint, "--prefix=away/"],
      side(1).store.endpoint,
    );
    await side(0).store.restart();
    await holds(side(0), "away/", { key: "1" });
  });

  // etcd#13511: the mirror exited with "Error: <nil>".
  test("reports the error when the start revision is compacted", async () => {
    const { header } = await side(1).client.put("compacted", "1", { signal });
    await side(1).client.compact(header.revision, { signal });
    const { code, stderr } = await logctl(["make-mirror", side(0).store.endpoint, "--rev=2"], {
      endpoint: side(1).store.endpoint,
    });
    assert.deepEqual([code, stderr], [1, "Error: etcdserver: mvcc: required revision has been compacted\n"]);
  });

  test("authenticates to the destination only with --dest-user", async () => {
    const { endpoint } = side(0).store;
    for (const args of [
      ["user", "add", "root:secret"],
      ["auth", "enable"],
    ])
      assert.equal((await etcdctl(args, { endpoint })).code, 0);
    await side(1).client.put("login/key", "1", { signal });
    const args = ["make-mirror", endpoint, "--prefix=login/"];
    const source = { endpoint: side(1).store.endpoint };
    const nobody = await logctl(args, source);
    assert.deepEqual([nobody.code, nobody.stderr], [1, "Error: etcdserver: user name is empty\n"]);
    const prompted = await logctl([...args, "--dest-user=root"], { ...source, stdin: "wrong\n" });
    assert.equal(prompted.stdout.toString(), "Destination Password: \n");
    assert.match(prompted.stderr, /authentication failed/);
    await using _mirror = startLogctl(
      [...args, "--dest-user=root", "--dest-password=secret"],
      source.endpoint,
    );
    using client = StoreClient.create({
      endpoints: [endpoint],
      credentials: { user: "root", password: "secret" },
    });
    await holds({ ...side(0), client }, "login/", { key: "1" });
  });
});
