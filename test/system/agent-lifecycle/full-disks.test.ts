import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { inNamespace, mustRun } from "../../support/namespace.ts";
import { eventually } from "../../support/process.ts";
import { LifecycleFixture, LONG_WAIT } from "./lifecycle-fixture.ts";

const LINES = Array.from({ length: 3000 }, (_, at) => `line ${at} ${"x".repeat(30)}`);

/** Mounts a small tmpfs. Returns a function that enlarges it. */
function smallDisk(fixture: LifecycleFixture, name: string, options = "size=64k"): () => void {
  mkdirSync(fixture.path(name), { recursive: true });
  mustRun("mount", "-t", "tmpfs", "-o", options, "none", fixture.path(name));
  fixture.owned.defer(() => void spawnSync("umount", ["--lazy", fixture.path(name)]));
  return () =>
    mustRun("mount", "--options-mode=ignore", "-o", "remount,size=10m,nr_inodes=1000", fixture.path(name));
}

inNamespace(import.meta.filename, () => {
  suite("full and unmounted disks", { concurrency: 3 }, () => {
    for (const [lack, options] of [
      ["bytes", "size=64k"],
      ["inodes", "size=64k,nr_inodes=2"],
    ]) {
      test(`an agent started on a disk without free ${lack} ships, reports it, and saves its state once there is space`, async () => {
        await using fixture = await LifecycleFixture.open();
        const makeRoom = smallDisk(fixture, "disk", options);
        writeFileSync(fixture.path("disk/filler"), Buffer.alloc(64 * 1024));
        await fixture.put("web", { topic: "t" });
        fixture.write("1");
        await fixture.startAgent({ config: { dataDir: fixture.path("disk/data") } });
        await fixture.arrives("t", ["1"]);
        await fixture.shows(/identity.json: /);
        makeRoom();
        for (const file of ["identity.json", "last-good.json", "checkpoints/checkpoints"])
          await eventually(() => assert.ok(existsSync(fixture.path(`disk/data/${file}`)), file), LONG_WAIT);
      });
    }

    test("no line is duplicated after a stop while the sink's disk is full", async () => {
      await using fixture = await LifecycleFixture.open();
      const makeRoom = smallDisk(fixture, "out");
      await fixture.put("web", { topic: "t" });
      fixture.write(LINES.join("\n"));
      const agent = await fixture.startAgent();
      await fixture.shows(/ENOSPC/);
      await agent.stop();
      makeRoom();
      await fixture.startAgent();
      await fixture.arrives("t", LINES);
    });

    test("each line goes to only one topic if its entry changes while the sink is blocked", async () => {
      await using fixture = await LifecycleFixture.open();
      const makeRoom = smallDisk(fixture, "out");
      await fixture.put("web", { topic: "one" });
      fixture.write(LINES.join("\n"));
      const agent = await fixture.startAgent();
      await fixture.shows(/ENOSPC/);
      await fixture.put("web", { topic: "two" });
      await agent.waitForLine(/two.log: ENOSPC/, LONG_WAIT);
      makeRoom();
      await fixture.arrives("two", LINES);
      await agent.stop();
      assert.deepEqual(fixture.lines("one"), []);
    });

    test("a disk can be unmounted while its files are in excludePaths, and reading resumes afterwards", async () => {
      await using fixture = await LifecycleFixture.open();
      for (const folder of ["disk", "log/mount"]) mkdirSync(fixture.path(folder));
      const mount = () => mustRun("mount", "--bind", fixture.path("disk"), fixture.path("log/mount"));
      fixture.owned.defer(() => void spawnSync("umount", ["--lazy", fixture.path("log/mount")]));
      mount();
      const entry = { topic: "t", path: "log/**/*.log" };
      await fixture.put("web", entry);
      fixture.write("1", "disk/a.log");
      await fixture.startAgent();
      await fixture.arrives("t", ["1"]);
      await fixture.put("web", { ...entry, excludePaths: [fixture.path("log/mount/**")] });
      await eventually(() => mustRun("umount", fixture.path("log/mount")), LONG_WAIT);
      fixture.write("2", "disk/a.log");
      mount();
      await fixture.put("web", entry);
      await fixture.arrives("t", ["1", "2"]);
      await fixture.shows(/^web alive applied: $/);
    });
  });
});
