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

/** A disk on which a page of one file cannot be read: a read ends before it, and one that begins in it fails, as the kernel has it. */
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

/** Of each loss record, in the order in which they were written. */
function lostRanges(fixture: SourceFixture): { from: number; to: number | "unknown" }[] {
  return fixture.checkpoints.newestLosses.map(({ from, to }) => ({ from, to })).toReversed();
}

suite("TailSource with a disk that cannot read", () => {
  for (const [what, lines, page] of [
    ["the first page", 200, 0],
    ["a page that a small read comes to", 200, 2],
    ["a page that a large read comes to", 3_000, 60],
    ["a page behind the first large read", 30_000, 500],
  ] as const) {
    test(`says so at ${what}, skips and loses nothing, and goes on when it can`, async () => {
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

  test("does not take bytes that it cannot compare for other ones", async () => {
    await using fixture = await SourceFixture.open();
    // What is compared before the end reaches over two pages.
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

  test("is asked less and less often, also by a file that grows", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), LINE.repeat(200));
    using bad = new BadPage(fixture.path("a.log"), 2);
    const running = fixture.start({ path: fixture.path("a.log") });
    for (let passed = 0; passed < 60_000; passed += 250) {
      appendFileSync(fixture.path("a.log"), LINE);
      running.source.hint({ kind: "content", path: fixture.path("a.log") });
      await fixture.step(running, 250);
    }
    // At 0, 1, 3, 7, 15, 31 and 61 s; each try comes to the page, and asks once more.
    assert.ok(bad.reads <= 7 * 2, `${bad.reads} reads in a minute`);
    assert.ok(bad.reads >= 4 * 2, `${bad.reads} reads in a minute`);
    await fixture.stop(running);
  });

  test("a rotated file that cannot be read keeps its successor waiting for a minute", async () => {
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

  test("is not taken for over when a file is stopped before it is read", async () => {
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

  // Seed 341 of the model: the poll ended there, and came to no file behind it.
  test("a file that waits behind a rotated one, and whose end cannot be read, keeps no poll from the others", async () => {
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

  test("a file that was rotated while the agent was down, and that cannot be read when it is found, is shipped before its successor", async () => {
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

  // Seed 2143 of the model: its descriptor was dropped on the way.
  test("a deleted file that passes to another task while it cannot be read is shipped by that one", async () => {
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

  // Seed 1961 of the model: the record of the loss ended before it began.
  test("what was cut off while it could not be read is lost as far as it was seen", async () => {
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

  // Seed 20964 of the model: only the size of the look before was known.
  test("what was cut off is lost as far as it was seen also when several looks could not read it", async () => {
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

  // Seed 703916 of the model: only its own looks counted, which come late then.
  test("what was cut off is lost also as far as scans have seen it while it waited to be tried again", async () => {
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

  // Seed 605340 of the model: it was not held, and nothing said that it had been there.
  test("a file that cannot be read when it is found, and whose birth nobody knows, is shipped though it is deleted meanwhile", async () => {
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

  // Seed 607893 of the model.
  test("a file that was empty, cannot be read after a restart, and whose birth nobody knows, is lost as far as it was seen when it is cut off", async () => {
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

  // Seed 718148 of the model.
  test("a file with a known head that cannot be read after a restart, and whose birth nobody knows, is lost as far as it was seen when it is cut off", async () => {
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

  // Seed 1209189 of the model: the task that saw it took that with it.
  test("what was cut off while it could not be read is lost as far as another task has seen it", async () => {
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

  // Seed 1606346 of the model.
  test("what was there while it could not be read is lost when the file is gone before the next task", async () => {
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

  // Seed 700146 of the model: it got another record with each scan, and what was seen of it was counted each time.
  test("a file that cannot be read, and whose birth nobody knows, is counted once though it waits for a descriptor", async () => {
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

  // Seed 601419 of the model: it could not be told from what the other is made of, and the path was taken for one that had been seen.
  test("a generation that nobody saw before it was compressed is shipped though a file beside it cannot be read for a time", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    const names = (generation: number) => `app.log.${generation}`;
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

  // Seed 708399 of the model: what was held could not be told from it, as large as it was.
  test("a generation that nobody saw before it was compressed is shipped though one as large is held and cannot be read", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    await fixture.run(running, SETTLED_MS);
    for (const from of [10, 20, 30]) {
      await kernelTick();
      rotateTo(fixture, (generation) => `app.log.${generation}`);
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

test("TailSource logs a bug in a look once with its stack, and ships the other files", async (t) => {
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
