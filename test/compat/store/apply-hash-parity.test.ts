import assert from "node:assert/strict";
import { it } from "node:test";
import { runAtOnce } from "../../../base/async/steps.ts";
import type { KvHash } from "../../../store/apply/types.ts";
import { etcdctl, startEtcd } from "../../support/etcd/etcd.ts";
import { StateFixture } from "../../unit/store/apply/state-fixture.ts";

interface EtcdHash {
  readonly hash: number;
  readonly compact_revision: number;
  readonly hash_revision: number;
}

it("StateMachine.hashKv() equals etcd's after the same requests, so the stored records are byte-identical", async () => {
  await using etcd = await startEtcd();
  const fixture = new StateFixture();
  const { endpoint } = etcd;

  async function ctl(...args: string[]): Promise<string> {
    const { code, stdout, stderr } = await etcdctl(args, { endpoint });
    assert.equal(code, 0, stderr);
    return stdout;
  }

  async function etcdHash(...args: string[]): Promise<KvHash> {
    const output = await ctl("endpoint", "hashkv", "--write-out=json", ...args);
    const [{ HashKV }] = JSON.parse(output) as [{ HashKV: EtcdHash }];
    const { hash, compact_revision: compactRevision, hash_revision: hashRevision } = HashKV;
    return { hash, compactRevision, hashRevision };
  }

  async function assertSameHash(after: string): Promise<void> {
    assert.deepEqual(runAtOnce(fixture.state.hashKv(0)), await etcdHash(), after);
  }

  async function compact(revision: number): Promise<void> {
    await ctl("compaction", "--physical", `${revision}`);
    fixture.compact(revision);
    await ctl("put", "again", `${revision}`);
    fixture.put("again", `${revision}`);
    await assertSameHash(`a compaction at ${revision}`);
    while (fixture.state.compactStep());
    await assertSameHash(`a finished compaction at ${revision}`);
    const kept = fixture.state.compactionHashes.at(-1);
    assert.deepEqual(kept, await etcdHash(`--rev=${revision}`), `the hash of the compaction at ${revision}`);
  }

  await assertSameHash("nothing");
  for (const [key, value] of [
    ["a", "1"],
    ["a", "2"],
    ["b", "x".repeat(300)],
    ["\u00e9", ""],
  ] as const) {
    await ctl("put", key, value);
    fixture.put(Buffer.from(key).toString("latin1"), value);
  }
  await assertSameHash("puts");
  await ctl("del", "a");
  fixture.delete("a");
  await ctl("put", "c", "3");
  fixture.put("c", "3");
  await assertSameHash("a deletion");

  const id = BigInt(/"ID":(\d+)/.exec(await ctl("lease", "grant", "1000", "--write-out=json"))?.[1] ?? 0);
  fixture.grant(id, 1000);
  for (const key of ["l2", "l1"]) {
    await ctl("put", key, "v", `--lease=${id.toString(16)}`);
    fixture.put(key, "v", { lease: id });
  }
  await assertSameHash("puts with a lease");
  await ctl("lease", "revoke", id.toString(16));
  fixture.revoke(id);
  await assertSameHash("a revocation, which deletes in key order");

  await ctl("del", "b", "d");
  fixture.delete("b", "d");
  await assertSameHash("a deletion of a range");
  for (const revision of [4, 6, fixture.state.revision]) await compact(revision);
  await ctl("del", "", "--prefix");
  fixture.delete("\0", "\0");
  await assertSameHash("a deletion of everything");
  await compact(fixture.state.revision);
  await ctl("del", "again");
  fixture.delete("again");
  await ctl("put", "after", "");
  fixture.put("after", "");
  await compact(fixture.state.revision - 1);
  await compact(fixture.state.revision);
});
