import assert from "node:assert/strict";
import {
  appendFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { CodedError } from "../../../../../base/errors.ts";
import { invariant } from "../../../../../base/invariant.ts";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { SEARCH_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { followPaths } from "../../../../../logagent/inputs/file/follow-paths.ts";
import {
  READ_RETRY_MAX_MS,
  READ_RETRY_MS,
  ROTATE_WAIT_MAX_MS,
} from "../../../../../logagent/inputs/file/reader/tailer.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { checkWritten } from "../../../../simulation/file-input/written-accounts.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";
import {
  compress,
  kernelTick,
  numbered,
  openCase,
  rotateTo,
  SETTLED_MS,
  text,
} from "./reported-bugs/tail-case.ts";

const PAGE_BYTES = 4096;
const LINE = `${"x".repeat(99)}\n`;

/** A disk with one unreadable page. As in the kernel, a read stops before that page, and one that starts in it fails. */
class BadPage implements Disposable {
  reads = 0;
  #isBad = true;

  constructor(path: string, page: number, { hasBirths = true } = {}) {
    const from = page * PAGE_BYTES;
    watchFs({
      looked: (stats) => {
        if (!hasBirths && "birthtimeNs" in stats) stats.birthtimeNs = 0n;
      },
      readable: (fd, position, bytes) => {
        if (!this.#isBad || position >= from + PAGE_BYTES || position + bytes <= from) return bytes;
        const at = readlinkSync(`/proc/self/fd/${fd}`);
        if (!at.startsWith(path) || at.endsWith(".gz")) return bytes;
        this.reads += 1;
        if (position < from) return from - position;
        throw new CodedError("EIO", "EIO: i/o error, read");
      },
    });
  }

  heal(): void {
    this.#isBad = false;
  }

  fail(): void {
    this.#isBad = true;
  }

  [Symbol.dispose](): void {
    watchFs(undefined);
  }
}

/** One item per loss record, in the order of writing. */
function lostRanges(fixture: SourceFixture): { from: number; to: number | "unknown" }[] {
  return fixture.checkpoints.newestLosses.map(({ from, to }) => ({ from, to })).toReversed();
}

suite("TailSource with disk read errors", () => {
  for (const [what, lines, page] of [
    ["the first page", 200, 0],
    ["a page that a small read comes to", 200, 2],
    ["a page that a large read comes to", 3_000, 60],
    ["a page after the first large read", 30_000, 500],
  ] as const) {
    test(`reports an error at ${what}, skips and loses nothing, and resumes when it can`, async () => {
      await using fixture = await SourceFixture.open();
      const all = Array.from({ length: lines }, (_, index) => `${String(index).padStart(99, "0")}\n`);
      writeFileSync(fixture.path("a.log"), all.join(""));
      writeFileSync(fixture.path("b.log"), "b\n");
      using bad = new BadPage(fixture.path("a.log"), page);
      const running = fixture.start({ path: fixture.path("*.log") });
      await fixture.run(running, 5_000);
      const whole = Math.floor((page * PAGE_BYTES) / 100);
      assert.equal(fixture.sink.lines().length, whole + 1, "the lines before the page, and the other file");
      const [problem = ""] = messagesOf(running.context.problems.list());
      const expected = `Cannot ship ${fixture.path("a.log")} from byte ${whole * 100}: EIO: i/o error, read`;
      assert.ok(problem.startsWith(expected), problem);
      assert.equal(running.context.problems.list().length, 1);
      appendFileSync(fixture.path("b.log"), "others go on\n");
      await fixture.run(running, 1_000);
      assert.ok(fixture.sink.lines().includes("others go on"));
      bad.heal();
      await fixture.run(running, READ_RETRY_MAX_MS);
      const arrived = fixture.sink.lines().filter((line) => line.length === 99);
      assert.deepEqual(
        arrived,
        all.map((line) => line.trimEnd()),
      );
      assert.deepEqual(running.context.problems.list(), []);
      const { bytesLost, lossesUnknown } = running.context.totals;
      assert.deepEqual({ bytesLost, lossesUnknown }, { bytesLost: 0, lossesUnknown: 0 });
      await fixture.stop(running);
    });
  }

  test("does not treat unreadable bytes as changed", async () => {
    await using fixture = await SourceFixture.open();
    // The bytes that are compared before the end span two pages.
    writeFileSync(fixture.path("a.log"), LINE.repeat(123));
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    assert.equal(fixture.sink.lines().length, 123);
    using bad = new BadPage(fixture.path("a.log"), 3);
    utimesSync(fixture.path("a.log"), 1, 1);
    await fixture.run(running, 3_000);
    assert.equal(running.context.problems.list().length, 1);
    appendFileSync(fixture.path("a.log"), LINE);
    await fixture.run(running, 3_000);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 124);
    assert.equal(new Set(fixture.sink.arrived.map(({ fileId }) => fileId)).size, 1);
    assert.equal(running.context.totals.lossesUnknown, 0);
    await fixture.stop(running);
  });

  test("retries with backoff, even if the file grows", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE.repeat(200));
    using bad = new BadPage(fixture.path("a.log"), 2);
    const running = fixture.start({ path: fixture.path("a.log") });
    for (let passed = 0; passed < 60_000; passed += 250) {
      appendFileSync(fixture.path("a.log"), LINE);
      running.source.hint({ kind: "content", path: fixture.path("a.log") });
      await fixture.step(running, 250);
    }
    // At 0, 1, 3, 7, 15, 31 and 61 s. Each attempt reads up to the page, and then reads once more.
    assert.ok(bad.reads <= 7 * 2, `${bad.reads} reads in a minute`);
    assert.ok(bad.reads >= 4 * 2, `${bad.reads} reads in a minute`);
    await fixture.stop(running);
  });

  test("an unreadable rotated file blocks its successor for a minute", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE.repeat(200));
    using bad = new BadPage(fixture.path("a.log"), 2);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 1_000);
    renameSync(fixture.path("a.log"), fixture.path("a.log.1"));
    writeFileSync(fixture.path("a.log"), "next\n");
    await fixture.run(running, 20_000);
    assert.ok(!fixture.sink.lines().includes("next"));
    await fixture.run(running, ROTATE_WAIT_MAX_MS);
    assert.ok(fixture.sink.lines().includes("next"));
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 201);
    assert.equal(running.context.totals.bytesLost, 0);
    await fixture.stop(running);
  });

  test("does not consider the error resolved if a file is stopped before it is read", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE.repeat(200));
    using _ = new BadPage(fixture.path("a.log"), 2);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    const [file] = running.source.files;
    assert.equal(file?.failedReads, 1);
    fixture.chunks.resize(0);
    fixture.clock.advance(READ_RETRY_MS);
    await running.source.poll();
    assert.notEqual(file.stream.shipment, undefined);
    file.stream.shipment?.abort.abort(new Error("the topic takes nothing"));
    await running.source.idle();
    assert.equal(file.failedReads, 1);
    assert.equal(running.context.problems.list().length, 1);
    await fixture.stop(running);
  });

  // Simulation seed 341: the poll stopped at that file, and skipped the later ones.
  test("a file with an unreadable end that waits for a rotated file does not stop other files from being polled", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n");
    const running = fixture.start({ path: fixture.path("[ab].log") });
    await fixture.step(running);
    renameSync(fixture.path("a.log"), fixture.path("old"));
    writeFileSync(fixture.path("a.log"), LINE.repeat(200));
    writeFileSync(fixture.path("b.log"), "b\n");
    using bad = new BadPage(fixture.path("a.log"), 4);
    await fixture.run(running, 1_000);
    assert.ok(fixture.sink.lines().includes("b"));
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 202);
    await fixture.stop(running);
  });

  test("a file that was rotated while the agent was down, and is unreadable when found, is shipped before its successor", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "1\n");
    const before = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(before);
    await fixture.stop(before);
    appendFileSync(fixture.path("a.log"), "2\n");
    renameSync(fixture.path("a.log"), fixture.path("a.log.1"));
    writeFileSync(fixture.path("a.log"), "3\n");
    using bad = new BadPage(fixture.path("a.log.1"), 0);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 20_000);
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    assert.equal(running.context.totals.lossesUnknown, 0);
    await fixture.stop(running);
  });

  // Simulation seed 2143: its descriptor was dropped in the handover.
  test("an unreadable deleted file that is handed over is shipped by the new task", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("a.log");
    writeFileSync(path, "1\n");
    await followPaths([{ path, topic: "t" }], fixture.deps);
    const before = fixture.start({ path });
    await fixture.step(before);
    fixture.sink.closeTopic("t");
    appendFileSync(path, "2\n");
    fixture.clock.advance(250);
    await before.source.poll();
    rmSync(path);
    using bad = new BadPage(path, 0);
    await followPaths([{ path, topic: "t2" }], fixture.deps);
    await fixture.stop(before);
    const after = fixture.start({ path, topic: "t2" });
    await fixture.run(after, 1_000);
    bad.heal();
    await fixture.run(after, READ_RETRY_MAX_MS);
    assert.deepEqual(fixture.sink.lines("t2"), ["2"]);
    assert.deepEqual(fixture.checkpoints.newestLosses, []);
    await fixture.stop(after);
  });

  // Simulation seed 1961: the loss record ended before it began.
  test("a file that is truncated while unreadable loses the bytes that were seen", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "");
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    using bad = new BadPage(fixture.path("a.log"), 0);
    appendFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(running, 500);
    writeFileSync(fixture.path("a.log"), "short\n");
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.deepEqual(fixture.sink.lines(), ["short"]);
    assert.deepEqual(lostRanges(fixture), [
      { from: 0, to: 200 },
      { from: 0, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 20964: only the size from the previous poll was known.
  test("a truncated file loses the bytes that were seen, even if several polls could not read it", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    using bad = new BadPage(fixture.path("a.log"), 0);
    appendFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(running, 500);
    writeFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(running, 20_000);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 2);
    assert.deepEqual(lostRanges(fixture), [
      { from: 100, to: 300 },
      { from: 100, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 703916: only the file's own polls counted, and backoff delays those.
  test("a truncated file also loses the bytes that scans saw during its backoff", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE);
    using bad = new BadPage(fixture.path("a.log"), 0);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 4_000);
    const { reads } = bad;
    appendFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(running, 2_000);
    assert.equal(bad.reads, reads, "it was not tried since it has grown");
    writeFileSync(fixture.path("a.log"), LINE.repeat(2));
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 2);
    assert.deepEqual(lostRanges(fixture), [
      { from: 0, to: 300 },
      { from: 0, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 605340: the file was not kept open, and left no trace.
  test("a file without a creation time that is unreadable when found is shipped, even if it is deleted meanwhile", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE);
    using bad = new BadPage(fixture.path("a.log"), 0, { hasBirths: false });
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 1_000);
    rmSync(fixture.path("a.log"));
    await fixture.run(running, 1_000);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 1);
    assert.deepEqual(fixture.checkpoints.newestLosses, []);
    await fixture.stop(running);
  });

  // Simulation seed 607893.
  test("a formerly empty file without a creation time, unreadable after a restart, loses the seen bytes when truncated", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "");
    using bad = new BadPage(fixture.path("a.log"), 0, { hasBirths: false });
    const before = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(before);
    await fixture.stop(before);
    appendFileSync(fixture.path("a.log"), LINE);
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 1_000);
    writeFileSync(fixture.path("a.log"), "");
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.deepEqual(lostRanges(fixture), [
      { from: 0, to: 100 },
      { from: 0, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 718148.
  test("a fingerprinted file without a creation time, unreadable after a restart, loses the seen bytes when truncated", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE.slice(0, 20));
    using bad = new BadPage(fixture.path("a.log"), 0, { hasBirths: false });
    bad.heal();
    const before = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(before);
    await fixture.stop(before);
    appendFileSync(fixture.path("a.log"), LINE.slice(20) + LINE);
    bad.fail();
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 2_000);
    truncateSync(fixture.path("a.log"), LINE.length);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines().length, 1);
    assert.deepEqual(lostRanges(fixture), [
      { from: 20, to: 200 },
      { from: 0, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 1209189: the seen size was lost with the task that saw it.
  test("a file that is truncated while unreadable loses the bytes that another task saw", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE);
    using bad = new BadPage(fixture.path("a.log"), 0);
    bad.heal();
    const before = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(before);
    bad.fail();
    appendFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(before, 2_000);
    await fixture.stop(before);
    truncateSync(fixture.path("a.log"), 2 * LINE.length);
    const running = fixture.start({ path: fixture.path("a.log"), topic: "u" });
    await fixture.run(running, 2_000);
    bad.heal();
    await fixture.run(running, READ_RETRY_MAX_MS);
    assert.equal(fixture.sink.lines("u").length, 1);
    assert.deepEqual(lostRanges(fixture), [
      { from: 100, to: 300 },
      { from: 100, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 1606346.
  test("an unreadable file's bytes are reported as lost if it is gone before the next task starts", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE);
    using bad = new BadPage(fixture.path("a.log"), 0);
    bad.heal();
    const before = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(before);
    bad.fail();
    appendFileSync(fixture.path("a.log"), LINE.repeat(2));
    await fixture.run(before, 2_000);
    await fixture.stop(before);
    rmSync(fixture.path("a.log"));
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.run(running, 20_000);
    assert.deepEqual(lostRanges(fixture), [
      { from: 100, to: 300 },
      { from: 300, to: "unknown" },
    ]);
    await fixture.stop(running);
  });

  // Simulation seed 700146: each scan created another checkpoint, and counted the seen bytes again.
  test("an unreadable file without a creation time is counted once while it waits for a descriptor", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    writeFileSync(fixture.path("a.log"), LINE);
    using _ = new BadPage(fixture.path("b.log"), 0, { hasBirths: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.run(running, 1_000);
    writeFileSync(fixture.path("b.log"), LINE);
    await fixture.run(running, 5_000);
    await fixture.stop(running);
    await fixture.checkpoints.persisted();
    await checkWritten(fixture.disk, fixture.checkpoints.folder);
  });

  // Simulation seed 601419: the unreadable file could not be told from the archive's original, so the archive counted as seen.
  test("a file that was compressed before it was seen is shipped, even if a file beside it is temporarily unreadable", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    const names = (nth: number) => `app.log.${nth}`;
    for (const from of [10, 20]) {
      await kernelTick();
      rotateTo(fixture, names);
      await kernelTick();
      writeFileSync(fixture.path("app.log"), text(numbered("app", from, 10)));
    }
    await kernelTick();
    compress(fixture.path("app.log.1"), "gz");
    writeFileSync(fixture.path("app.log.1"), "other\n");
    using bad = new BadPage(fixture.path("app.log.1"), 0);
    await fixture.run(running, 2 * SEARCH_MS);
    bad.heal();
    await fixture.run(running, SEARCH_MS + READ_RETRY_MAX_MS);
    const lines = fixture.sink.lines().filter((line) => line !== "other");
    assert.deepEqual(lines.toSorted(), numbered("app", 0, 30).toSorted());
    assert.deepEqual(fixture.checkpoints.newestLosses, []);
    await fixture.stop(running);
  });

  // Simulation seed 708399: the open file had the same size, and could not be told from it.
  test("a file that was compressed before it was seen is shipped, even if an open file of the same size is unreadable", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    for (const from of [10, 20, 30]) {
      await kernelTick();
      rotateTo(fixture, (nth) => `app.log.${nth}`);
      await kernelTick();
      writeFileSync(fixture.path("app.log"), text(numbered("app", from, 10)));
    }
    compress(fixture.path("app.log.2"), "gz");
    using bad = new BadPage(fixture.path("app.log.1"), 0);
    await fixture.run(running, 2 * SEARCH_MS);
    bad.heal();
    await fixture.run(running, SEARCH_MS + READ_RETRY_MAX_MS);
    assert.deepEqual(fixture.sink.lines().toSorted(), numbered("app", 0, 40).toSorted());
    assert.deepEqual(fixture.checkpoints.newestLosses, []);
    await fixture.stop(running);
  });
});

test("TailSource keeps the read error of a rotated file while its successor ships", async () => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("app.log");
  writeFileSync(path, LINE.repeat(200));
  using bad = new BadPage(path, 2);
  const running = fixture.start({ path });
  await fixture.run(running, 1_000);
  renameSync(path, `${path}.1`);
  writeFileSync(path, "new\n");
  await fixture.run(running, ROTATE_WAIT_MAX_MS + 5_000);
  for (const line of ["one", "two"]) {
    appendFileSync(path, `${line}\n`);
    await fixture.run(running, 1_000);
    assert.equal(fixture.sink.lines().at(-1), line);
    assert.match(messagesOf(running.context.problems.list()).join(), /EIO/);
  }
  bad.heal();
  await fixture.run(running, READ_RETRY_MAX_MS + 1_000);
  assert.deepEqual(running.context.problems.list(), []);
  await fixture.stop(running);
});

test("TailSource logs a bug in a poll once with its stack, and ships the other files", async (t) => {
  await using fixture = await SourceFixture.open();
  for (const name of ["a.log", "b.log"]) writeFileSync(fixture.path(name), "");
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(running, 1_000);
  const [file] = running.source.files;
  assert.equal(file?.checkpoint.path, fixture.path("a.log"));
  const broken = t.mock.method(file, "poll", () => invariant(false, "a look works"));
  appendFileSync(fixture.path("b.log"), "b\n");
  await fixture.run(running, 5_000);
  assert.deepEqual(fixture.sink.lines(), ["b"]);
  const errors = fixture.logged.filter(({ level }) => level === 50);
  assert.equal(errors.length, 1);
  assert.match(JSON.stringify(errors), /"stack":"InvariantError: Invariant broken: a look works/);
  assert.match(
    messagesOf(running.context.problems.list()).join(),
    /^Cannot read .*a\.log because of an internal error/,
  );
  broken.mock.restore();
  await fixture.run(running, READ_RETRY_MAX_MS);
  assert.deepEqual(running.context.problems.list(), []);
  await fixture.stop(running);
});
