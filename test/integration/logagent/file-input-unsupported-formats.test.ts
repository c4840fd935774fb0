import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, renameSync, statSync, unlinkSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import type { SourceFixture } from "../../support/source-fixture.ts";
import { WRITTEN_BY } from "../../unit/logagent/inputs/file/reported-bugs/compressed-samples.ts";
import { Scenario } from "../../unit/logagent/inputs/file/reported-bugs/scenario.ts";
import {
  compress,
  kernelTick,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "../../unit/logagent/inputs/file/reported-bugs/tail-case.ts";

const EXTENSIONS = { bzip2: "bz2", lz4: "lz4", lzma: "lzma", xz: "xz" } as const;

/** Rotates to a date suffix in December, and compresses the file as `program` would. */
async function rotateOut(
  fixture: SourceFixture,
  program: keyof typeof EXTENSIONS,
  day: number,
): Promise<void> {
  await kernelTick();
  const path = fixture.path(`app.log-202612${day}`);
  renameSync(fixture.path("app.log"), path);
  const { atime, mtime } = statSync(path);
  await kernelTick();
  writeFileSync(`${path}.${EXTENSIONS[program]}`, Buffer.from(WRITTEN_BY[program], "hex"));
  utimesSync(`${path}.${EXTENSIONS[program]}`, atime, mtime);
  unlinkSync(path);
  await kernelTick();
}

suite("a rotated file in an unsupported compression format", () => {
  for (const program of ["bzip2", "lz4", "lzma", "xz"] as const) {
    const reason = `compressed as ${program}, which is not read`;

    test(`${program}, before it was read: the loss is reported once`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, SETTLED_MS);
      running = await whileDown(fixture, running, async () => {
        await kernelTick();
        // The first archive has the unread rest of the known file. The second was never seen.
        appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
        for (const from of [20, 30]) {
          await rotateOut(fixture, program, from);
          writeFileSync(fixture.path("app.log"), text(numbered("app", from, 10)));
        }
      });
      await fixture.run(running, 4 * SETTLED_MS);
      running = await whileDown(fixture, running);
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 10), ...numbered("app", 30, 10)]);
      const size = text(numbered("app", 0, 10)).length;
      assert.deepEqual(losses(fixture), [
        [size, "unknown", reason],
        [0, "unknown", reason],
      ]);
      await fixture.stop(running);
    });

    test(`${program}, after it was shipped: no loss is reported`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.run(running, SETTLED_MS);
      await rotateOut(fixture, program, 20);
      await fixture.run(running, 20 * SETTLED_MS);
      writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }
});

suite("an archive is not shipped as lines, and its unshipped lines have a loss record", () => {
  const tar = (ending: string) => (path: string) =>
    execFileSync("tar", ["-caf", `${path}.${ending}`, "-C", "/", "--remove-files", path.slice(1)]);
  const twice = (path: string) => {
    compress(path, "gz");
    compress(`${path}.gz`, "gz");
  };
  for (const [name, pack, reason] of [
    ["tar", tar("tar"), "compressed as tar, which is not read"],
    ["tar.gz", tar("tar.gz"), "compressed as tar, which is not read"],
    ["tgz", tar("tgz"), "compressed as tar, which is not read"],
    ["gz.gz", twice, undefined],
  ] as const) {
    test(name, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log*");
      await scenario.whileDown(async () => {
        await scenario.writeForeign("app.log", "a lost line");
        await scenario.move("app.log", "app.log.1");
        pack(scenario.fixture.path("app.log.1"));
        await scenario.write("app.log");
      });
      await scenario.assertShipped({ lossRecords: 1 });
      if (reason !== undefined) assert.equal(losses(scenario.fixture)[0]?.[2], reason);
    });
  }
});
