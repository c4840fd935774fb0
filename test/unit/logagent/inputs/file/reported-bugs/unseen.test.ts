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
import { UNPACKED_MAX } from "../../../../../../logagent/inputs/file/scan/scanner.ts";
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
  "app.log.1": (generation) => `app.log.${generation}`,
  "app-1.log": (generation) => `app-${generation}.log`,
  "app.1.log": (generation) => `app.${generation}.log`,
  "app_1.log": (generation) => `app_${generation}.log`,
  "app-2026-11-21.log": (generation) => `app-2026-11-${30 - generation}.log`,
  "app.20261121.log": (generation) => `app.202611${30 - generation}.log`,
  "app.log-20261121": (generation) => `app.log-202611${30 - generation}`,
  "app.log.2026-11-21-10.3": (generation) => `app.log.2026-11-21-10.${9 - generation}`,
  "old/app.log.1": (generation) => `old/app.log.${generation}`,
  "old/app-1.log": (generation) => `old/app-${generation}.log`,
};

/** Until so many lines have come. The rate limit waits for the clock: there is no waiting until nothing ships. */
async function shipSlowly(fixture: SourceFixture, running: Running, lines: number): Promise<void> {
  for (let look = 0; look < 500 && fixture.sink.lines().length < lines; look += 1) {
    fixture.clock.advance(250);
    await running.source.poll();
    await sleep(2);
    fixture.sink.ackAll();
  }
}

suite("generations that nobody saw at their path", () => {
  for (const [name, names] of Object.entries(NAMINGS)) {
    test(`called ${name}, rotated three times between two looks: all lines in order`, async () => {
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
      test(`called ${name}.${pack}, rotated and compressed three times while the agent is down: each line once, in order`, async () => {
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

  test("the youngest not yet compressed (delaycompress): it comes behind those that are", async () => {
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

  test("compressed between two looks at the file before them, which is held: each line once", async () => {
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

  test("compressed, and the agent ends in the middle of reading one: it goes on there, also under another name", async () => {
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
    test(`ten of them compressed while the agent is down, with ${openFilesMax} open files: in order, a few unpacked at a time`, async () => {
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
        read >= 9 && most <= Math.min(UNPACKED_MAX, openFilesMax),
        `${read} were read, ${most} at once`,
      );
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 120));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }

  for (const pack of [undefined, "gz"] as const) {
    test(`of a path at which nobody ever saw a file, ${pack ?? "plain"}, as lives of the agent end early: each line once`, async () => {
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

  test("older than the entry are no business of the agent", async () => {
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

  test("compressed, while the data folder has no room to unpack them: each line once as soon as it has", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () =>
      rotateAgain(fixture, NAMINGS["app.log.1"] as Names, 3, 10, "gz"),
    );
    // As if its disk were full.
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

  test("compressed by hand, and another one has come to its name since: each line once, in order", async () => {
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

  test("compressed and damaged: that one is missing is said, once", async () => {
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

  test("compressed, and with a banner as long as what tells files apart: each line once", async () => {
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

  test("of a size and with a head that a shipped one has as well: each line once", async () => {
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

  test("are told from what became of files that were shipped, also when nothing has come to their path since", async () => {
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

  test("are told from what became of the only file of their path, shipped and compressed, when the next one comes long after it", async () => {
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

  // Seed 601419 of the model: the record was forgotten as if the next one had been seen at the path.
  test("are told from what became of one that is shipped and compressed, when the next one is only found where it went", async () => {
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

  test("are told from those of a log of the same name that is written in a folder below", async () => {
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

  // Seed 802817 of the model: it was left to the next scan, which found it compressed, behind one that was seen.
  test("that come to a name of the pattern amid a scan, and are compressed before the next: all lines", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "");
    writeFileSync(fixture.path("aaa.log"), "");
    const running = fixture.start({ path: fixture.path("*.log*") });
    await fixture.step(running);
    await kernelTick();
    let isRotated = false;
    watchFs({
      // The names of the pattern have been read by then.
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

  // Seed 1301328 of the model: of two names in one folder the last was taken, and that was no generation's.
  test("are found under whichever of their names is a generation's", async () => {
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

  // Seed 1303731 of the model: all that nobody saw was written in one tick.
  test("come one after another also when the older is compressed, and all were written in the same tick", async () => {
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

  // Seed 909179 of the model: the births of two and the last changes of all were in one tick.
  test("come behind the last one that was seen, also when that was written to in the same tick", async () => {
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

  test("are told from a log that another entry ships", async () => {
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
