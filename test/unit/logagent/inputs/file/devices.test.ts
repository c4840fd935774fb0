import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { afterEach, suite, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { real, watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import {
  copyTruncate,
  kernelTick,
  linesAt,
  losses,
  openCase,
  SETTLED_MS,
  whileDown,
} from "./reported-bugs/tail-case.ts";

/** The device of each file, by its real inode number. */
const devices = new Map<bigint, bigint>();

/** Creates a file that has inode number 12 on this device. */
function create(path: string, text: string, device: bigint): void {
  writeFileSync(path, text);
  devices.set(real.statSync(path, { bigint: true }).ino, device);
}

function giveOneIdentity(stats: { readonly ino: bigint | number }, birthtimeNs: bigint): void {
  const dev = devices.get(BigInt(stats.ino));
  if (dev !== undefined && typeof stats.ino === "bigint")
    Object.assign(stats, { dev, ino: 12n, birthtimeNs });
}

for (const birthtimeNs of [0n, BigInt(Date.now()) * 1_000_000n]) {
  suite(`files on two devices with one inode number and ${birthtimeNs === 0n ? "no" : "one"} btime`, () => {
    afterEach(() => {
      watchFs(undefined);
      devices.clear();
    });

    const open = async (options = {}) => {
      const fixture = await openCase(options);
      watchFs({ looked: (stats) => giveOneIdentity(stats, birthtimeNs) });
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

    for (const [gone, kept] of [
      ["a", "b"],
      ["b", "a"],
    ] as const)
      test(`the loss of ${gone} is reported although ${kept} still exists`, async () => {
        await using fixture = await open({ autoAck: false });
        for (const name of [gone, kept]) mkdirSync(fixture.path(name));
        create(fixture.path(`${gone}/app.log`), "lost\n", 901n);
        create(fixture.path(`${kept}/app.log`), "kept line\n", 902n);
        let running = fixture.start({ path: fixture.path("*/app.log") });
        await fixture.run(running, 1_000);
        running = await whileDown(fixture, running, () => rmSync(fixture.path(`${gone}/app.log`)));
        await fixture.run(running, SETTLED_MS);
        assert.deepEqual(losses(fixture), [
          [0, 5, "gone while nobody held it"],
          [5, "unknown", "gone while nobody held it"],
        ]);
      });
  });
}

test("unseen rotated files on two devices with one inode number and one btime are both shipped", async (t) => {
  t.after(() => watchFs(undefined));
  await using fixture = await openCase();
  const logs = ["a", "b"].map((name) => fixture.path(`${name}/app.log`));
  for (const log of logs) {
    mkdirSync(dirname(log));
    writeFileSync(log, "first\n");
  }
  let running = fixture.start({ path: fixture.path("*/app.log") });
  await fixture.run(running, SETTLED_MS);
  running = await whileDown(fixture, running, async () => {
    await fixture.waitForKernelClock();
    for (const [index, log] of logs.entries()) {
      renameSync(log, `${log}.2`);
      create(`${log}.1`, `second of ${index}\n`, 901n + BigInt(index));
    }
    const { birthtimeNs } = real.statSync(`${logs[0]}.1`, { bigint: true });
    watchFs({ looked: (stats) => giveOneIdentity(stats, birthtimeNs) });
    await setTimeout(20);
    for (const log of logs) writeFileSync(log, "third\n");
  });
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(linesAt(fixture, "a/app.log"), ["first", "second of 0", "third"]);
  assert.deepEqual(linesAt(fixture, "b/app.log"), ["first", "second of 1", "third"]);
});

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

for (const nightsBefore of [0, 1])
  test(`a log is shipped if copytruncate makes ${nightsBefore === 0 ? "a new" : "its second"} copy during a reboot that changes the device number`, async (t) => {
    await using fixture = await openCase();
    t.after(() => watchFs(undefined));
    const log = fixture.path("app.log");
    const lines: string[] = [];
    const write = async () => {
      await kernelTick();
      lines.push(`line ${lines.length}`);
      appendFileSync(log, `${lines.at(-1)}\n`);
    };
    await write();
    let running = fixture.start({ path: log });
    await fixture.run(running, SETTLED_MS);
    if (nightsBefore > 0) {
      copyTruncate(log, `${log}.1`);
      await write();
      await fixture.run(running, SETTLED_MS);
    }
    running = await whileDown(fixture, running, async () => {
      await write();
      copyTruncate(log, `${log}.1`);
      await write();
      watchFs({
        looked: (stats) => Object.assign(stats, { dev: typeof stats.dev === "bigint" ? 901n : 901 }),
      });
    });
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual([fixture.sink.lines(), losses(fixture)], [lines, []]);
  });
