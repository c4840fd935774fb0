import assert from "node:assert/strict";
import {
  appendFileSync,
  mkdirSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { brotliCompressSync, gzipSync, zstdCompressSync } from "node:zlib";
import type { FileEntry } from "../../../../../conf/collect/entry.ts";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { INCOMPLETE_MS } from "../../../../../logagent/inputs/file/scan/selected-archives.ts";
import {
  compress,
  kernelTick,
  losses,
  numbered,
  openCase,
  rotateTo,
  SETTLED_MS,
  text,
  whileDown,
} from "./reported-bugs/tail-case.ts";

const LONG_AGO = new Date("2020-01-01");
const LINES = numbered("cdn", 0, 500);
const ARCHIVE = gzipSync(text(LINES));
const HALF = ARCHIVE.length >> 1;

/** The task's first scan is in the first `run`. */
async function collect(glob: string, fields: Partial<FileEntry> = { archives: true }) {
  const fixture = await openCase();
  const at = (name: string) => fixture.path(name);
  let running = fixture.start({ ...fields, path: at(glob) });
  const run = async (ms = SETTLED_MS) => {
    await kernelTick();
    await fixture.run(running, ms);
    await kernelTick();
  };
  const codes = () => running.context.problems.list().map(({ code }) => code);
  return {
    fixture,
    at,
    run,
    codes,
    /** Like `rsync -a`. */
    deliver(name: string, bytes: Buffer | string) {
      writeFileSync(at(".part"), bytes);
      utimesSync(at(".part"), LONG_AGO, LONG_AGO);
      renameSync(at(".part"), at(name));
    },
    async whileOffline(happens: () => void) {
      running = await whileDown(fixture, running, happens);
    },
    /** Also asserts that there is no alarm, and that a restart repeats nothing. */
    async assertShipped(lines: readonly string[]) {
      await run(SEARCH_MS + SETTLED_MS);
      running = await whileDown(fixture, running);
      await run();
      assert.deepEqual(
        [fixture.sink.lines().toSorted(), codes(), losses(fixture)],
        [lines.toSorted(), [], []],
      );
    },
    async [Symbol.asyncDispose]() {
      await fixture.stop(running);
      await fixture[Symbol.asyncDispose]();
    },
  };
}

suite("an entry with `archives` [slow]", () => {
  test("ships each format, equal archives, links, and text under an archive's name", async () => {
    await using task = await collect("*.*");
    task.deliver("a.gz", gzipSync("same\n"));
    task.deliver("b.gz", gzipSync("same\n"));
    task.deliver("c.zst", zstdCompressSync("no newline"));
    task.deliver("d.br", brotliCompressSync(text(LINES)));
    task.deliver("e.gz", "decompressed by a browser\n");
    task.deliver("empty.gz", gzipSync(""));
    mkdirSync(task.at("far/away"), { recursive: true });
    task.deliver("far/away/f.gz", gzipSync("linked\n"));
    symlinkSync(task.at("far/away/f.gz"), task.at("f.gz"));
    await task.assertShipped(["same", "same", "no newline", "decompressed by a browser", "linked", ...LINES]);
  });

  test("reports an archive that stays incomplete, until it is delivered again", async () => {
    await using task = await collect("*.gz");
    task.deliver("a.gz", ARCHIVE.subarray(0, HALF));
    await task.run();
    assert.deepEqual(task.codes(), []);
    await task.run(INCOMPLETE_MS);
    assert.deepEqual([task.codes(), task.fixture.sink.lines()], [["archive-incomplete"], []]);
    task.deliver("a.gz", ARCHIVE);
    await task.assertShipped(LINES);
  });

  test("an archive of 0 bytes is no problem, and its deletion is no loss", async () => {
    await using task = await collect("*.gz");
    task.deliver("a.gz", "");
    task.deliver("b.gz", "");
    await task.run();
    await task.run(INCOMPLETE_MS);
    assert.deepEqual(task.codes(), []);
    rmSync(task.at("b.gz"));
    task.deliver("a.gz", ARCHIVE);
    await task.assertShipped(LINES);
    assert.deepEqual(task.fixture.checkpoints.newestLosses, []);
  });

  test("records no loss if an archive with a damaged start is delivered again", async () => {
    await using task = await collect("*.gz");
    const lines = numbered("cdn", 0, 5000);
    const stored = gzipSync(text(lines), { level: 0 });
    const damaged = [
      "",
      "junk",
      Buffer.from(stored).fill(0xff, 10, 20),
      Buffer.from(stored).fill("?", 20, 30),
    ];
    for (const [index, bytes] of damaged.entries()) task.deliver(`${index}.gz`, bytes);
    task.deliver("z.gz", "");
    await task.run(INCOMPLETE_MS + SETTLED_MS);
    for (const index of damaged.keys()) task.deliver(`${index}.gz`, stored);
    await task.run();
    await task.whileOffline(() => task.deliver("z.gz", ARCHIVE));
    await task.assertShipped([...damaged.flatMap(() => lines), ...LINES]);
  });

  test("records a possible loss if a damaged archive is deleted, or replaced by other lines", async () => {
    await using task = await collect("*.gz");
    task.deliver("a.gz", "");
    task.deliver("b.gz", ARCHIVE.subarray(0, HALF));
    await task.run();
    task.deliver("b.gz", gzipSync("other\n"));
    rmSync(task.at("a.gz"));
    await task.run(SEARCH_MS + SETTLED_MS);
    assert.deepEqual(
      losses(task.fixture).map(([, to]) => to),
      ["unknown", "unknown"],
    );
  });

  test("records only the known rest of an archive that is deleted before it is acknowledged", async () => {
    await using task = await collect("*.gz");
    task.fixture.sink.autoAck = false;
    task.deliver("a.gz", ARCHIVE);
    await task.run();
    await task.whileOffline(() => rmSync(task.at("a.gz")));
    await task.run(SEARCH_MS + SETTLED_MS);
    assert.deepEqual(
      losses(task.fixture).map(([, to]) => to),
      [text(LINES).length],
    );
  });

  test("stops reporting a misnamed archive once text has replaced it", async () => {
    await using task = await collect("*");
    task.deliver("a.log", ARCHIVE);
    await task.run();
    assert.deepEqual(task.codes(), ["archive-unsupported"]);
    task.deliver("a.log", text(LINES));
    await task.run(SEARCH_MS + SETTLED_MS);
    assert.deepEqual(task.codes(), []);
    await task.assertShipped(LINES);
  });

  test("still skips an archive from before `from: end` when it gets a new inode", async () => {
    await using task = await collect("*.gz", { archives: true, from: "end" });
    task.deliver("a.gz", ARCHIVE);
    await task.run();
    task.deliver("a.gz", ARCHIVE);
    await task.assertShipped([]);
  });

  for (const name of ["a.gz", "a.gz.part"])
    test(`waits for an archive that is written as ${name}`, async () => {
      await using task = await collect("*");
      for (const [from, to] of [[0, 0], [0, HALF], [HALF]]) {
        await task.run();
        appendFileSync(task.at(name), ARCHIVE.subarray(from, to));
      }
      renameSync(task.at(name), task.at("a.gz"));
      await task.assertShipped(LINES);
    });

  test("ships only what is new after a copy, a rename, an append and an overwrite", async () => {
    await using task = await collect("*.gz");
    for (const change of [
      () => task.deliver("a.gz", gzipSync("first\n")),
      () => task.deliver("a.gz", gzipSync("first\n")),
      () => renameSync(task.at("a.gz"), task.at("b.gz")),
      () => utimesSync(task.at("b.gz"), new Date(), new Date()),
      () => appendFileSync(task.at("b.gz"), gzipSync("second\n")),
      () => writeFileSync(task.at("b.gz"), gzipSync("third\n")),
    ]) {
      change();
      await task.run();
    }
    await task.assertShipped(["first", "second", "third"]);
  });

  for (const glob of ["*.gz", "*"])
    test(`ships the lines once after gzip --keep, as ${glob}`, async () => {
      await using task = await collect(glob);
      task.deliver("a.log", text(LINES));
      task.deliver("a.log.gz", ARCHIVE);
      await task.assertShipped(LINES);
    });

  test("skips the archive of another entry's log", async () => {
    await using task = await collect("*.gz");
    const { fixture, at } = task;
    const other = fixture.start({ path: at("app.log") });
    writeFileSync(at("app.log"), text(LINES));
    await fixture.run(other, SETTLED_MS);
    appendFileSync(at("app.log"), "late\n");
    renameSync(at("app.log"), at("app.log.1"));
    compress(at("app.log.1"), "gz");
    await task.run();
    await fixture.run(other, 9 * SEARCH_MS);
    await fixture.stop(other);
    await task.assertShipped([...LINES, "late"]);
  });

  for (const fields of [{ from: "end" }, { ignoreOlderThanSeconds: 60 }] as const)
    test(`skips old archives with ${Object.keys(fields)}`, async () => {
      await using task = await collect("*.gz", { archives: true, ...fields });
      task.deliver("old.gz", ARCHIVE);
      await task.run();
      writeFileSync(task.at("new.gz"), gzipSync("new\n"));
      await task.assertShipped(["new"]);
    });
});

suite("an entry without `archives`", () => {
  for (const glob of ["*.gz", "*"])
    test(`reports a delivered archive until it is gone, as ${glob}`, async () => {
      await using task = await collect(glob, {});
      await task.run();
      task.deliver("cdn-2027-01-01.json.gz", ARCHIVE);
      await task.run(2 * SEARCH_MS);
      assert.deepEqual(task.codes(), ["archive-skipped"]);
      rmSync(task.at("cdn-2027-01-01.json.gz"));
      await task.run();
      assert.deepEqual(task.codes(), []);
    });

  test("reports neither old nor new rotated archives", async () => {
    await using task = await collect("app.log*", {});
    task.deliver("app.log.1.gz", ARCHIVE);
    writeFileSync(task.at("app.log"), "live\n");
    await task.run();
    rotateTo(task.fixture, (nth) => `app.log.${nth}`);
    compress(task.at("app.log.1"), "gz");
    await task.assertShipped(["live"]);
    assert.ok(task.fixture.logged.every(({ code }) => code !== "archive-skipped"));
  });
});
