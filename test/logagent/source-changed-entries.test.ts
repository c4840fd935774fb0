import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  linkSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { followPaths } from "../../logagent/inputs/file/follow-paths.ts";
import { HANDOVER_WAIT_MS } from "../../logagent/inputs/file/lanes/lane.ts";
import { LEFT_MS } from "../../logagent/inputs/file/shared/left-files.ts";
import type { Running } from "../support/source-bed.ts";
import { SourceBed } from "../support/source-bed.ts";

/** Applies a config, as the supervisor does: the order first. */
async function follow(bed: SourceBed, entries: readonly { path: string; topic?: string }[]): Promise<void> {
  await followPaths(
    entries.map(({ path, topic = "t" }) => ({ path, topic })),
    bed.deps,
  );
}

/** Polls all of them in turn, four times a second. */
async function run(bed: SourceBed, running: readonly Running[], ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 250) {
    bed.clock.advance(250);
    for (const { source } of running) {
      await source.poll();
      await source.idle();
    }
  }
}

const lossesOf = (bed: SourceBed) => bed.checkpoints.newestLosses;

suite("A config that changes entries", () => {
  test("from a pattern to a path: what was rotated and not read is shipped, before its successor", async () => {
    await using bed = await SourceBed.open();
    writeFileSync(bed.path("app.log"), "1\n");
    const glob = bed.start({ path: bed.path("*.log") });
    await bed.step(glob);
    await bed.stop(glob);
    appendFileSync(bed.path("app.log"), "2\n");
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    writeFileSync(bed.path("app.log"), "3\n");
    await follow(bed, [{ path: bed.path("app.log") }]);
    const exact = bed.start({ path: bed.path("app.log") });
    await run(bed, [exact], 5_000);
    assert.deepEqual(bed.sink.lines(), ["1", "2", "3"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(exact);
  });

  test("also with the first config that an agent applies", async () => {
    await using bed = await SourceBed.open();
    writeFileSync(bed.path("app.log"), "1\n");
    const glob = bed.start({ path: bed.path("*.log") });
    await bed.step(glob);
    await bed.stop(glob);
    await bed.checkpoints.close();
    appendFileSync(bed.path("app.log"), "2\n");
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    await bed.openCheckpoints();
    await follow(bed, [{ path: bed.path("app.log") }]);
    const exact = bed.start({ path: bed.path("app.log") });
    await run(bed, [exact], 5_000);
    assert.deepEqual(bed.sink.lines(), ["1", "2"]);
    await bed.stop(exact);
  });

  test("while the task of before waits for acknowledgements, its files are neither taken nor said to be gone", async () => {
    await using bed = await SourceBed.open({ autoAck: false });
    writeFileSync(bed.path("app.log"), "1\n");
    const glob = bed.start({ path: bed.path("*.log") });
    await bed.step(glob);
    rmSync(bed.path("app.log"));
    writeFileSync(bed.path("app.log"), "2\n");
    await run(bed, [glob], 1_000);
    await follow(bed, [{ path: bed.path("app.log") }]);
    await glob.source.stop();
    const exact = bed.start({ path: bed.path("app.log") });
    await run(bed, [exact], 15_000);
    assert.deepEqual(lossesOf(bed), []);
    bed.sink.ackAll();
    glob.source.close();
    await run(bed, [exact], 15_000);
    bed.sink.ackAll();
    assert.deepEqual(bed.sink.lines(), ["1", "2"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(exact);
  });

  test("while the task of before waits for acknowledgements of a rotated file, what came after it at its path waits, but not for ever", async () => {
    for (const isGivenBack of [true, false]) {
      await using bed = await SourceBed.open({ autoAck: false });
      writeFileSync(bed.path("app.log"), "1\n");
      const glob = bed.start({ path: bed.path("*.log") });
      await bed.step(glob);
      renameSync(bed.path("app.log"), bed.path("app.log.1"));
      await run(bed, [glob], 1_000);
      await follow(bed, [{ path: bed.path("app.log"), topic: "u" }]);
      await glob.source.stop();
      appendFileSync(bed.path("app.log.1"), "2\n");
      writeFileSync(bed.path("app.log"), "3\n");
      const exact = bed.start({ path: bed.path("app.log"), topic: "u" });
      await run(bed, [exact], HANDOVER_WAIT_MS - 5_000);
      assert.deepEqual(bed.sink.lines("u"), []);
      if (isGivenBack) {
        bed.sink.ackAll();
        glob.source.close();
      }
      await run(bed, [exact], 15_000);
      bed.sink.ackAll();
      await run(bed, [exact], 15_000);
      assert.deepEqual(bed.sink.lines("u"), isGivenBack ? ["2", "3"] : ["3"]);
      if (!isGivenBack) glob.source.close();
      await bed.stop(exact);
    }
  });

  test("an overlap whose order changes: rotated files go over before the one at the path", async () => {
    await using bed = await SourceBed.open({ autoAck: false });
    const [all, one] = [{ path: bed.path("*.log") }, { path: bed.path("app.log") }];
    await follow(bed, [all, one]);
    writeFileSync(bed.path("app.log"), "1\n");
    const first = bed.start(all);
    await run(bed, [first], 1_000);
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    writeFileSync(bed.path("app.log"), "3\n");
    await run(bed, [first], 1_000);
    assert.equal(first.source.openFiles, 2);
    appendFileSync(bed.path("app.log.1"), "2\n");
    await follow(bed, [one, all]);
    const second = bed.start(one);
    first.context.timing.hurry();
    await run(bed, [first, second], 5_000);
    assert.deepEqual(bed.sink.lines(), ["1"]);
    bed.sink.ackAll();
    for (let i = 0; i < 10; i++) {
      await run(bed, [first, second], 2_000);
      bed.sink.ackAll();
    }
    assert.deepEqual(bed.sink.lines(), ["1", "2", "3"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(first);
    await bed.stop(second);
  });

  test("without an entry for its path a file keeps the one it had, which goes on with it when it is back", async () => {
    await using bed = await SourceBed.open();
    const all = { path: bed.path("*.log") };
    writeFileSync(bed.path("app.log"), "1\n");
    const before = bed.start(all);
    await bed.step(before);
    await bed.stop(before);
    await follow(bed, [{ path: bed.path("other.txt") }]);
    appendFileSync(bed.path("app.log"), "2\n");
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    await follow(bed, [all]);
    const after = bed.start(all);
    await run(bed, [after], 5_000);
    assert.deepEqual(bed.sink.lines(), ["1", "2"]);
    await bed.stop(after);
  });

  test("a file that came to an entry under another name stays with it", async () => {
    await using bed = await SourceBed.open();
    const [from, to] = [{ path: bed.path("in-*.log") }, { path: bed.path("out-*.log") }];
    await follow(bed, [to]);
    bed.claims.setOrder([from.path, to.path]);
    assert.equal(bed.claims.heirOf({ path: bed.path("in-1.log"), entry: to.path }), undefined);
    assert.equal(bed.claims.heirOf({ path: bed.path("in-1.log"), entry: "/removed" }), from.path);
    assert.equal(bed.claims.heirOf({ path: bed.path("in-1.log"), entry: from.path }), undefined);
    assert.equal(bed.claims.heirOf({ path: "/nobody's", entry: "/removed" }), undefined);
  });

  test("a topic that changes: a deleted file that is held is shipped to its end, to the new one", async () => {
    await using bed = await SourceBed.open();
    const path = bed.path("*.log");
    const before = await holdDeleted(bed, { path });
    assert.deepEqual(bed.sink.lines("t"), ["1"]);
    await follow(bed, [{ path, topic: "t2" }]);
    await bed.stop(before);
    const after = bed.start({ path, topic: "t2" });
    await run(bed, [after], 5_000);
    assert.deepEqual(bed.sink.lines("t2"), ["2", "3"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(after);
    assert.equal(openFds(bed), 0);
  });

  // Seed 6570 of the model: being shorter than what was shipped it was taken for one that is.
  test("a topic that changes: a deleted file goes over that was rewritten shorter before", async () => {
    await using bed = await SourceBed.open();
    writeFileSync(bed.path("app.log"), "1\n2\n3\n");
    const before = bed.start({ path: bed.path("app.log") });
    await bed.step(before);
    writeFileSync(bed.path("app.log"), "4\n");
    rmSync(bed.path("app.log"));
    await follow(bed, [{ path: bed.path("app.log"), topic: "u" }]);
    await bed.stop(before);
    const after = bed.start({ path: bed.path("app.log"), topic: "u" });
    await run(bed, [after], 5_000);
    assert.deepEqual(bed.sink.lines(), ["1", "2", "3", "4"]);
    await bed.stop(after);
  });

  // Seed 907583 of the model: the task that ended saw what there was, and did not say so.
  test("a topic that changes: what a file with another name had when its task ended is lost when it is rewritten then", async () => {
    await using bed = await SourceBed.open();
    writeFileSync(bed.path("app.log"), "");
    const path = bed.path("*.log");
    const before = bed.start({ path });
    await bed.step(before);
    appendFileSync(bed.path("app.log"), "first");
    linkSync(bed.path("app.log"), bed.path("link.log"));
    rmSync(bed.path("app.log"));
    await follow(bed, [{ path, topic: "u" }]);
    await bed.stop(before);
    writeFileSync(bed.path("link.log"), "next\n");
    const after = bed.start({ path, topic: "u" });
    await run(bed, [after], 5_000);
    assert.deepEqual(bed.sink.lines("u"), ["next"]);
    const lost = lossesOf(bed).map(({ from, to }) => ({ from, to }));
    assert.deepEqual(lost.toReversed(), [
      { from: 0, to: 5 },
      { from: 5, to: "unknown" },
    ]);
    await bed.stop(after);
  });

  test("from a pattern to a path: a deleted file that is held goes over, before its successor", async () => {
    await using bed = await SourceBed.open();
    const before = await holdDeleted(bed, { path: bed.path("*.log") });
    writeFileSync(bed.path("app.log"), "4\n");
    bed.clock.advance(1_000);
    await before.source.poll();
    await follow(bed, [{ path: bed.path("app.log"), topic: "t2" }]);
    const after = bed.start({ path: bed.path("app.log"), topic: "t2" });
    await run(bed, [after], 12_000);
    await bed.stop(before);
    await run(bed, [after], 12_000);
    assert.deepEqual(bed.sink.lines("t2"), ["2", "3", "4"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(after);
  });

  test("an overlap whose order changes: a deleted file that is held goes over", async () => {
    await using bed = await SourceBed.open();
    const [all, one] = [{ path: bed.path("*.log") }, { path: bed.path("app.log"), topic: "t2" }];
    const first = await holdDeleted(bed, all);
    await follow(bed, [one, all]);
    const second = bed.start(one);
    bed.clock.advance(1_000);
    // Idle it is only when it has noticed.
    await first.source.poll();
    await run(bed, [first, second], 12_000);
    assert.deepEqual(bed.sink.lines("t2"), ["2", "3"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(first);
    await bed.stop(second);
  });

  test("an entry that is removed: what was not shipped of a deleted file that it held is said, once nobody has come for it", async () => {
    await using bed = await SourceBed.open();
    const before = await holdDeleted(bed, { path: bed.path("*.log") });
    await follow(bed, []);
    await bed.stop(before);
    assert.equal(openFds(bed), 1);
    bed.clock.advance(LEFT_MS - 1);
    await turns();
    assert.deepEqual(lossesOf(bed), []);
    bed.clock.advance(1);
    await turns();
    const said = lossesOf(bed).map(({ from, to, reason }) => ({ from, to, reason }));
    const reason = "deleted, and left by its entry";
    assert.deepEqual(said.toReversed(), [
      { from: 2, to: 6, reason },
      { from: 6, to: "unknown", reason },
    ]);
    assert.deepEqual(bed.checkpoints.lossesWithoutTask, { bytesLost: 4, lossesUnknown: 1 });
    assert.equal(openFds(bed), 0);
    assert.equal(bed.openFiles.held, 0);
    for (const { account, seen, offset } of bed.checkpoints.records()) {
      assert.equal(account.seen, account.acked + account.lost + (seen - offset));
    }
  });

  test("an entry that is back in time goes on with a deleted file that it held", async () => {
    await using bed = await SourceBed.open();
    const all = { path: bed.path("*.log"), topic: "t2" };
    const before = await holdDeleted(bed, { path: all.path });
    await follow(bed, []);
    await bed.stop(before);
    bed.clock.advance(LEFT_MS - 1_000);
    await follow(bed, [all]);
    const after = bed.start(all);
    await run(bed, [after], LEFT_MS);
    assert.deepEqual(bed.sink.lines("t2"), ["2", "3"]);
    assert.deepEqual(lossesOf(bed), []);
    await bed.stop(after);
  });

  // Seed 16093 of the model: found first where it had been moved to, it waited for an entry that ships that path.
  test("LeftFiles.takeFor() gives a file whose paths are nobody's to the entry it had", async () => {
    await using bed = await SourceBed.open();
    const path = bed.path("app.log");
    const before = await holdDeleted(bed, { path });
    const [file] = before.source.files;
    assert.ok(file !== undefined);
    const { dev, ino, birthtimeNs } = file.record;
    const moved = bed.path("app.log.4");
    const record = { ...file.record, path: moved };
    await bed.stop(before);
    const { leftFiles } = bed.deps;
    assert.ok(leftFiles !== undefined);
    for (const { fd } of leftFiles.takeFor(path)) {
      leftFiles.leave({ fd, identity: { dev, ino, birthtimeNs }, record, lanePath: moved });
    }
    assert.deepEqual(leftFiles.takeFor(bed.path("other.log")), []);
    const taken = leftFiles.takeFor(path);
    assert.equal(taken.length, 1);
    for (const { fd } of taken) closeSync(fd);
  });

  test("LeftFiles.close() reports the loss of a deleted file that the new config excludes", async () => {
    await using bed = await SourceBed.open();
    const path = bed.path("*.log");
    const before = await holdDeleted(bed, { path });
    await followPaths([{ path, topic: "t", excludePaths: [bed.path("app.log")] }], bed.deps);
    await bed.stop(before);
    bed.leftFiles.close();
    assert.equal(lossesOf(bed).length, 2);
    assert.equal(openFds(bed), 0);
  });

  test("at the end of the agent a deleted file is left to the next life, and said where no entry is left for it", async () => {
    for (const isRemoved of [false, true]) {
      await using bed = await SourceBed.open();
      const all = { path: bed.path("*.log") };
      const before = await holdDeleted(bed, all);
      await follow(bed, isRemoved ? [] : [all]);
      await bed.stop(before);
      bed.leftFiles.close();
      assert.equal(lossesOf(bed).length, isRemoved ? 2 : 0);
      assert.equal(openFds(bed), 0);
      const late = bed.start(all);
      await run(bed, [late], 1_000);
      await bed.stop(late);
      assert.equal(openFds(bed), 0);
      assert.equal(lossesOf(bed).length, 2);
    }
  });
});

/** Holds app.log, of which the first of three lines is acknowledged, with its name gone. The topic "t" takes no more. */
async function holdDeleted(bed: SourceBed, entry: { readonly path: string }): Promise<Running> {
  await follow(bed, [entry]);
  const running = bed.start(entry);
  writeFileSync(bed.path("app.log"), "1\n");
  await bed.step(running);
  bed.sink.closeTopic("t");
  appendFileSync(bed.path("app.log"), "2\n3\n");
  for (let i = 0; i < 8; i++) {
    if (i === 4) rmSync(bed.path("app.log"));
    bed.clock.advance(250);
    await running.source.poll();
  }
  return running;
}

/** Of the files under the bed's folder. */
function openFds(bed: SourceBed): number {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith(bed.path(""));
    } catch {
      return false;
    }
  }).length;
}

async function turns(): Promise<void> {
  for (let i = 0; i < 5; i++) await nextTurn();
}
