import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { inNamespace, must } from "../../support/namespace.ts";
import { eventually } from "../../support/process.ts";
import { LifeBed, PATIENCE } from "./life-bed.ts";

const LINES = Array.from({ length: 3000 }, (_, at) => `line ${at} ${"x".repeat(30)}`);

/** Returns a function that gives the disk room. */
function smallDisk(bed: LifeBed, name: string, options = "size=64k"): () => void {
  mkdirSync(bed.path(name), { recursive: true });
  must("mount", "-t", "tmpfs", "-o", options, "none", bed.path(name));
  bed.owned.defer(() => void spawnSync("umount", ["--lazy", bed.path(name)]));
  return () =>
    must("mount", "--options-mode=ignore", "-o", "remount,size=10m,nr_inodes=1000", bed.path(name));
}

inNamespace(import.meta.filename, () => {
  suite("disks", { concurrency: 3 }, () => {
    for (const [lack, options] of [
      ["bytes", "size=64k"],
      ["inodes", "size=64k,nr_inodes=2"],
    ]) {
      test(`an agent that starts on a disk without free ${lack} ships, says so, and writes all once there is room`, async () => {
        await using bed = await LifeBed.open();
        const makeRoom = smallDisk(bed, "disk", options);
        writeFileSync(bed.path("disk/filler"), Buffer.alloc(64 * 1024));
        await bed.put("web", { topic: "t" });
        bed.write("1");
        await bed.startAgent({ config: { dataDir: bed.path("disk/data") } });
        await bed.arrives("t", ["1"]);
        await bed.shows(/identity.json: /);
        makeRoom();
        for (const file of ["identity.json", "last-good.json", "checkpoints/checkpoints"])
          await eventually(() => assert.ok(existsSync(bed.path(`disk/data/${file}`)), file), PATIENCE);
      });
    }

    test("no line comes twice after a stop while the sink's disk is full", async () => {
      await using bed = await LifeBed.open();
      const makeRoom = smallDisk(bed, "out");
      await bed.put("web", { topic: "t" });
      bed.write(LINES.join("\n"));
      const agent = await bed.startAgent();
      await bed.shows(/ENOSPC/);
      await agent.stop();
      makeRoom();
      await bed.startAgent();
      await bed.arrives("t", LINES);
    });

    test("each line goes to one topic when its entry changes while the sink is away", async () => {
      await using bed = await LifeBed.open();
      const makeRoom = smallDisk(bed, "out");
      await bed.put("web", { topic: "one" });
      bed.write(LINES.join("\n"));
      const agent = await bed.startAgent();
      await bed.shows(/ENOSPC/);
      await bed.put("web", { topic: "two" });
      await agent.waitForLine(/two.log: ENOSPC/, PATIENCE);
      makeRoom();
      await bed.arrives("two", LINES);
      await agent.stop();
      assert.deepEqual(bed.lines("one"), []);
    });

    test("a disk can be unmounted while its files are in excludePaths, and they are read on afterwards", async () => {
      await using bed = await LifeBed.open();
      for (const folder of ["disk", "log/mount"]) mkdirSync(bed.path(folder));
      const mount = () => must("mount", "--bind", bed.path("disk"), bed.path("log/mount"));
      bed.owned.defer(() => void spawnSync("umount", ["--lazy", bed.path("log/mount")]));
      mount();
      const entry = { topic: "t", path: "log/**/*.log" };
      await bed.put("web", entry);
      bed.write("1", "disk/a.log");
      await bed.startAgent();
      await bed.arrives("t", ["1"]);
      await bed.put("web", { ...entry, excludePaths: [bed.path("log/mount/**")] });
      await eventually(() => must("umount", bed.path("log/mount")), PATIENCE);
      bed.write("2", "disk/a.log");
      mount();
      await bed.put("web", entry);
      await bed.arrives("t", ["1", "2"]);
      await bed.shows(/^web alive applied: $/);
    });
  });
});
