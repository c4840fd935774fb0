import assert from "node:assert/strict";
import {
  appendFileSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setImmediate, setTimeout } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { CodedError } from "../../../../base/errors.ts";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { OpenGeneration } from "../../../../logagent/inputs/file/generations.ts";
import { streamIdOf } from "../../../../logagent/state/checkpoints/stream-ids.ts";
import { openLog } from "./replayed-log.ts";

const HOUR_MS = 3_600_000;
const sample = [{ oneIn: 10 }];
const rateLimit = { bytesPerSecond: 200_000, maxBacklogBytes: 100_000 };

suite("runReplay() of withheld lines", () => {
  test("sends a flood without timestamps, long after the last line that has one [slow]", async () => {
    await using log = await openLog();
    log.write(10);
    await log.collect({ rateLimit });
    log.write(8000, "retrying");
    await log.tick(3000);
    assert.ok(log.withheld().length > 5000);
    assert.deepEqual((await log.replay()).lines, log.withheld());
  });

  test("sends nothing of a file that is older than the range and the delivery log", async () => {
    await using log = await openLog(72 * HOUR_MS);
    const then = new Date(log.fixture.clock.wallMs());
    log.write(2000);
    utimesSync(log.path, then, then);
    await log.collect({});
    renameSync(log.path, `${log.path}.1`);
    writeFileSync(log.path, "");
    await log.tick(3000);
    log.fixture.clock.advance(48 * HOUR_MS);
    await log.loseDeliveryLog({ beginsNow: true });
    log.fixture.clock.advance(24 * HOUR_MS);
    await log.collect({ sample });
    log.write(100);
    await log.tick(2000);
    assert.ok(log.withheld().length > 50);
    assert.deepEqual((await log.replay()).lines, log.withheld());
  });

  for (const suffix of [".1", ".1.gz"])
    test(`sends those of a.log${suffix} if the log grew between its copy and its truncation, and reports the rest [slow]`, async () => {
      await using log = await openLog();
      log.write(10);
      await log.collect({ sample, rateLimit: { ...rateLimit, bytesPerSecond: 20_000 } });
      log.write(7990);
      await log.tick(3000);
      const { checkpoints } = log.fixture;
      const { id, account } = [...checkpoints.all()][0]!;
      assert.ok(account.linesSkipped > 0 && account.linesSampled > 0);
      await log.fixture.waitForKernelClock();
      const content = readFileSync(log.path);
      log.write(2);
      await log.tick(1000);
      // The copy ends after the last write, which it has missed.
      writeFileSync(log.path + suffix, suffix === ".1" ? content : gzipSync(content));
      log.write(1);
      await log.tick(250);
      truncateSync(log.path);
      await log.tick(15_000);
      // A new skip journal prunes the others.
      await checkpoints.skips.append(streamIdOf({ id: "other" }), { range: [0, 1], atMs: 0, path: "other" });
      const { lines, problems } = await log.replay();
      assert.deepEqual(lines, log.withheld(8000));
      assert.match(
        problems,
        /only a copy of its first 800,?000 bytes, so the withheld lines in the next 300 bytes/,
      );

      const repair = await log.replay({ files: [{ id, path: log.path, ranges: [[0, 800_300]] }] });
      assert.deepEqual(
        repair.lines,
        log.fixture.sink.lines().filter((line) => !/ n=800\d /.test(line)),
      );
      assert.match(repair.problems, /so 300 bytes cannot be sent/);
    });

  test("fails for a deleted log that the agent read only after the range", async () => {
    await using log = await openLog();
    const sinceMs = log.fixture.clock.wallMs();
    log.write(1000);
    log.fixture.clock.advance(HOUR_MS);
    await log.collect({ sample });
    const range = { sinceMs, untilMs: sinceMs + HOUR_MS / 2 };
    assert.deepEqual(await log.replay(range), { lines: log.withheld(), notes: "", problems: "" });
    rmSync(log.path);
    assert.match((await log.replay(range)).problems, /a\.log .* is no longer on disk, so \d+ withheld lines/);
    const earlier = { sinceMs: sinceMs - HOUR_MS, untilMs: sinceMs - HOUR_MS / 2 };
    assert.equal((await log.replay(earlier)).problems, "");
  });

  test("fails for a range that begins before the delivery log", async () => {
    await using log = await openLog();
    log.write(100);
    await log.collect({ sample });
    await log.loseDeliveryLog({ beginsNow: true });
    const { problems } = await log.replay();
    assert.match(problems, /the delivery log begins at/);
    assert.match(problems, /a\.log: the delivery log lacks bytes 0-10000/);
  });

  test("fails for a gap in the delivery log, if its file and its checkpoint are gone", async () => {
    await using log = await openLog();
    await log.collect({ sample });
    const deliveries = await log.loseDeliveryLog({ beginsNow: false });
    const nowMs = log.fixture.clock.wallMs();
    const counts = { records: 1, checksum: 0, filtered: 0, rejected: 0, sampled: 9, unknown: undefined };
    for (const [from, atMs] of [
      [0, nowMs - 2 * HOUR_MS],
      [5000, nowMs + HOUR_MS],
    ] as const)
      deliveries.add({
        file: "gone",
        path: log.path,
        topics: ["t"],
        from,
        to: from + 1000,
        firstMs: atMs,
        lastMs: atMs,
        ...counts,
      });
    assert.match((await log.replay()).problems, /file gone\) is no longer on disk, so its withheld lines/);
  });

  test("reports the filtered lines of a deleted file only if they may be sent", async () => {
    await using log = await openLog();
    log.write(100);
    await log.collect({ exclude: ["n="] });
    rmSync(log.path);
    assert.equal((await log.replay()).problems, "");
    await log.collect({ exclude: ["n="], replayFiltered: true });
    assert.match((await log.replay()).problems, /100 withheld lines cannot be sent/);
  });

  test("sends nothing of a gap in the delivery log if only another entry has filters", async () => {
    await using log = await openLog();
    log.write(100);
    await log.collect({});
    const { selections } = await log.loseDeliveryLog({ beginsNow: false });
    selections.idOf(log.fixture.entry({ path: "/other.log", exclude: ["debug"] }));
    assert.deepEqual((await log.replay()).lines, []);
  });

  for (const [name, rules] of Object.entries({ nothing: {}, sampling: { sample }, "a limit": { rateLimit } }))
    test(`applies a removed filter beside ${name}, until the entry has replayFiltered [slow]`, async () => {
      await using log = await openLog();
      log.write(10);
      await log.collect({ ...rules, exclude: ["7 "] });
      log.write(8000);
      await log.tick(3000);
      await log.collect({});
      const { lines, notes } = await log.replay();
      assert.deepEqual(
        lines,
        log.withheld().filter((line) => !line.includes("7 ")),
      );
      assert.match(notes, /replayFiltered/);
      await log.collect({ replayFiltered: true });
      assert.deepEqual((await log.replay()).lines, log.withheld());
    });

  test("refuses lines whose former filter tests metadata that is unknown now", async () => {
    await using log = await openLog();
    await log.logRulesAs({ docker: true, sample, excludeWhen: [{ "docker.name": "vault" }] });
    log.write(100);
    await log.collect({ docker: true, sample });
    const { lines, problems } = await log.replay();
    assert.deepEqual(lines, []);
    assert.match(String(problems), /unknown metadata/);
  });

  test("does not send the lines of an excluded record one by one after multiline is removed", async () => {
    await using log = await openLog();
    const rules = log.fixture.entry({
      path: log.path,
      sample,
      exclude: ["PRIVATE"],
      multiline: { start: "^\\S" },
    } as never);
    log.write(1, "PRIVATE");
    log.write(5, " body");
    log.write(50, "public");
    await log.collect(rules);
    await log.tick(10_000);
    await log.collect({ ...rules, multiline: undefined });
    const { lines, problems } = await log.replay();
    assert.deepEqual(lines, []);
    assert.match(problems, /"multiline" has changed/);
    await log.collect(rules);
    assert.deepEqual((await log.replay()).lines, log.withheld().slice(6));
  });

  test("sends nothing of a gap in the delivery log until its removed filter is restored", async () => {
    await using log = await openLog();
    log.write(50, "PRIVATE");
    log.write(50, "public");
    await log.collect({ sample, exclude: ["PRIVATE"] });
    await log.loseDeliveryLog({ beginsNow: false });
    await log.collect({});
    const { lines, problems } = await log.replay();
    assert.deepEqual(lines, []);
    assert.match(problems, /former filters are unknown/);
    await log.collect({ exclude: ["PRIVATE"] });
    assert.deepEqual(
      (await log.replay()).lines.map((line) => line.split(" ")[0]),
      Array(50).fill("public"),
    );
  });

  for (const damage of ["its stored rules are lost", "it is in a gap of the delivery log"])
    test(`sends no line that a replaced filter has dropped if ${damage}`, async () => {
      await using log = await openLog();
      const rules = { sample, exclude: ["PRIVATE"] };
      log.write(1, "PRIVATE");
      await log.collect(rules);
      await log.saveDeliveryLog();
      log.write(50, "PRIVATE");
      log.write(50, "public");
      await log.tick(1000);
      if (damage === "its stored rules are lost") {
        await log.saveDeliveryLog();
        rmSync(join(log.fixture.checkpoints.folder, "selections.json"));
      }
      await log.loseDeliveryLog({ beginsNow: false });
      await log.collect({ sample, exclude: ["other"] });
      const { lines, problems } = await log.replay();
      assert.deepEqual(lines, []);
      assert.match(problems, /former filters are unknown/);
      await log.collect(rules);
      const sent = (await log.replay()).lines;
      assert.deepEqual(new Set(sent.map((line) => line.split(" ")[0])), new Set(["public"]));
      assert.deepEqual(new Set(log.withheld().slice(51)).difference(new Set(sent)), new Set());
    });

  for (const [range, beginsNow] of [
    ["a gap", false],
    ["an unlogged range", true],
  ] as const)
    test(`sends no line of ${range} that a replaced filter has dropped, although no segment names that filter`, async () => {
      await using log = await openLog();
      const rules = { sample, exclude: ["PRIVATE"] };
      log.write(50, "PRIVATE");
      log.write(50, "public");
      await log.collect(rules);
      await log.loseDeliveryLog({ beginsNow });
      await log.collect({ sample, exclude: ["other"] });
      const { lines, problems } = await log.replay();
      assert.deepEqual(lines, []);
      assert.match(problems, /former filters are unknown/);
      await log.collect(rules);
      assert.deepEqual(
        new Set((await log.replay()).lines.map((line) => line.split(" ")[0])),
        new Set(["public"]),
      );
    });

  test("sends a gap only under the filter that has dropped its lines, and not under the one before", async () => {
    await using log = await openLog();
    const [first, second] = [
      { sample, exclude: ["other"] },
      { sample, exclude: ["PRIVATE"] },
    ];
    log.write(1, "other");
    await log.collect(first);
    await log.collect(second);
    await log.saveDeliveryLog();
    log.write(50, "PRIVATE");
    log.write(50, "public");
    await log.tick(1000);
    await log.loseDeliveryLog({ beginsNow: false });
    const { lines, problems } = await log.replay();
    assert.deepEqual([lines.map((line) => line.split(" ")[0]), problems], [Array(50).fill("public"), ""]);
    await log.collect(first);
    assert.deepEqual((await log.replay()).lines, []);
  });

  test("does not split an excluded line under a lower maxLineBytes, and accepts a higher one", async () => {
    await using log = await openLog();
    const rules = { sample, exclude: ["PRIVATE"] };
    log.write(1, `${"x".repeat(2000)} PRIVATE`);
    log.write(50, "public");
    await log.collect({ ...rules, maxLineBytes: 4096 });
    await log.collect({ ...rules, maxLineBytes: 1024 });
    assert.deepEqual((await log.replay()).lines, []);
    await log.collect(rules);
    assert.deepEqual((await log.replay()).lines, log.withheld().slice(1));
  });

  test("sends neither the unfinished last line of a copy, nor its lines from before `from: end`", async () => {
    await using log = await openLog();
    log.write(100, "old");
    await setTimeout(50);
    log.fixture.clock.wallOffsetMs = Date.now();
    await log.collect({ sample, exclude: ["PRIVATE"], from: "end" });
    log.write(100);
    appendFileSync(log.path, "card=4111 ");
    await log.fixture.waitForKernelClock();
    writeFileSync(`${log.path}.1`, readFileSync(log.path));
    log.write(1, "PRIVATE");
    await log.tick(2000);
    truncateSync(log.path);
    await log.tick(15_000);
    assert.deepEqual((await log.replay()).lines, log.withheld(200).slice(100));
  });

  for (const hours of [-5, 5])
    test(`names a log whose timestamps are off by ${hours} hours`, async () => {
      await using log = await openLog();
      log.write(100, new Date(Date.now() + hours * HOUR_MS).toISOString());
      await log.collect({ sample });
      const { lines, notes } = await log.replay();
      assert.deepEqual(lines, []);
      assert.match(notes, /^not sent: .* timestamps outside it, in \S+a\.log/);
    });

  test("takes a timestamp of 1970 for none", async () => {
    await using log = await openLog();
    for (let n = 0; n < 20; n++) {
      log.write(1, "1970-01-01T00:00:00Z");
      log.write(6);
    }
    await log.collect({ sample });
    const { lines, notes } = await log.replay();
    assert.deepEqual(lines, log.withheld());
    assert.doesNotMatch(notes, /not sent/);
  });

  test("sends whole segments if their skip journal is lost, and says so", async () => {
    await using log = await openLog();
    log.write(10);
    await log.collect({ rateLimit });
    log.write(8000);
    await log.tick(3000);
    rmSync(join(log.fixture.checkpoints.folder, "skipped"), { recursive: true });
    const { lines, notes } = await log.replay();
    assert.equal(lines.length, 8010);
    assert.match(notes, /inexact/);
  });
});

