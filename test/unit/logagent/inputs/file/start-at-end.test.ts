import assert from "node:assert/strict";
import {
  appendFileSync,
  type BigIntStats,
  renameSync,
  type Stats,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { afterEach, suite, test } from "node:test";
import { followPaths } from "../../../../../logagent/inputs/file/follow-paths.ts";
import { type FsWatcher, real, watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";
import { copyTruncate, kernelTick, openCase } from "./reported-bugs/tail-case.ts";

/** Makes a file reuse another's inode number. `births: false`: the file system has no creation times. */
class ReusedNumber implements FsWatcher {
  isExhausted = false;
  readonly #hasBirths: boolean;
  readonly #number: bigint;
  #real: bigint | undefined;

  constructor({ path, hasBirths }: { readonly path: string; readonly hasBirths: boolean }) {
    this.#hasBirths = hasBirths;
    this.#number = statSync(path, { bigint: true }).ino;
  }

  giveTo(path: string): void {
    this.#real = statSync(path, { bigint: true }).ino;
  }

  looked(stats: BigIntStats | Stats): void {
    if (BigInt(stats.ino) === this.#real) {
      Object.assign(stats, { ino: typeof stats.ino === "bigint" ? this.#number : Number(this.#number) });
    }
    if (!this.#hasBirths && "birthtimeNs" in stats) Object.assign(stats, { birthtimeNs: 0n });
  }

  opened(fd: number): void {
    if (!this.isExhausted) return;
    real.closeSync(fd);
    throw Object.assign(new Error("too many open files"), { code: "EMFILE" });
  }

  beforeCall = () => undefined;
  closes = () => undefined;
  read = () => undefined;
}

suite("from: end", () => {
  afterEach(() => watchFs(undefined));

  for (const rotation of ["rename", "copytruncate"])
    test(`a new path skips nothing of a known log after a ${rotation} while no agent ran`, async () => {
      await using fixture = await openCase();
      const log = fixture.path("app.log");
      writeFileSync(log, "old\n");
      let running = fixture.start({ path: log, from: "end" });
      await fixture.run(running, 2_000);
      appendFileSync(log, "1\n");
      await fixture.run(running, 2_000);
      await fixture.stop(running);
      await kernelTick();
      appendFileSync(log, "2\n");
      (rotation === "rename" ? renameSync : copyTruncate)(log, `${log}.1`);
      await kernelTick();
      appendFileSync(log, "3\n");
      writeFileSync(fixture.path("other.log"), "skipped\n");
      await followPaths([{ path: fixture.path("*.log"), topic: "t" }], fixture.deps);
      running = fixture.start({ path: fixture.path("*.log"), from: "end" });
      await fixture.run(running, 12_000);
      await fixture.stop(running);
      assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    });

  for (const hasBirths of [true, false]) {
    test(`a later file that reuses the inode of a preexisting one is read from its start, ${hasBirths ? "with" : "without"} creation times`, async () => {
      await using fixture = await SourceFixture.open();
      writeFileSync(fixture.path("old.log"), "old\n");
      const number = new ReusedNumber({ path: fixture.path("old.log"), hasBirths });
      watchFs(number);
      const running = fixture.start({ path: fixture.path("*.log"), from: "end" });
      await fixture.step(running);
      unlinkSync(fixture.path("old.log"));
      await fixture.run(running, 120_000);
      assert.equal(running.source.openFiles, 0);

      writeFileSync(fixture.path("new.log"), "1\n2\n3\n");
      number.giveTo(fixture.path("new.log"));
      await fixture.run(running, 5_000);
      assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
      await fixture.stop(running);
    });
  }

  test("a preexisting file that could not be opened starts at its end, but one that reuses its inode does not", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("old.log"), "old\n");
    writeFileSync(fixture.path("gone.log"), "gone\n");
    const number = new ReusedNumber({ path: fixture.path("gone.log"), hasBirths: true });
    watchFs(number);
    number.isExhausted = true;
    const running = fixture.start({ path: fixture.path("*.log"), from: "end" });
    await fixture.run(running, 2_000);
    assert.equal(running.source.openFiles, 0);

    unlinkSync(fixture.path("gone.log"));
    writeFileSync(fixture.path("new.log"), "new\n");
    number.giveTo(fixture.path("new.log"));
    number.isExhausted = false;
    await fixture.run(running, 30_000);
    appendFileSync(fixture.path("old.log"), "1\n");
    await fixture.run(running, 5_000);
    assert.deepEqual(fixture.sink.lines(), ["new", "1"]);
    await fixture.stop(running);
  });
});
