import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { before, suite, test } from "node:test";
import { etcdctl, etcdutl } from "../../support/etcd/etcd.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { damage, readAll } from "../../unit/store/backup/files-in-memory.ts";
import {
  clientOf,
  fill,
  NEVER,
  newFile,
  newSlot,
  type State,
  snapshot,
  stateAt,
  succeeded,
} from "./backup-fixture.ts";

const BUMP = ["--bump-revision=1000000000", "--mark-compacted"];
const QUICK = ["--heartbeat-interval=20", "--election-timeout=200"];

async function sameStatus(file: string): Promise<void> {
  for (const format of ["simple", "json", "table", "fields"]) {
    const expected = succeeded(await etcdutl(["snapshot", "status", file, "-w", format]));
    assert.equal(await snapshot("status", file, "-w", format), expected);
  }
}

suite("a snapshot of logstore", () => {
  const file = newFile();
  let saved: State;
  before(async () => {
    const origin = await newSlot();
    await using _store = await origin.start("logstore");
    // Enough keys for a B+tree with two levels of branch pages.
    await fill(origin, 30);
    saved = await stateAt(origin);
    const output = succeeded(await etcdctl(["snapshot", "save", file], { endpoint: origin.endpoint }));
    assert.equal(output, `Snapshot saved at ${file}\nServer version 3.7.0\n`);
  });

  test("passes etcdutl's check, and logctl prints the same status", async () => {
    await sameStatus(file);
    const { revision, totalKey, version } = JSON.parse(await snapshot("status", file, "-w", "json"));
    assert.deepEqual([revision, totalKey, version], [saved.revision, saved.keys.length, "3.7.0"]);
  });

  test("is restored by etcdutl into an etcd that has the same state and can delete every key", async () => {
    const target = await newSlot();
    succeeded(await etcdutl(["snapshot", "restore", file, ...target.flags]));
    await using _etcd = await target.start("etcd", QUICK);
    assert.deepEqual(await stateAt(target), saved);
    using client = clientOf(target);
    await client.delete("\0", { ...NEVER, fromKey: true });
    const { header } = await client.put("last", "1", NEVER);
    await client.compact(header.revision, { ...NEVER, physical: true });
    const after = newFile();
    await snapshot("save", after, `--endpoints=${target.endpoint}`);
    assert.equal(
      JSON.parse(succeeded(await etcdutl(["snapshot", "status", after, "-w", "json"]))).totalKey,
      1,
    );
  });

  test("restores to the same state with --bump-revision, by either tool and on either server", async () => {
    const [byEtcdutl, takenOver, byLogctl] = [await newSlot(), await newSlot(), await newSlot()];
    for (const { flags } of [byEtcdutl, takenOver]) {
      succeeded(await etcdutl(["snapshot", "restore", file, ...flags, ...BUMP]));
    }
    await snapshot("restore", file, ...byLogctl.flags, ...BUMP);
    await using _etcd = await byEtcdutl.start("etcd", QUICK);
    const expected = await stateAt(byEtcdutl);
    assert.equal(expected.revision, saved.revision + 1e9);
    assert.deepEqual(expected.keys, saved.keys);
    for (const ours of [takenOver, byLogctl]) {
      await using _store = await ours.start("logstore");
      assert.deepEqual(await stateAt(ours), expected);
      using client = clientOf(ours);
      await assert.rejects(client.get("large", { ...NEVER, revision: saved.revision }), {
        code: "Compacted",
      });
      for await (const item of client.watch({ ...NEVER, key: "large", startRevision: saved.revision + 1 })) {
        if (item.kind === "compacted") break;
        assert.notEqual(item.kind, "events");
      }
      assert.equal((await client.put("next", "1", NEVER)).header.revision, expected.revision + 1);
    }
  });
});

suite("a snapshot of etcd", () => {
  const file = newFile();
  let saved: State;
  before(async () => {
    const origin = await newSlot();
    await using _etcd = await origin.start("etcd", QUICK);
    await fill(origin, 30);
    saved = await stateAt(origin);
    const output = await snapshot("save", file, `--endpoints=${origin.endpoint}`);
    assert.equal(output, succeeded(await etcdctl(["snapshot", "save", file], { endpoint: origin.endpoint })));
  });

  test("has the same status in logctl as in etcdutl", () => sameStatus(file));

  test("is restored by logctl, and logstore has the same state, also after a crash", async () => {
    const target = await newSlot();
    assert.equal(await snapshot("restore", file, ...target.flags), "");
    for (const _ of ["first", "again"]) {
      const store = await target.start("logstore");
      assert.deepEqual(await stateAt(target), saved);
      await store.kill();
    }
  });

  test("is either read or rejected with EDAMAGED after random corruption", async () => {
    const bytes = readFileSync(file);
    for (let seed = 1; seed <= 60; seed += 1) {
      await readAll(damage(bytes, seededRandom(seed))).catch((error: { code?: string }) => {
        assert.equal(error.code, "EDAMAGED", `seed ${seed}: ${error}`);
      });
    }
  });
});