suite("pollLostSkips()", () => {
  async function openFlooded(rules: Partial<FileEntry> = {}) {
    const log = await openLog();
    log.write(10);
    await log.collect({ rateLimit, ...rules });
    log.write(8000);
    await log.tick(3000);
    assert.equal(log.fixture.checkpoints.skips.unsent().size, 1);
    assert.equal(await log.lost({ polls: 2 }), 0);
    await log.fixture.waitForKernelClock();
    return log;
  }

  const rewrite = (path: string) => writeFileSync(path, `${"x".repeat(999)}\n`.repeat(900));
  for (const [name, destroy] of Object.entries<(path: string) => void>({
    deleted: rmSync,
    truncated: truncateSync,
    rewritten: rewrite,
  }))
    for (const suffix of ["", ".1"])
      test(`counts the skipped lines once if a.log${suffix} is ${name}, and a replay fails`, async () => {
        await using log = await openFlooded();
        renameSync(log.path, log.path + suffix);
        appendFileSync(log.path, "");
        assert.equal(await log.lost(), 0);
        destroy(log.path + suffix);
        assert.equal(await log.lost({ polls: 4 }), log.withheld().length);
        assert.match((await log.replay()).problems, /withheld lines cannot be sent/);
      });

  for (const [name, suffix, clear] of [
    ["compression", ".1.gz", rmSync],
    ["copytruncate", ".1", truncateSync],
    ["copytruncate with compression", ".1.gz", truncateSync],
  ] as const)
    test(`counts nothing after ${name}, until the rotated file is deleted`, async () => {
      await using log = await openFlooded();
      const content = readFileSync(log.path);
      writeFileSync(log.path + suffix, suffix === ".1" ? content : gzipSync(content));
      clear(log.path);
      assert.equal(await log.lost({ polls: 6 }), 0);
      rmSync(log.path + suffix);
      assert.equal(await log.lost(), log.withheld().length);
    });

  test("counts only the lines that a short copy lacks", async () => {
    await using log = await openFlooded();
    writeFileSync(`${log.path}.1`, readFileSync(log.path));
    log.write(8000);
    await log.tick(3000);
    truncateSync(log.path);
    const lost = await log.lost({ polls: 8 });
    assert.deepEqual((await log.replay()).lines, log.withheld(8010));
    assert.equal(lost, log.withheld().length - log.withheld(8010).length);
  });

  test("counts the lines of a removed entry only when their file is deleted", async () => {
    await using log = await openFlooded();
    renameSync(log.path, `${log.path}.1`);
    assert.equal(await log.lost({ hasEntry: false }), 0);
    rmSync(`${log.path}.1`);
    assert.equal(await log.lost({ hasEntry: false }), log.withheld().length);
  });

  test("counts no sampled or filtered lines", async () => {
    await using log = await openLog();
    log.write(1000);
    await log.collect({ rateLimit, sample, exclude: ["7 "] });
    rmSync(log.path);
    assert.equal(await log.lost(), 0);
  });

  for (const isWithheld of [true, false])
    test(`counts nothing after a replay ${isWithheld ? "with" : "without"} --withheld, although a filter drops some`, async () => {
      await using log = await openFlooded({ exclude: ["[0-3] "] });
      await log.replay({ isWithheld });
      assert.equal((await log.reloadSkips()).unsent().size, 0);
      rmSync(log.path);
      assert.equal(await log.lost(), 0);
    });

  test("counts nothing after a replay of a container's sampled multiline records [slow]", async () => {
    await using log = await openLog();
    const multiline = { start: "^first" };
    await log.collect({
      rateLimit,
      container: "cri",
      multiline,
      sample: [{ oneIn: 2 }],
    } as Partial<FileEntry>);
    const prefix = `${new Date(log.fixture.clock.wallMs()).toISOString()} stdout`;
    appendFileSync(log.path, `${prefix} P first\n${prefix} F line\n${prefix} F next\n`.repeat(10_000));
    await log.tick(5000);
    assert.equal(log.fixture.checkpoints.skips.unsent().size, 1);
    await log.replay();
    rmSync(log.path);
    assert.equal(await log.lost(), 0);
  });

  test("counts the lines outside the range of a replay", async () => {
    await using log = await openFlooded();
    const sinceMs = log.fixture.clock.wallMs() - 1;
    log.write(8000);
    await log.tick(3000);
    assert.ok((await log.replay({ sinceMs })).lines.length > 0);
    rmSync(log.path);
    assert.equal(await log.lost(), log.withheld(8010).length);
  });

  test("keeps unsent lines across a restart without their checkpoint, and their loss for a day", async () => {
    await using log = await openFlooded();
    const skips = await log.reloadSkips();
    const [stream] = skips.unsent().keys();
    // A new skip journal prunes the others.
    await skips.append(streamIdOf({ id: "other" }), { range: [0, 1], atMs: 0, path: "other" });
    assert.equal(skips.lose(stream!, 0), log.withheld().length);
    await skips.flush();
    const later = await log.reloadSkips();
    assert.equal(later.lose(stream!, 0), 0);
    assert.partialDeepStrictEqual(later.recentlyLost(), [
      { path: log.path, lostLines: log.withheld().length },
    ]);
    log.fixture.clock.advance(24 * HOUR_MS);
    assert.deepEqual(later.recentlyLost(), []);
  });
});

