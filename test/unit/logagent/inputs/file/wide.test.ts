import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  linkSync,
  mkdirSync,
  realpathSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { FINGERPRINT_BYTES } from "../../../../../logagent/files/hash.ts";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import { FOLDER_SETTLED_MS, foldersStamp, statOf } from "../../../../../logagent/files/stat.ts";
import { KERNEL_TICK_MS } from "../../../../../logagent/files/times.ts";
import { FileWatches } from "../../../../../logagent/inputs/file/discovery/file-watches.ts";
import {
  SCAN_MS,
  ScanQueue,
  SEARCH_MS,
} from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { CROWD_FILES_MIN } from "../../../../../logagent/inputs/file/reader/tailer.ts";
import { OpenFile } from "../../../../../logagent/inputs/file/registry/open-file.ts";
import {
  POLL_IDLE_AFTER_MS,
  POLL_IDLE_MS,
  POLL_MS,
} from "../../../../../logagent/inputs/file/registry/poll-schedule.ts";
import { KNOWN_BYTES_MIN } from "../../../../../logagent/inputs/file/rotation/match-copy.ts";
import { GlobMatcher } from "../../../../../logagent/inputs/file/scan/matches.ts";
import { IDLE_MS } from "../../../../../logagent/inputs/file/stream/idle-rule.ts";
import { TailSource } from "../../../../../logagent/inputs/file/tail-source.ts";
import { SourceContext } from "../../../../../logagent/inputs/file/task/context.ts";
import {
  IN_FULL_MS,
  SWEEP_WATCHED_MS,
  WIDE_FILES_MIN,
} from "../../../../../logagent/inputs/file/task/quiet-files.ts";
import type { TaskWatches } from "../../../../../logagent/inputs/file/task/watch-list.ts";
import type { LossRecord } from "../../../../../logagent/state/losses/loss.ts";
import { eventually } from "../../../../support/process.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

/** File watches that lose every event. */
const DEAF = ({ clock }: SourceFixture): TaskWatches => ({
  files: new FileWatches({ clock, watchOnce: () => ({ close: () => undefined }) }),
  onEnd: () => undefined,
  enter: () => undefined,
  recheck: () => undefined,
  admits: () => true,
  covers: () => false,
  drain: () => undefined,
});

/** A wide task that has shipped everything, and is idle. */
async function startWide(
  fixture: SourceFixture,
  watches?: typeof DEAF,
  mountInfo: () => string = () => mounted("/", "ext4"),
): Promise<Running & AsyncDisposable> {
  for (let file = 0; file <= WIDE_FILES_MIN; file += 1)
    writeFileSync(fixture.path(`f${file}x.log`), `${`first of ${file}`.padEnd(KNOWN_BYTES_MIN)}\n`);
  // The test's clock runs ahead, so wait until the kernel's clock has passed the tick of these writes.
  fixture.clock.wallOffsetMs = Date.now();
  await eventually(() => assert.ok(Date.now() > fixture.clock.wallOffsetMs + 2 * KERNEL_TICK_MS));
  const { entry, deps } = fixture.start({ path: fixture.path("*.log") }).context;
  const scans = new ScanQueue(new MountTable({ clock: fixture.clock, read: mountInfo }));
  const context = new SourceContext(entry, { ...deps, scans });
  const running = { context, source: new TailSource(context, watches?.(fixture)) };
  await fixture.run(running, 7_000);
  assert.ok(fixture.sink.arrived.splice(0).length > WIDE_FILES_MIN);
  return { ...running, [Symbol.asyncDispose]: () => fixture.stop(running) };
}

/** A task with twice as many files as may be open. The second half is opened long after the scan, and is unchanged by then. */
async function startWithStillFiles(
  fixture: SourceFixture,
  fileOf: (file: number) => readonly [name: string, text: string],
): Promise<Running> {
  for (let file = 0; file < 2 * WIDE_FILES_MIN; file += 1) {
    const [name, text] = fileOf(file);
    writeFileSync(fixture.path(name), text);
  }
  const writtenAtMs = Date.now();
  await eventually(() => assert.ok(Date.now() > writtenAtMs + 2 * KERNEL_TICK_MS));
  const { entry, deps } = fixture.start({ path: join(dirname(fixture.path(fileOf(0)[0])), "*.log") }).context;
  const scans = new ScanQueue(new MountTable({ clock: fixture.clock, read: () => mounted("/", "ext4") }));
  const context = new SourceContext(entry, { ...deps, scans });
  return { context, source: new TailSource(context) };
}

function mounted(at: string, type: string): string {
  return `1 0 0:1 / ${at} rw - ${type} disk rw\n`;
}

