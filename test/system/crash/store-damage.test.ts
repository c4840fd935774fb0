import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { restoreSnapshot } from "../../../store/backup/restore-snapshot.ts";
import { runBin, temporaryFolder } from "../../support/process.ts";
import { flipIn } from "./backend-fixture.ts";
import { StoreFixture } from "./store-fixture.ts";
import { watchedDiskEnv } from "./watched-disk.ts";

const newFixture = () => new StoreFixture(join(temporaryFolder("damage"), "data"));

test("logstore names a flipped bit in a value, and both ways out of the manual work (etcd#14102)", async () => {
  const fixture = newFixture();
  {
    await using _ = await fixture.start();
    await fixture.put([100, 100, 20_000]);
  }
  flipIn(fixture.db, "value of k2;");
  const damaged = readFileSync(fixture.db);
  await using refused = await fixture.start({ readyLine: "cannot run" });
  assert.deepEqual(await refused.exited, { code: 1, signal: null });
  const reason = `backend ${fixture.db}: the file is corrupt: the records of bucket key have checksum \\d+, expected \\d+\\. Replace`;
  assert.match(refused.output(), new RegExp(`"code":"EDAMAGED".*${reason}`));
  assert.ok(readFileSync(fixture.db).equals(damaged));
  assert.match((await runBin("logctl", ["snapshot", "status", fixture.db])).stderr, new RegExp(reason));

  const warnings: string[] = [];
  const peerUrls = ["http://localhost:2380"];
  const restore = {
    path: fixture.db,
    dataFolder: join(temporaryFolder("restored"), "data"),
    cluster: {
      name: "a",
      advertisePeerUrls: peerUrls,
      initialCluster: new Map([["a", peerUrls]]),
      clusterToken: "t",
    },
    skipHashCheck: true,
    bumpRevision: 0,
    signal: new AbortController().signal,
  };
  await assert.rejects(restoreSnapshot(restore), { code: "EDAMAGED" });
  const { revision } = await restoreSnapshot({ ...restore, onDamage: (sentence) => warnings.push(sentence) });
  assert.equal(revision, 4);
  assert.match(warnings.join(), /member\/db is corrupt: the records of bucket key/);

  rmSync(fixture.db);
  await using _ = await fixture.start();
  await fixture.hasAllAcknowledged();
});

test("logstore and logctl read log, backend and backup whole, though each read is short", async () => {
  const folder = temporaryFolder("short-reads");
  const fixture = new StoreFixture(join(folder, "data"));
  const env = { ...watchedDiskEnv(folder), SHORT_READS_SEED: process.env.FUZZ_SEED ?? "1" };
  await using killed = await fixture.start({ env });
  await fixture.put([10, 700_000, 5_000, 900_000, 600]);
  await killed.kill();
  await using store = await fixture.start({ env });
  await fixture.hasAllAcknowledged();
  assert.doesNotMatch(store.output(), /"level":[56]0/);
  const backup = join(folder, "backup");
  const saved = await runBin("logctl", [`--endpoints=${fixture.url}`, "snapshot", "save", backup], { env });
  assert.equal(saved.code, 0, saved.stderr);
  const { stdout, stderr } = await runBin("logctl", ["snapshot", "status", backup], { env });
  assert.match(stdout, /^\w+, 6, 5, /, stderr);
});