test("countWithheld() includes the lines of a file's former IDs", async () => {
  await using log = await openLog();
  log.write(100);
  await log.collect({ sample });
  assert.ok(log.withheld().length > 50);
  assert.equal(await log.countWithheld(), log.withheld().length);
  log.fixture.checkpoints.renewIds();
  assert.equal(await log.countWithheld(), log.withheld().length);
});

test("a replay of withheld lines names a log whose range is not shipped yet", async () => {
  await using log = await openLog();
  log.write(100);
  await log.collect({ sample });
  log.write(100);
  assert.match((await log.replay()).notes, /a\.log has lines of the range that the agent has not shipped/);
  await log.tick(2000);
  assert.doesNotMatch((await log.replay()).notes, /not shipped/);
});

test("a replay of an exactly-once entry's withheld lines says if the data directory is newer than the range", async () => {
  await using log = await openLog();
  log.write(100);
  await log.collect({ sample, delivery: "exactly-once" });
  assert.match((await log.replay()).notes, /data directory was created/);
  const later = { sinceMs: Date.now() + 1000, untilMs: Date.now() + HOUR_MS };
  assert.doesNotMatch((await log.replay(later)).notes, /data directory/);
});

test("a transaction gets a delivery with withheld lines only after the sent log has it", async (t) => {
  await using log = await openLog();
  const { sink, checkpoints } = log.fixture;
  Object.assign(sink, { writer: "session" });
  const { disk } = checkpoints;
  const open = disk.open.bind(disk);
  const slowDisk = Promise.withResolvers<void>();
  const isWriting = Promise.withResolvers<void>();
  t.mock.method(disk, "open", async (...args: Parameters<typeof open>) => {
    if (args[0].includes("deliveries.sent")) {
      isWriting.resolve();
      await slowDisk.promise;
    }
    return open(...args);
  });
  log.write(100);
  const collected = log.collect({ sample });
  await isWriting.promise;
  await setImmediate();
  const early = sink.lines();
  slowDisk.resolve();
  await collected;
  await log.tick(1000);
  assert.deepEqual(early, []);
  assert.notDeepEqual(sink.lines(), []);
});

