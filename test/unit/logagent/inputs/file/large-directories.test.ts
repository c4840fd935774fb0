import assert from "node:assert/strict";
import {
  appendFileSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { compileGlob } from "../../../../../base/patterns/glob.ts";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { listInodes } from "../../../../../logagent/files/directory-cache.ts";
import { findFiles, type WalkOptions } from "../../../../../logagent/files/glob-walk.ts";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import { Subtrees } from "../../../../../logagent/files/subtrees.ts";
import {
  SCAN_MIN_MS,
  SCAN_MS,
  ScanSchedule,
} from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { POLL_MS } from "../../../../../logagent/inputs/file/registry/poll-schedule.ts";
import { SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const NAMES = 5_000;
let folder: string;

/** Creates many names cheaply, as links to one file. */
function makeNames(count: number): void {
  writeFileSync(join(folder, "file"), "");
  for (let i = 0; i < count; i += 1) symlinkSync("file", join(folder, `${String(i).padStart(6, "0")}.log`));
}

const find = (pattern: string, options: Partial<WalkOptions> = {}) =>
  findFiles(compileGlob(join(folder, pattern)), {
    signal: new AbortController().signal,
    mounts: new MountTable({ read: () => "" }),
    ...options,
  });

/** How many turns the event loop had. */
async function turnsWhile(work: () => Promise<unknown>): Promise<number> {
  let turns = 0;
  let isDone = false;
  const count = () => {
    turns += 1;
    if (!isDone) setImmediate(count);
  };
  setImmediate(count);
  await work();
  isDone = true;
  return turns;
}

suite("a directory with very many names", () => {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), "logagent-names-"));
  });
  afterEach(() => rmSync(folder, { recursive: true }));

  suite("findFiles() with very many names", () => {
    test("yields to the event loop, and returns the paths sorted by name [slow]", async () => {
      makeNames(NAMES);
      let paths: readonly string[] = [];
      const turns = await turnsWhile(async () => {
        ({ paths } = await find("*.log"));
      });
      assert.equal(paths.length, NAMES);
      assert.deepEqual(paths, paths.toSorted());
      assert.ok(turns >= NAMES / 2_000, `${turns} turns`);
    });

    for (const pattern of ["**/*.log", "*/*/out.log"])
      test(`yields to the event loop in a tree of small directories: ${pattern} [slow]`, async () => {
        for (let i = 0; i < 1_000; i += 1) mkdirSync(join(folder, `${i % 30}/${i}`), { recursive: true });
        const turns = await turnsWhile(() => find(pattern));
        assert.ok(turns >= 5, `${turns} turns`);
      });

    test("finds the changed names without listing the others [slow]", async () => {
      makeNames(NAMES);
      mkdirSync(join(folder, "pod/app"), { recursive: true });
      writeFileSync(join(folder, "pod/app/0.log"), "");
      const changed = ["000007.log", "pod/app", "deleted.log", "file"];
      const within = new Subtrees(changed.map((name) => join(folder, name)));
      const turns = await turnsWhile(async () => {
        assert.partialDeepStrictEqual(await find("*.log", { within }), {
          firstLink: join(folder, "000007.log"),
        });
        const { paths } = await find("**/*.log", { within });
        assert.deepEqual(paths, [join(folder, "000007.log"), join(folder, "pod/app/0.log")]);
      });
      assert.equal(turns, 0);
    });

    test("reports a changed name that is not UTF-8", async () => {
      writeFileSync(Buffer.concat([Buffer.from(`${folder}/`), Buffer.from("\xff.log", "latin1")]), "");
      const { problems } = await find("*.log", { within: new Subtrees([join(folder, "\ufffd.log")]) });
      assert.partialDeepStrictEqual(problems, [{ code: "name-not-utf8" }]);
    });

    test("stops at the file limit, reports it, and reads no more directories", async () => {
      makeNames(100);
      mkdirSync(join(folder, "z"));
      writeFileSync(join(folder, "z/later.log"), "");
      const { paths, problems, folders } = await find("{*,*/*}.log", { filesMax: 99 });
      assert.equal(paths.length, 99);
      assert.deepEqual(messagesOf(problems), ["Cannot ship every file: more than 99 paths match"]);
      assert.deepEqual(folders, [folder]);
      const exactly = await find("*.log", { filesMax: 100 });
      assert.deepEqual([exactly.paths.length, exactly.problems], [100, []]);
    });

    test("stops at the directory limit, and reports it", async () => {
      for (let i = 0; i < 30; i += 1) mkdirSync(join(folder, `d${i}`));
      const { problems, folders } = await find("**/*.log", { foldersMax: 20 });
      assert.deepEqual(messagesOf(problems), [
        "Cannot scan every directory: the glob leads to more than 20 directories",
      ]);
      assert.ok(folders.length <= 20);
    });

    test("counts each directory once", async () => {
      for (let i = 0; i < 19; i += 1) {
        mkdirSync(join(folder, `d${i}`));
        writeFileSync(join(folder, `d${i}`, "a.log"), "");
      }
      const { problems, paths } = await find("**/*.log", { foldersMax: 20 });
      assert.deepEqual([problems, paths.length], [[], 19]);
    });

    test("reports directories that are too deep", async () => {
      const deep = join(folder, "d/".repeat(80));
      mkdirSync(deep, { recursive: true });
      const { problems } = await find("**/*.log");
      assert.equal(problems.length, 1);
      assert.match(
        problems[0]?.message ?? "",
        /^Cannot scan \/.*\/d\/d: it is more than 64 directories deep$/,
      );
    });

    test("rejects with the signal's reason, even in the middle of a directory", async () => {
      makeNames(NAMES);
      const stop = new AbortController();
      const found = find("*.log", { signal: stop.signal });
      const reason = new Error("the task stops");
      setImmediate(() => stop.abort(reason));
      await assert.rejects(found, reason);
    });
  });

  test("listInodes() yields to the event loop, and marks a directory with too many names as incomplete [slow]", async () => {
    makeNames(NAMES);
    const turns = await turnsWhile(() => listInodes(folder));
    assert.ok(turns >= NAMES / 1_000, `${turns} turns`);
    linkSync(join(folder, "file"), join(folder, "other"));
    assert.equal((await listInodes(folder)).isComplete, true);
    assert.equal((await listInodes(folder, { namesMax: NAMES })).isComplete, false);
  });

  suite("TailSource.poll() with very many files", () => {
    const FILES = 300;

    /** Each reading of the clock advances it by a millisecond. */
    function holding(fixture: SourceFixture): Running {
      for (let i = 0; i < FILES; i += 1) writeFileSync(fixture.path(`${i}.log`), `${i}\n`);
      let nowMs = 0;
      fixture.clock.monotonicMs = () => {
        nowMs += 1;
        return nowMs;
      };
      return fixture.start({ path: fixture.path("*.log") });
    }

    test("yields to the event loop while it finds, opens and polls files [slow]", async () => {
      await using fixture = await SourceFixture.open();
      const running = holding(fixture);
      const turns = await turnsWhile(() => running.source.poll());
      assert.equal(running.source.openFiles, FILES);
      // The clock is read after each file that is found, opened or polled.
      assert.ok(turns >= (3 * FILES) / 11, `${turns} turns`);
      await running.source.idle();
      assert.equal(fixture.sink.lines().length, FILES);
      for (let i = 0; i < FILES; i += 1) appendFileSync(fixture.path(`${i}.log`), "more\n");
      for (const file of running.source.files) file.pollAt(0);
      const again = await turnsWhile(() => running.source.poll());
      assert.ok(again >= FILES / 11, `${again} turns`);
      await running.source.idle();
      assert.equal(fixture.sink.lines().length, 2 * FILES);
      await fixture.stop(running);
    });

    test("yields to the event loop while a scan locates the open files [slow]", async () => {
      await using fixture = await SourceFixture.open();
      const running = holding(fixture);
      await fixture.step(running);
      while (fixture.clock.monotonicMs() < 100 * FILES);
      for (const file of running.source.files) file.pollAt(Number.POSITIVE_INFINITY);
      const turns = await turnsWhile(() => running.source.poll());
      // Once for the matched files, and once for the open ones.
      assert.ok(turns >= (2 * FILES) / 11, `${turns} turns`);
      await fixture.stop(running);
    });

    test("uses few chunks for many grown files, because shipments finish while others start [slow]", async () => {
      await using fixture = await SourceFixture.open();
      for (let i = 0; i < FILES; i += 1) writeFileSync(fixture.path(`${i}.log`), `${i}\n`);
      // The clock stands still, so no time slice ends.
      const running = fixture.start({ path: fixture.path("*.log") });
      await fixture.step(running);
      for (let i = 0; i < FILES; i += 1) appendFileSync(fixture.path(`${i}.log`), "more\n");
      const { chunks } = fixture;
      let held = 0;
      const acquire = chunks.acquire.bind(chunks);
      chunks.acquire = async (bytes, options) => {
        const chunk = await acquire(bytes, options);
        held = Math.max(held, chunks.heldBytes / SMALL_CHUNK_BYTES);
        return chunk;
      };
      await fixture.step(running, POLL_MS);
      assert.equal(fixture.sink.lines().length, 2 * FILES);
      assert.ok(held > 0 && held < FILES / 4, `held ${held} chunks at a time for ${FILES} files`);
      await fixture.stop(running);
    });

    test("does not poll a file that was closed while it yielded [slow]", async () => {
      await using fixture = await SourceFixture.open();
      const running = holding(fixture);
      await fixture.step(running);
      for (const file of running.source.files) file.pollAt(0);
      const polled = running.source.poll();
      await nextTurn();
      running.source.close();
      await polled;
      assert.deepEqual(running.context.problems.list(), []);
    });

    test("ends in the same turn in which the source is stopped", async () => {
      await using fixture = await SourceFixture.open();
      const running = holding(fixture);
      const polled = running.source.poll();
      await nextTurn();
      await nextTurn();
      await running.source.stop();
      await polled;
      assert.ok(running.source.openFiles < FILES, `${running.source.openFiles} files were opened`);
      running.source.close();
    });
  });

  test("ScanSchedule pauses after a slow scan, even if there are hints", () => {
    const timing = new ScanSchedule();
    assert.equal(timing.nextMs, 0);
    timing.scanned({ beganAtMs: 1_000, endedAtMs: 1_010, isStale: false });
    assert.equal(timing.nextMs, 1_000 + SCAN_MS);
    timing.hurry();
    assert.equal(timing.nextMs, 1_010 + SCAN_MIN_MS);
    timing.scanned({ beganAtMs: 2_000, endedAtMs: 4_000, isStale: true });
    assert.equal(timing.nextMs, 12_000);
    timing.hurry();
    assert.equal(timing.nextMs, 12_000);
  });
});
