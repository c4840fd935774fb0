import assert from "node:assert/strict";
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { afterEach, suite, test } from "node:test";
import { real, watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { linesAt, losses, openCase, SETTLED_MS, whileDown } from "./reported-bugs/tail-case.ts";

/** The device of each file, by its real inode number. */
const devices = new Map<bigint, bigint>();

/** Creates a file that has inode number 12 on this device. */
function create(path: string, text: string, device: bigint): void {
  writeFileSync(path, text);
  devices.set(real.statSync(path, { bigint: true }).ino, device);
}

for (const birthtimeNs of [0n, BigInt(Date.now()) * 1_000_000n]) {
  suite(`files on two devices with one inode number and ${birthtimeNs === 0n ? "no" : "one"} btime`, () => {
    afterEach(() => {
      watchFs(undefined);
      devices.clear();
    });

    const open = async () => {
      const fixture = await openCase();
      watchFs({
        looked: (stats) => {
          const dev = devices.get(BigInt(stats.ino));
          if (dev !== undefined && typeof stats.ino === "bigint")
            Object.assign(stats, { dev, ino: 12n, birthtimeNs });
        },
      });
      return fixture;
    };

    test("are both shipped if one appears while the other is open", async () => {
      await using fixture = await open();
      create(fixture.path("a.log"), "one\n", 901n);
      const running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      create(fixture.path("b.log"), "two two\n", 902n);
      await fixture.run(running, SETTLED_MS);
      rmSync(fixture.path("b.log"));
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual([linesAt(fixture, "a.log"), linesAt(fixture, "b.log")], [["one"], ["two two"]]);
      assert.deepEqual(losses(fixture), []);
    });

    test("keep their own checkpoints if they start alike, also after a restart", async () => {
      await using fixture = await open();
      create(fixture.path("a.log"), "banner\n", 901n);
      create(fixture.path("b.log"), "banner\nb1\n", 902n);
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, () => {
        appendFileSync(fixture.path("a.log"), "a2\n");
        appendFileSync(fixture.path("b.log"), "b2\n");
      });
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(linesAt(fixture, "a.log"), ["banner", "a2"]);
      assert.deepEqual(linesAt(fixture, "b.log"), ["banner", "b1", "b2"]);
      assert.deepEqual(losses(fixture), []);
    });
  });
}

suite("without creation times", () => {
  afterEach(() => watchFs(undefined));

  test("an empty file leaves the queue for descriptors when it is deleted", async () => {
    await using fixture = await openCase({ openFilesMax: 1, autoAck: false });
    watchFs({ looked: (stats) => void Object.assign(stats, { birthtimeNs: 0n }) });
    writeFileSync(fixture.path("busy.log"), "x\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.run(running, 1_000);
    // A deleted file with unacknowledged lines keeps its descriptor.
    rmSync(fixture.path("busy.log"));
    writeFileSync(fixture.path("empty.log"), "");
    await fixture.run(running, 2_000);
    rmSync(fixture.path("empty.log"));
    await fixture.run(running, SETTLED_MS);
    assert.equal(fixture.registry.descriptors.waiting, 0);
  });
});