suite("runReplay() of lines that were sampled by their trace", () => {
  const byTrace: Partial<FileEntry> = {
    parse: { preset: "logfmt" },
    format: "raw",
    sample: [{ oneIn: 10, by: "trace" }],
  };
  const noTrace = `trace=${"0".repeat(32)}`;

  test("sends the withheld lines with an all-zero ID", async () => {
    await using log = await openLog();
    log.write(300, noTrace);
    await log.collect(byTrace);
    assert.ok(log.withheld().length < 300);
    assert.deepEqual((await log.replay()).lines, log.withheld());
  });

  test("sends every line with an all-zero ID that 0.4.0 withheld, and no other", async (t) => {
    await using log = await openLog();
    await log.logRulesAs(byTrace);
    log.write(300, noTrace);
    log.write(5, "trace=3");
    const released = { ...log.fixture.entry({ ...byTrace, path: log.path }), hashesZeroIds: true };
    t.mock.method(log.fixture, "entry", () => released, { times: 1 });
    await log.collect(byTrace);
    await log.collect(byTrace);
    assert.equal(log.withheld().length, 300);
    assert.deepEqual((await log.replay()).lines, log.withheld());
  });

  test("sends all lines if the former rules now keep as many lines, but others", async () => {
    await using log = await openLog();
    await log.logRulesAs({ ...byTrace, sample: [{ oneIn: 10, by: "span" }] });
    log.write(1, "trace=3 span=4");
    log.write(1, "trace=4 span=3");
    await log.collect(byTrace);
    assert.equal(log.withheld().length, 1);
    assert.equal((await log.replay()).lines.length, 2);
  });
});

