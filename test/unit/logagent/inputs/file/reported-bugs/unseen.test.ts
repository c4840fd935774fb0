import assert from "node:assert/strict";
import {
  appendFileSync,
  linkSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import { LINGER_MS } from "../../../../../../logagent/inputs/file/reader/tailer.ts";
import { DECOMPRESSED_MAX } from "../../../../../../logagent/inputs/file/task/streams.ts";
import { real, watchFs } from "../../../../../simulation/file-input/watched-fs.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import {
  compress,
  kernelTick,
  losses,
  type Names,
  numbered,
  openCase,
  rotateAgain,
  rotateTo,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

const NAMINGS: Readonly<Record<string, Names>> = {
  "app.log.1": (nth) => `app.log.${nth}`,
  "app-1.log": (nth) => `app-${nth}.log`,
  "app.1.log": (nth) => `app.${nth}.log`,
  "app_1.log": (nth) => `app_${nth}.log`,
  "app-2026-11-21.log": (nth) => `app-2026-11-${30 - nth}.log`,
  "app.20261121.log": (nth) => `app.202611${30 - nth}.log`,
  "app.log-20261121": (nth) => `app.log-202611${30 - nth}`,
  "app.log.2026-11-21-10.3": (nth) => `app.log.2026-11-21-10.${9 - nth}`,
  "old/app.log.1": (nth) => `old/app.log.${nth}`,
  "old/app-1.log": (nth) => `old/app-${nth}.log`,
};

/** Polls until this many lines have arrived. It can't wait for idleness, because the rate limit needs the clock to advance. */
async function shipSlowly(fixture: SourceFixture, running: Running, lines: number): Promise<void> {
  for (let look = 0; look < 500 && fixture.sink.lines().length < lines; look += 1) {
    fixture.clock.advance(250);
    await running.source.poll();
    // Real I/O runs between the steps of the fake clock. idle() would wait for the blocked deliveries.
    await sleep(2);
    fixture.sink.ackAll();
  }
}

suite("rotated files that the agent never saw at their path", () => {
  for (const [name, names] of Object.entries(NAMINGS)) {
    test(`named ${name}, rotated three times between two polls: all lines arrive in order`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      await rotateAgain(fixture, names, 3, 10);
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    for (const pack of ["gz", "zst"] as const) {
      test(`named ${name}.${pack}, rotated and compressed three times while the agent is down: each line arrives once, in order [slow]`, async () => {
        await using fixture = await openCase();
        writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
        let running = fixture.start({ path: fixture.path("app.log") });
        await fixture.step(running);
        running = await whileDown(fixture, running, () => rotateAgain(fixture, names, 3, 10, pack));
        await fixture.run(running, 4 * SETTLED_MS);
        running = await whileDown(fixture, running);
        await fixture.run(running, 4 * SETTLED_MS + LINGER_MS);
        running = await whileDown(fixture, running);
        await fixture.run(running, SETTLED_MS);
        assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
        assert.deepEqual(losses(fixture), []);
        await fixture.stop(running);
      });
    }
  }

  test("with delaycompress, the newest plain file follows the compressed ones", async () => {
    await using fixture = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, names, 2, 10, "gz");
      await rotateAgain(fixture, names, 1, 40);
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 60));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("compressed between two polls of their open predecessor: each line arrives once", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 3, 10, "gz");
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("compressed, and the agent stops in the middle of one: it resumes there, even under another name [slow]", async () => {
    await using fixture = await openCase({ autoAck: false });
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log"), rateLimit: { bytesPerSecond: 4096 } });
    await fixture.step(running);
    fixture.sink.ackAll();
    running = await whileDown(fixture, running, async () => {
      appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      await rotateAgain(fixture, names, 1, 20, "gz");
      await kernelTick();
      appendFileSync(fixture.path("app.log"), text(numbered("app", 40, 5000)));
      await rotateAgain(fixture, names, 1, 5040, "gz");
    });
    await shipSlowly(fixture, running, 1000);
    const before = fixture.sink.lines().length;
    assert.ok(before > 60 && before < 5000, `${before} lines`);
    running = await whileDown(fixture, running, () =>
      renameSync(fixture.path("app.log.1.gz"), fixture.path("app.log.2-moved.gz")),
    );
    await shipSlowly(fixture, running, 5060);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 5060));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  for (const openFilesMax of [2, 1_000]) {
    test(`ten compressed while the agent is down, with ${openFilesMax} open files: in order, a few decompressed at a time`, async () => {
      await using fixture = await openCase({ openFilesMax });
      const names = NAMINGS["app.log.1"] as Names;
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      running = await whileDown(fixture, running, () => rotateAgain(fixture, names, 10, 10, "gz"));
      let most = 0;
      for (let steps = 0; steps < 100 && fixture.sink.lines().length < 120; steps += 1) {
        await fixture.run(running, 1_000);
        const unpacked = [...running.source.files].filter(({ isDecompressed }) => isDecompressed).length;
        most = Math.max(most, unpacked);
      }
      const read = fixture.logged.filter(({ msg }) => msg === "reading compressed file").length;
      assert.ok(
        read >= 9 && most <= Math.min(DECOMPRESSED_MAX, openFilesMax),
        `${read} were read, ${most} at once`,
      );
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 120));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }

  for (const pack of [undefined, "gz"] as const) {
    test(`${pack ?? "plain"}, at a path where no short-lived agent ever saw a file: each line arrives once`, async () => {
      await using fixture = await openCase();
      let running = fixture.start({ path: fixture.path("*.log") });
      await fixture.step(running);
      running = await whileDown(fixture, running, async () => {
        await kernelTick();
        await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 3, 0, pack);
      });
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 40));
      running = await whileDown(fixture, running);
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 40));
      await fixture.stop(running);
    });
  }

  test("are not shipped if they are older than the entry", async () => {
    await using fixture = await openCase();
    await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 2, 0);
    await kernelTick();
    let running = fixture.start({ path: fixture.path("*.log") });
    await fixture.run(running, 4 * SETTLED_MS);
    running = await whileDown(fixture, running);
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 20, 10));
    await fixture.stop(running);
  });

  test("compressed, while the data directory is full: each line arrives once when there is room", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () =>
      rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 3, 10, "gz"),
    );
    // Simulates a full disk.
    Object.defineProperty(fixture.checkpoints, "folder", { value: fixture.path("full"), configurable: true });
    await fixture.run(running, 2 * SETTLED_MS);
    assert.ok(
      messagesOf(running.context.problems.list()).some((problem) => problem.startsWith("Cannot unpack ")),
    );
    await kernelTick();
    rotateTo(fixture, NAMINGS["app.log.1"] as Names);
    Reflect.deleteProperty(fixture.checkpoints, "folder");
    await fixture.run(running, 6 * SETTLED_MS);
    assert.deepEqual([...fixture.sink.lines()].sort(), numbered("app", 0, 50).sort());
    assert.deepEqual(losses(fixture), []);
    assert.deepEqual(running.context.problems.list(), [], "also of the names that they had then");
    await fixture.stop(running);
  });

  test("compressed by hand, after which another file took the name: each line arrives once, in order", async () => {
    await using fixture = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, names, 2, 10);
      renameSync(fixture.path("app.log.1"), fixture.path("app.log.7"));
      compress(fixture.path("app.log.7"), "gz");
      renameSync(fixture.path("app.log.7.gz"), fixture.path("app.log.1.gz"));
      appendFileSync(fixture.path("app.log"), text(numbered("app", 40, 10)));
      await kernelTick();
      renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
      writeFileSync(fixture.path("app.log"), text(numbered("app", 50, 10)));
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 60));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("compressed and damaged: the loss is reported once", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 2, 10, "gz");
      truncateSync(fixture.path("app.log.1.gz"), 30);
      utimesSync(fixture.path("app.log.1.gz"), Date.now() / 1000 + 1, Date.now() / 1000 + 1);
      fixture.clock.wallMs = () => Date.now() + 60_000;
    });
    await fixture.run(running, 4 * SETTLED_MS);
    running = await whileDown(fixture, running);
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 20), ...numbered("app", 30, 10)]);
    assert.deepEqual(losses(fixture), [[0, "unknown", "compressed, and damaged"]]);
    await fixture.stop(running);
  });

  test("compressed, with a banner as long as the fingerprint: each line arrives once", async () => {
    await using fixture = await openCase();
    const banner = `${"x".repeat(1500)}\n`;
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(fixture.path("app.log"), banner + text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      for (const from of [10, 20]) {
        await rotateAgain(fixture, names, 1, from, "gz");
        const rest = readFileSync(fixture.path("app.log"), "utf8");
        writeFileSync(fixture.path("app.log"), banner);
        assert.equal(rest, text(numbered("app", from + 10, 10)));
      }
    });
    await fixture.run(running, 4 * SETTLED_MS);
    const lines = fixture.sink.lines().map((line) => (line.startsWith("x") ? "banner" : line));
    assert.deepEqual(lines, [
      "banner",
      ...numbered("app", 0, 20),
      "banner",
      ...numbered("app", 20, 10),
      "banner",
    ]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("with the same size and fingerprint as a shipped file: each line arrives once", async () => {
    await using fixture = await openCase();
    const banner = text(numbered("banner", 0, 100));
    writeFileSync(fixture.path("app.log"), banner + text(numbered("app", 10, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, SETTLED_MS);
    running = await whileDown(fixture, running, async () => {
      await kernelTick();
      rotateTo(fixture, NAMINGS["app.log.1"] as Names);
      writeFileSync(fixture.path("app.log"), banner + text(numbered("app", 20, 10)));
      await kernelTick();
      rotateTo(fixture, NAMINGS["app.log.1"] as Names);
      compress(fixture.path("app.log.1"), "gz");
      writeFileSync(fixture.path("app.log"), text(numbered("app", 30, 10)));
    });
    await fixture.run(running, 4 * SETTLED_MS);
    const lines = fixture.sink.lines().filter((line) => line.startsWith("app"));
    assert.deepEqual(lines, numbered("app", 10, 30));
    await fixture.stop(running);
  });

  test("are distinguished from archives of shipped files, even if the path has had no file since", async () => {
    await using fixture = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    rotateTo(fixture, names);
    await kernelTick();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await fixture.step(running, 1000);
    rotateTo(fixture, names);
    await kernelTick();
    compress(fixture.path("app.log.1"), "gz");
    await fixture.run(running, LINGER_MS + 4 * SETTLED_MS);
    running = await whileDown(fixture, running);
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("are distinguished from the archive of the path's only shipped file, if the next file comes much later", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    await kernelTick();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    rotateTo(fixture, NAMINGS["app.log.1"] as Names);
    await kernelTick();
    compress(fixture.path("app.log.1"), "gz");
    await fixture.run(running, LINGER_MS + 4 * SETTLED_MS);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  // Simulation seed 601419: the checkpoint was pruned as if its successor had been seen at the path.
  test("are distinguished from the archive of a shipped file, if its successor is found only after rotation", async () => {
    await using fixture = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    await kernelTick();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    rotateTo(fixture, names);
    await kernelTick();
    compress(fixture.path("app.log.1"), "gz");
    await fixture.run(running, LINGER_MS / 2);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    rotateTo(fixture, names);
    await fixture.run(running, LINGER_MS + 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("are distinguished from those of a log with the same name in a subdirectory", async () => {
    await using fixture = await openCase();
    mkdirSync(fixture.path("other"));
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 1, 10);
      writeFileSync(fixture.path("other/app.log"), "other\n");
      writeFileSync(fixture.path("other/app.log.1"), "other\n");
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 30));
    await fixture.stop(running);
  });

  // Simulation seed 802817: the file was left to the next scan, which found it compressed and older than a seen one.
  test("are shipped if they get a matching name during a scan, and are compressed before the next", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "");
    writeFileSync(fixture.path("aaa.log"), "");
    const running = fixture.start({ path: fixture.path("*.log*") });
    await fixture.step(running);
    await kernelTick();
    let isRotated = false;
    watchFs({
      // The glob has been matched by then.
      looked: (_, path) => {
        if (isRotated || path !== fixture.path("aaa.log")) return;
        isRotated = true;
        real.renameSync(fixture.path("app.log"), fixture.path("app.log.2"));
        real.writeFileSync(fixture.path("app.log.1"), text(numbered("app", 0, 10)));
        real.writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      },
    });
    fixture.clock.advance(1_000);
    await running.source.poll();
    watchFs(undefined);
    compress(fixture.path("app.log.1"), "gz");
    await fixture.run(running, 4 * SETTLED_MS);
    assert.ok(isRotated);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
    await fixture.stop(running);
  });

  // Simulation seed 1301328: of two names in one directory, only the last was used, and it was not a rotated name.
  test("are found under whichever of their hard links has a rotated name", async () => {
    for (const other of ["aaa", "zzz"]) {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      running = await whileDown(fixture, running, async () => {
        await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 2, 10);
        linkSync(fixture.path("app.log.1"), fixture.path(other));
      });
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 40));
      await fixture.stop(running);
    }
  });

  // Simulation seed 1303731: all unseen files were written in one tick.
  test("arrive in order even if the older is compressed, and all were written in the same tick", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 3, 10);
      const { mtime } = statSync(fixture.path("app.log.1"));
      compress(fixture.path("app.log.2"), "gz");
      for (const name of ["app.log.2.gz", "app.log.1"]) utimesSync(fixture.path(name), mtime, mtime);
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
    await fixture.stop(running);
  });

  // Simulation seed 909179: two creation times and all ctimes were in one tick.
  test("arrive after the last seen file, even if that was written in the same tick", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      await kernelTick();
      rotateTo(fixture, NAMINGS["app.log.1"] as Names);
      writeFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
      rotateTo(fixture, NAMINGS["app.log.1"] as Names);
      const { mtime } = statSync(fixture.path("app.log.1"));
      compress(fixture.path("app.log.1"), "gz");
      for (const name of ["app.log.1.gz", "app.log.2"]) utimesSync(fixture.path(name), mtime, mtime);
      writeFileSync(fixture.path("app.log"), text(numbered("app", 30, 10)));
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 40));
    await fixture.stop(running);
  });

  test("are distinguished from a log that another entry ships", async () => {
    await using fixture = await openCase();
    fixture.owners.setOrder([fixture.path("app-*.log")]);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      await rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 1, 10);
      writeFileSync(fixture.path("app-2.log"), "of the second instance\n");
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 30));
    await fixture.stop(running);
  });
});
