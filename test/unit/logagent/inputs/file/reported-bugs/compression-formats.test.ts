import assert from "node:assert/strict";
import { appendFileSync, readFileSync, statSync, unlinkSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { seededBytes } from "../../../../../support/seed.ts";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";
import { WRITTEN_BY } from "./compressed-samples.ts";
import {
  kernelTick,
  losses,
  numbered,
  openCase,
  rotate,
  rotateTo,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

const randomBytes = seededBytes();

/** A skippable frame, as `pzstd` and the seekable format write. */
const SKIPPABLE_FRAME = Buffer.from("502a4d180400000001020304", "hex");
/** Padding to a whole tape or disk block. It is more than one read. */
const ZEROS = Buffer.alloc(100_000);

/** Replaces a file and keeps its times, as `gzip` does. */
function replaceBy(path: string, packedPath: string, bytes: Buffer): void {
  const { atime, mtime } = statSync(path);
  writeFileSync(packedPath, bytes);
  utimesSync(packedPath, atime, mtime);
  unlinkSync(path);
}

/** A file's content, split into this many parts. */
function partsOf(path: string, parts: number): Buffer[] {
  const content = readFileSync(path);
  const bytes = Math.ceil(content.byteLength / parts);
  return Array.from({ length: parts }, (_, i) => content.subarray(i * bytes, (i + 1) * bytes));
}

/** Counts only files whose raw bytes are shipped as lines. */
function shippedPaths(fixture: SourceFixture): string[] {
  return [...fixture.checkpoints.all()].map(({ path }) => path);
}

const OF_SEVERAL_PARTS: Readonly<Record<string, { ending: string; pack: (parts: Buffer[]) => Buffer[] }>> = {
  "zstd frames": { ending: "zst", pack: (parts) => parts.map((part) => zstdCompressSync(part)) },
  "zstd frames, with others that hold no content": {
    ending: "zst",
    pack: (parts) => parts.flatMap((part) => [SKIPPABLE_FRAME, zstdCompressSync(part)]),
  },
  "gzip members": { ending: "gz", pack: (parts) => parts.map((part) => gzipSync(part)) },
  "gzip members, with zeros between and after them": {
    ending: "gz",
    pack: (parts) => parts.flatMap((part) => [gzipSync(part), ZEROS]),
  },
};

suite("a compressed file", () => {
  for (const [what, { ending, pack }] of Object.entries(OF_SEVERAL_PARTS)) {
    test(`with several ${what} is read completely`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      running = await whileDown(fixture, running, async () => {
        appendFileSync(fixture.path("app.log"), text(numbered("app", 100, 900)));
        rotate(fixture, "app.log", 1);
        await kernelTick();
        const rotated = fixture.path("app.log.1");
        replaceBy(rotated, `${rotated}.${ending}`, Buffer.concat(pack(partsOf(rotated, 3))));
        // Also a file that was compressed before the agent saw it.
        writeFileSync(fixture.path("app.log"), text(numbered("app", 1000, 900)));
        await kernelTick();
        rotateTo(fixture, (nth) => `app.log.${nth}`);
        replaceBy(rotated, `${rotated}.${ending}`, Buffer.concat(pack(partsOf(rotated, 3))));
        writeFileSync(fixture.path("app.log"), text(numbered("app", 1900, 10)));
      });
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1910));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }

  for (const [program, hex] of Object.entries(WRITTEN_BY)) {
    test(`written by ${program} is not shipped as lines, whatever its name`, async () => {
      await using fixture = await openCase();
      for (const name of ["app.log.1", `app.log.2.${program}`])
        writeFileSync(fixture.path(name), Buffer.from(hex, "hex"));
      writeFileSync(fixture.path("app.log"), "a line\n");
      const running = fixture.start({ path: fixture.path("app.log*") });
      await fixture.run(running, SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), ["a line"]);
      assert.deepEqual(shippedPaths(fixture), [fixture.path("app.log")]);
      await fixture.stop(running);
    });
  }

  test("that is still empty when it is found is not shipped as lines later", async () => {
    await using fixture = await openCase();
    const packed = gzipSync(randomBytes(10_000));
    writeFileSync(fixture.path("app.log"), "a line\n");
    const running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log.1.gz"), "");
    await fixture.run(running, 2_000);
    appendFileSync(fixture.path("app.log.1.gz"), packed.subarray(0, 1));
    await fixture.run(running, 2_000);
    appendFileSync(fixture.path("app.log.1.gz"), packed.subarray(1));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["a line"]);
    assert.deepEqual(shippedPaths(fixture), [fixture.path("app.log")]);
    await fixture.stop(running);
  });

  test("is detected by its content, so text with a compressed name is shipped", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.gz"), "");
    const running = fixture.start({ path: fixture.path("app*") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.gz"), "a line\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["a line"]);
    await fixture.stop(running);
  });
});