suite("a wide task", () => {
  for (const [name, quietMs, losses] of [
    ["reports the truncation of a quiet file whose writes the watch has hidden", IDLE_MS / 2, ["unknown"]],
    ["applies the idle rule to a file that it only sweeps", IDLE_MS, []],
  ] as const) {
    test(`${name} [slow]`, async () => {
      await using fixture = await SourceFixture.open();
      writeFileSync(fixture.path("lone.log"), "first\n");
      await using running = await startWide(fixture, DEAF);
      fixture.clock.advance(quietMs);
      await fixture.run(running, 7 * SWEEP_WATCHED_MS);
      appendFileSync(fixture.path("lone.log"), "hidden\n");
      writeFileSync(fixture.path("lone.log"), "");
      await fixture.run(running, 2 * SWEEP_WATCHED_MS);
      assert.deepEqual(
        fixture.checkpoints.newestLosses.map(({ to }) => to),
        losses,
      );
    });
  }

  test("no longer trusts a watch that has hidden a write [slow]", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture, DEAF);
    appendFileSync(fixture.path("f1x.log"), "hidden\n");
    await fixture.run(running, SWEEP_WATCHED_MS);
    appendFileSync(fixture.path("f2x.log"), "soon\n");
    await fixture.run(running, POLL_MS);
    assert.deepEqual(fixture.sink.lines(), ["hidden", "soon"]);
  });

  for (const [name, type] of [
    ["", "overlay"],
    ["", "fuse.mergerfs"],
    ["f1x.log", "ext4"],
  ] as const) {
    test(`does not trust a watch once ${name || "the directory"} is a mount of ${type} [slow]`, async () => {
      await using fixture = await SourceFixture.open();
      let mountInfo = mounted("/", "ext4");
      await using running = await startWide(fixture, DEAF, () => mountInfo);
      mountInfo += mounted(realpathSync(fixture.path(name)), type);
      await fixture.run(running, 2 * SCAN_MS);
      appendFileSync(fixture.path("f1x.log"), "soon\n");
      await fixture.run(running, POLL_MS);
      assert.deepEqual(fixture.sink.lines(), ["soon"]);
    });
  }

  test("opens the files that wait for a descriptor without another scan [slow]", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: WIDE_FILES_MIN });
    const lines = Array.from({ length: 2 * WIDE_FILES_MIN + 1 }, (_, file) => `f${file}x`);
    for (const line of lines) writeFileSync(fixture.path(`${line}.log`), `${line}\n`);
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    running.context.timing.nextMs = Number.POSITIVE_INFINITY;
    await fixture.run(running, 5_000);
    assert.deepEqual(fixture.sink.lines().toSorted(), lines.toSorted());
    await fixture.stop(running);
  });

  test("records the directory that its files have moved to, even if a link still leads there [slow]", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: WIDE_FILES_MIN });
    mkdirSync(fixture.path("logs"));
    const running = await startWithStillFiles(fixture, (file) => [`logs/f${file}x.log`, `${file}\n`]);
    await fixture.run(running, 5_000);
    const open = [...running.source.files].map(({ checkpoint }) => checkpoint);
    renameSync(fixture.path("logs"), fixture.path("away"));
    symlinkSync(fixture.path("away"), fixture.path("logs"));
    await fixture.stop(running);
    assert.deepEqual(
      new Set(open.map(({ folder }) => folder)),
      new Set([realpathSync(fixture.path("away"))]),
    );
  });

  test("reports a file that is overwritten after its first bytes while it waits in its series [slow]", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: WIDE_FILES_MIN });
    const banner = `${"#".repeat(FINGERPRINT_BYTES)}\n`;
    const nameOf = (file: number) => `app-2026-12-26.${file}.log`;
    const running = await startWithStillFiles(fixture, (file) => [nameOf(file), `${banner}old ${file}\n`]);
    const { deliver } = fixture.sink;
    const overwritten = new Set<number>();
    fixture.sink.deliver = async (delivery, options) => {
      // The polls reach the next file before this delivery ends.
      await nextTurn();
      const next = Number(/(\d+)\.log$/.exec(delivery.file.path)?.[1]) + 1;
      if (
        next > WIDE_FILES_MIN &&
        next % 40 === 1 &&
        !overwritten.has(next) &&
        !fixture.sink.lines().includes(`old ${next}`)
      ) {
        writeFileSync(fixture.path(nameOf(next)), `${banner}new ${next}\n`, { flag: "r+" });
        overwritten.add(next);
      }
      return deliver.call(fixture.sink, delivery, options);
    };
    await fixture.run(running, 120_000);
    const reported = new Set(fixture.logged.map(({ loss }) => (loss as LossRecord | undefined)?.path));
    const arrived = new Set(fixture.sink.lines());
    const unshipped = [...overwritten].filter((file) => !arrived.has(`old ${file}`));
    assert.ok(unshipped.length > 0);
    assert.deepEqual(
      unshipped.filter((file) => !reported.has(fixture.path(nameOf(file)))),
      [],
    );
    await fixture.stop(running);
  });

  test("does not poll quiet files, but records that they exist, and checks them all periodically [slow]", async ({
    mock,
  }) => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture, DEAF);
    const scans = mock.method(GlobMatcher.prototype, "match").mock;
    const looks = mock.method(OpenFile.prototype, "poll").mock;
    const stats = mock.method(OpenFile.prototype, "hasChanged").mock;
    await fixture.run(running, 2 * SEARCH_MS);
    assert.deepEqual([scans.callCount(), looks.callCount()], [0, 0]);
    assert.ok(stats.callCount() <= 3 * running.source.openFiles);
    for (const { seenAtMs } of fixture.checkpoints.all())
      assert.ok(fixture.clock.wallMs() - seenAtMs <= SEARCH_MS);
    await fixture.run(running, IN_FULL_MS);
    assert.deepEqual([scans.callCount(), looks.callCount()], [1, running.source.openFiles]);
  });

  test("stats each quiet file once between two searches [slow]", async ({ mock }) => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture, DEAF);
    await fixture.run(running, 2 * SEARCH_MS);
    const stats = mock.method(OpenFile.prototype, "hasChanged", () => {
      // A sweep takes time.
      fixture.clock.advance(0.01);
      return false;
    }).mock;
    for (let passed = 0; passed < 6 * SEARCH_MS; passed += SCAN_MS)
      await fixture.step(running, SCAN_MS - (fixture.clock.monotonicMs() % SCAN_MS));
    assert.ok(stats.callCount() <= 7 * running.source.openFiles, `${stats.callCount()} calls`);
  });

  test("without a watch, sees a write as soon as any other task does [slow]", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture);
    appendFileSync(fixture.path("f1x.log"), "soon\n");
    await fixture.run(running, POLL_MS);
    assert.deepEqual(fixture.sink.lines(), ["soon"]);
    await fixture.run(running, POLL_IDLE_AFTER_MS);
    appendFileSync(fixture.path("f2x.log"), "late\n");
    await fixture.run(running, POLL_IDLE_MS);
    assert.deepEqual(fixture.sink.lines(), ["soon", "late"]);
  });

  const rotations = { "no rotation": undefined, "a rename": renameSync, copytruncate: copyFileSync };
  for (const [name, rotate] of Object.entries(rotations)) {
    test(`ships each line in order when all events are lost, with ${name}`, async () => {
      await using fixture = await SourceFixture.open();
      await using running = await startWide(fixture, DEAF);
      const path = fixture.path("f7x.log");
      await fixture.waitForKernelClock();
      appendFileSync(path, "before\n");
      rotate?.(path, `${path}.1`);
      writeFileSync(path, "after\n", { flag: rotate === undefined ? "a" : "w" });
      await fixture.run(running, SWEEP_WATCHED_MS);
      assert.deepEqual(fixture.sink.lines(), ["before", "after"]);
      assert.deepEqual(fixture.checkpoints.newestLosses, []);
    });
  }

  test("finds a new file at the next scan without an event [slow]", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture, DEAF);
    writeFileSync(fixture.path("new.log"), "new\n");
    await fixture.run(running, SCAN_MS);
    assert.deepEqual(fixture.sink.lines(), ["new"]);
  });

  for (const link of [linkSync, symlinkSync]) {
    test(`does not trust a watch for a file that is written in another directory: ${link.name}`, async () => {
      await using fixture = await SourceFixture.open({ allow: ["/**"] });
      const far = join(fixture.folder, "far");
      writeFileSync(far, "first\n");
      link(far, fixture.path("link.log"));
      await using running = await startWide(fixture, DEAF);
      appendFileSync(far, "far\n");
      await fixture.run(running, POLL_MS);
      assert.deepEqual(fixture.sink.lines(), ["far"]);
    });
  }

  test("polls early on a write only while few files grow, and always on a new name", async () => {
    await using fixture = await SourceFixture.open();
    await using running = await startWide(fixture);
    const path = fixture.path("f0x.log");
    for (let file = 0; file < CROWD_FILES_MIN; file += 1)
      appendFileSync(fixture.path(`f${file}x.log`), "more\n");
    await fixture.run(running, POLL_MS);
    assert.equal(running.source.hint({ kind: "content", path }), false);
    assert.equal(running.source.hint({ kind: "name", path }), true);
    await fixture.run(running, 2 * POLL_MS);
    assert.equal(running.source.hint({ kind: "content", path }), true);
  });
});

test("foldersStamp() returns undefined for a directory that is missing, or has just changed", async () => {
  await using fixture = await SourceFixture.open();
  const folder = fixture.path("");
  const settledMs = Number(statOf(folder)?.ctimeMs) + FOLDER_SETTLED_MS;
  assert.notEqual(foldersStamp([folder], settledMs), undefined);
  assert.equal(foldersStamp([folder], settledMs - 1), undefined);
  assert.equal(foldersStamp([folder, fixture.path("missing")], settledMs), undefined);
});