test("runReplay() sends a withheld group with its last line, before and after that line gets its newline", async () => {
  await using log = await openLog();
  const multiline = { start: "^E" } as NonNullable<FileEntry["multiline"]>;
  writeFileSync(log.path, "E1\n a\n b");
  await log.collect({ multiline, partialLineTimeoutMs: 500, sample: [{ oneIn: 1_000_000 }] });
  for (const more of ["", "\n"]) {
    appendFileSync(log.path, more);
    await log.tick(5000);
    assert.deepEqual((await log.replay()).lines, ["E1\n a\n b"]);
  }
  assert.deepEqual(log.fixture.sink.lines(), []);
});

test("runReplay() sends a file that moved during the first listing, if the next file has no timestamps", async (t) => {
  await using log = await openLog();
  log.write(1, new Date(Date.now() - 6 * HOUR_MS).toISOString());
  log.write(5);
  await log.collect({});
  renameSync(log.path, `${log.path}.1`);
  log.write(5, "plain");
  await log.tick(15_000);
  // The last lines are ahead of the mtime.
  const earlier = new Date(Date.now() - 5 * HOUR_MS);
  utimesSync(`${log.path}.1`, earlier, earlier);
  const open = OpenGeneration.open;
  const moved = new Set([`${log.path}.1`]);
  t.mock.method(OpenGeneration, "open", (file: Parameters<typeof open>[0]) => {
    if (moved.delete(file.path)) throw new CodedError("EMOVED", "it was renamed");
    return open.call(OpenGeneration, file);
  });
  // A replay that knows its size lists no files in advance.
  const { lines, problems } = await log.replay({ isWithheld: false }, { totalBytes: 1 });
  assert.deepEqual([lines.length, problems, moved.size], [10, "", 0]);
});
