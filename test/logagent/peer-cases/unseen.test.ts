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
import { messagesOf } from "../../../conf/problems.ts";
import { LINGER_MS } from "../../../logagent/inputs/file/held/rotation-times.ts";
import { UNPACKED_MAX } from "../../../logagent/inputs/file/scanning/scanner.ts";
import { real, watchFs } from "../../model/watched-fs.ts";
import type { Running, SourceBed } from "../../support/source-bed.ts";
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
async function shipSlowly(bed: SourceBed, running: Running, lines: number): Promise<void> {
  for (let look = 0; look < 500 && bed.sink.lines().length < lines; look += 1) {
    bed.clock.advance(250);
    await running.source.poll();
    await sleep(2);
    bed.sink.ackAll();
  }
}

suite("generations that nobody saw at their path", () => {
  for (const [name, names] of Object.entries(NAMINGS)) {
    test(`called ${name}, rotated three times between two looks: all lines in order`, async () => {
      await using bed = await openCase();
      writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
      const running = bed.start({ path: bed.path("app.log") });
      await bed.step(running);
      await rotateAgain(bed, names, 3, 10);
      await bed.run(running, 4 * SETTLED_MS);
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
      assert.deepEqual(losses(bed), []);
      await bed.stop(running);
    });

    for (const pack of ["gz", "zst"] as const) {
      test(`called ${name}.${pack}, rotated and compressed three times while the agent is down: each line once, in order`, async () => {
        await using bed = await openCase();
        writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
        let running = bed.start({ path: bed.path("app.log") });
        await bed.step(running);
        running = await whileDown(bed, running, () => rotateAgain(bed, names, 3, 10, pack));
        await bed.run(running, 4 * SETTLED_MS);
        running = await whileDown(bed, running);
        await bed.run(running, 4 * SETTLED_MS + LINGER_MS);
        running = await whileDown(bed, running);
        await bed.run(running, SETTLED_MS);
        assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
        assert.deepEqual(losses(bed), []);
        await bed.stop(running);
      });
    }
  }

  test("the youngest not yet compressed (delaycompress): it comes behind those that are", async () => {
    await using bed = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, names, 2, 10, "gz");
      await rotateAgain(bed, names, 1, 40);
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 60));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("compressed between two looks at the file before them, which is held: each line once", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    const running = bed.start({ path: bed.path("*.log") });
    await bed.step(running);
    await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 3, 10, "gz");
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("compressed, and the agent ends in the middle of reading one: it goes on there, also under another name", async () => {
    await using bed = await openCase({ autoAck: false });
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log"), rateLimit: { bytesPerSecond: 4096 } });
    await bed.step(running);
    bed.sink.ackAll();
    running = await whileDown(bed, running, async () => {
      appendFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
      await rotateAgain(bed, names, 1, 20, "gz");
      await kernelTick();
      appendFileSync(bed.path("app.log"), text(numbered("app", 40, 5000)));
      await rotateAgain(bed, names, 1, 5040, "gz");
    });
    await shipSlowly(bed, running, 1000);
    const before = bed.sink.lines().length;
    assert.ok(before > 60 && before < 5000, `${before} lines`);
    running = await whileDown(bed, running, () =>
      renameSync(bed.path("app.log.1.gz"), bed.path("app.log.2-moved.gz")),
    );
    await shipSlowly(bed, running, 5060);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 5060));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  for (const openFilesMax of [2, 1_000]) {
    test(`ten of them compressed while the agent is down, with ${openFilesMax} open files: in order, a few unpacked at a time`, async () => {
      await using bed = await openCase({ openFilesMax });
      const names = NAMINGS["app.log.1"] as Names;
      writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
      let running = bed.start({ path: bed.path("app.log") });
      await bed.step(running);
      running = await whileDown(bed, running, () => rotateAgain(bed, names, 10, 10, "gz"));
      let most = 0;
      for (let steps = 0; steps < 100 && bed.sink.lines().length < 120; steps += 1) {
        await bed.run(running, 1_000);
        const unpacked = [...running.source.files].filter(({ isUnpacked }) => isUnpacked).length;
        most = Math.max(most, unpacked);
      }
      const read = bed.logged.filter(({ msg }) => msg === "compressed file is read").length;
      assert.ok(
        read >= 9 && most <= Math.min(UNPACKED_MAX, openFilesMax),
        `${read} were read, ${most} at once`,
      );
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 120));
      assert.deepEqual(losses(bed), []);
      await bed.stop(running);
    });
  }

  for (const pack of [undefined, "gz"] as const) {
    test(`of a path at which nobody ever saw a file, ${pack ?? "plain"}, as lives of the agent end early: each line once`, async () => {
      await using bed = await openCase();
      let running = bed.start({ path: bed.path("*.log") });
      await bed.step(running);
      running = await whileDown(bed, running, async () => {
        await kernelTick();
        await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 3, 0, pack);
      });
      await bed.run(running, 4 * SETTLED_MS);
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 40));
      running = await whileDown(bed, running);
      await bed.run(running, 4 * SETTLED_MS);
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 40));
      await bed.stop(running);
    });
  }

  test("older than the entry are no business of the agent", async () => {
    await using bed = await openCase();
    await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 2, 0);
    await kernelTick();
    let running = bed.start({ path: bed.path("*.log") });
    await bed.run(running, 4 * SETTLED_MS);
    running = await whileDown(bed, running);
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 20, 10));
    await bed.stop(running);
  });

  test("compressed, while the data folder has no room to unpack them: each line once as soon as it has", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, () =>
      rotateAgain(bed, NAMINGS["app.log.1"] as Names, 3, 10, "gz"),
    );
    // As if its disk were full.
    Object.defineProperty(bed.checkpoints, "folder", { value: bed.path("full"), configurable: true });
    await bed.run(running, 2 * SETTLED_MS);
    assert.ok(
      messagesOf(running.context.problems.list()).some((problem) => problem.startsWith("Cannot unpack ")),
    );
    await kernelTick();
    rotateTo(bed, NAMINGS["app.log.1"] as Names);
    Reflect.deleteProperty(bed.checkpoints, "folder");
    await bed.run(running, 6 * SETTLED_MS);
    assert.deepEqual([...bed.sink.lines()].sort(), numbered("app", 0, 50).sort());
    assert.deepEqual(losses(bed), []);
    assert.deepEqual(running.context.problems.list(), [], "also of the names that they had then");
    await bed.stop(running);
  });

  test("compressed by hand, and another one has come to its name since: each line once, in order", async () => {
    await using bed = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, names, 2, 10);
      renameSync(bed.path("app.log.1"), bed.path("app.log.7"));
      compress(bed.path("app.log.7"), "gz");
      renameSync(bed.path("app.log.7.gz"), bed.path("app.log.1.gz"));
      appendFileSync(bed.path("app.log"), text(numbered("app", 40, 10)));
      await kernelTick();
      renameSync(bed.path("app.log"), bed.path("app.log.1"));
      writeFileSync(bed.path("app.log"), text(numbered("app", 50, 10)));
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 60));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("compressed and damaged: that one is missing is said, once", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 2, 10, "gz");
      truncateSync(bed.path("app.log.1.gz"), 30);
      utimesSync(bed.path("app.log.1.gz"), Date.now() / 1000 + 1, Date.now() / 1000 + 1);
      bed.clock.wallMs = () => Date.now() + 60_000;
    });
    await bed.run(running, 4 * SETTLED_MS);
    running = await whileDown(bed, running);
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), [...numbered("app", 0, 20), ...numbered("app", 30, 10)]);
    assert.deepEqual(losses(bed), [[0, "unknown", "compressed, and damaged"]]);
    await bed.stop(running);
  });

  test("compressed, and with a banner as long as what tells files apart: each line once", async () => {
    await using bed = await openCase();
    const banner = `${"x".repeat(1500)}\n`;
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(bed.path("app.log"), banner + text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      for (const from of [10, 20]) {
        await rotateAgain(bed, names, 1, from, "gz");
        const rest = readFileSync(bed.path("app.log"), "utf8");
        writeFileSync(bed.path("app.log"), banner);
        assert.equal(rest, text(numbered("app", from + 10, 10)));
      }
    });
    await bed.run(running, 4 * SETTLED_MS);
    const lines = bed.sink.lines().map((line) => (line.startsWith("x") ? "banner" : line));
    assert.deepEqual(lines, [
      "banner",
      ...numbered("app", 0, 20),
      "banner",
      ...numbered("app", 20, 10),
      "banner",
    ]);
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("of a size and with a head that a shipped one has as well: each line once", async () => {
    await using bed = await openCase();
    const banner = text(numbered("banner", 0, 100));
    writeFileSync(bed.path("app.log"), banner + text(numbered("app", 10, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.run(running, SETTLED_MS);
    running = await whileDown(bed, running, async () => {
      await kernelTick();
      rotateTo(bed, NAMINGS["app.log.1"] as Names);
      writeFileSync(bed.path("app.log"), banner + text(numbered("app", 20, 10)));
      await kernelTick();
      rotateTo(bed, NAMINGS["app.log.1"] as Names);
      compress(bed.path("app.log.1"), "gz");
      writeFileSync(bed.path("app.log"), text(numbered("app", 30, 10)));
    });
    await bed.run(running, 4 * SETTLED_MS);
    const lines = bed.sink.lines().filter((line) => line.startsWith("app"));
    assert.deepEqual(lines, numbered("app", 10, 30));
    await bed.stop(running);
  });

  test("are told from what became of files that were shipped, also when nothing has come to their path since", async () => {
    await using bed = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    rotateTo(bed, names);
    await kernelTick();
    writeFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
    await bed.step(running, 1000);
    rotateTo(bed, names);
    await kernelTick();
    compress(bed.path("app.log.1"), "gz");
    await bed.run(running, LINGER_MS + 4 * SETTLED_MS);
    running = await whileDown(bed, running);
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("are told from what became of the only file of their path, shipped and compressed, when the next one comes long after it", async () => {
    await using bed = await openCase();
    const running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    await kernelTick();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    await bed.run(running, SETTLED_MS);
    rotateTo(bed, NAMINGS["app.log.1"] as Names);
    await kernelTick();
    compress(bed.path("app.log.1"), "gz");
    await bed.run(running, LINGER_MS + 4 * SETTLED_MS);
    writeFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  // Seed 601419 of the model: the record was forgotten as if the next one had been seen at the path.
  test("are told from what became of one that is shipped and compressed, when the next one is only found where it went", async () => {
    await using bed = await openCase();
    const names = NAMINGS["app.log.1"] as Names;
    const running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    await kernelTick();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    await bed.run(running, SETTLED_MS);
    rotateTo(bed, names);
    await kernelTick();
    compress(bed.path("app.log.1"), "gz");
    await bed.run(running, LINGER_MS / 2);
    writeFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
    rotateTo(bed, names);
    await bed.run(running, LINGER_MS + 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });

  test("are told from those of a log of the same name that is written in a folder below", async () => {
    await using bed = await openCase();
    mkdirSync(bed.path("other"));
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 1, 10);
      writeFileSync(bed.path("other/app.log"), "other\n");
      writeFileSync(bed.path("other/app.log.1"), "other\n");
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 30));
    await bed.stop(running);
  });

  // Seed 802817 of the model: it was left to the next scan, which found it compressed, behind one that was seen.
  test("that come to a name of the pattern amid a scan, and are compressed before the next: all lines", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), "");
    writeFileSync(bed.path("aaa.log"), "");
    const running = bed.start({ path: bed.path("*.log*") });
    await bed.step(running);
    await kernelTick();
    let isRotated = false;
    watchFs({
      // The names of the pattern have been read by then.
      looked: (_, path) => {
        if (isRotated || path !== bed.path("aaa.log")) return;
        isRotated = true;
        real.renameSync(bed.path("app.log"), bed.path("app.log.2"));
        real.writeFileSync(bed.path("app.log.1"), text(numbered("app", 0, 10)));
        real.writeFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
      },
    });
    bed.clock.advance(1_000);
    await running.source.poll();
    watchFs(undefined);
    compress(bed.path("app.log.1"), "gz");
    await bed.run(running, 4 * SETTLED_MS);
    assert.ok(isRotated);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
    await bed.stop(running);
  });

  // Seed 1301328 of the model: of two names in one folder the last was taken, and that was no generation's.
  test("are found under whichever of their names is a generation's", async () => {
    for (const other of ["aaa", "zzz"]) {
      await using bed = await openCase();
      writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
      let running = bed.start({ path: bed.path("app.log") });
      await bed.step(running);
      running = await whileDown(bed, running, async () => {
        await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 2, 10);
        linkSync(bed.path("app.log.1"), bed.path(other));
      });
      await bed.run(running, 4 * SETTLED_MS);
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 40));
      await bed.stop(running);
    }
  });

  // Seed 1303731 of the model: all that nobody saw was written in one tick.
  test("come one after another also when the older is compressed, and all were written in the same tick", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 3, 10);
      const { mtime } = statSync(bed.path("app.log.1"));
      compress(bed.path("app.log.2"), "gz");
      for (const name of ["app.log.2.gz", "app.log.1"]) utimesSync(bed.path(name), mtime, mtime);
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
    await bed.stop(running);
  });

  // Seed 909179 of the model: the births of two and the last changes of all were in one tick.
  test("come behind the last one that was seen, also when that was written to in the same tick", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      appendFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
      await kernelTick();
      rotateTo(bed, NAMINGS["app.log.1"] as Names);
      writeFileSync(bed.path("app.log"), text(numbered("app", 20, 10)));
      rotateTo(bed, NAMINGS["app.log.1"] as Names);
      const { mtime } = statSync(bed.path("app.log.1"));
      compress(bed.path("app.log.1"), "gz");
      for (const name of ["app.log.1.gz", "app.log.2"]) utimesSync(bed.path(name), mtime, mtime);
      writeFileSync(bed.path("app.log"), text(numbered("app", 30, 10)));
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 40));
    await bed.stop(running);
  });

  test("are told from a log that another entry ships", async () => {
    await using bed = await openCase();
    bed.claims.setOrder([bed.path("app-*.log")]);
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    running = await whileDown(bed, running, async () => {
      await rotateAgain(bed, NAMINGS["app.log.1"] as Names, 1, 10);
      writeFileSync(bed.path("app-2.log"), "of the second instance\n");
    });
    await bed.run(running, 4 * SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 30));
    await bed.stop(running);
  });
});
