import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readlinkSync,
  renameSync,
  statSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { SEARCH_MS } from "../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { TURN_MS } from "../../../logagent/inputs/file/registry/descriptor-limit.ts";
import { tailStatus } from "../../../logagent/inputs/file/status.ts";
import { watchFs } from "../../simulation/file-input/watched-fs.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { type Running, SourceFixture } from "../../support/source-fixture.ts";
import { kernelTick, openCase } from "../../unit/logagent/inputs/file/reported-bugs/tail-case.ts";

/** The fixture's log files that this process has open, according to /proc. */
function openLogs(fixture: SourceFixture): readonly string[] {
  return readdirSync("/proc/self/fd").flatMap((fd) => {
    try {
      const path = readlinkSync(`/proc/self/fd/${fd}`);
      return path.startsWith(fixture.path("")) ? [path] : [];
    } catch {
      // The descriptor that readdir itself used.
      return [];
    }
  });
}

const isOpen = (fixture: SourceFixture, name: string) => openLogs(fixture).includes(fixture.path(name));

const losses = (fixture: SourceFixture) =>
  fixture.logged.flatMap(({ loss }) =>
    loss === undefined ? [] : [loss as { path: string; from: number; to: number }],
  );

/** Simulates inode reuse: stat reports one file with another's inode number. */
class ReusedInode implements Disposable {
  constructor(real: bigint, shown: bigint) {
    watchFs({
      looked: (stats) => {
        if (stats.ino === real) stats.ino = shown;
      },
    });
  }

  [Symbol.dispose](): void {
    watchFs(undefined);
  }
}

/** Leaves a.log shipped and closed, and b.log open until its line is acknowledged. */
async function withClosedFile(fixture: SourceFixture, running: Running): Promise<void> {
  writeFileSync(fixture.path("a.log"), "a1\n");
  await fixture.run(running, 1_000);
  fixture.sink.ackAll();
  writeFileSync(fixture.path("b.log"), "b1\n");
  for (let ms = 0; !isOpen(fixture, "b.log"); ms += 250) {
    assert.ok(ms < 10_000, "b.log is opened");
    await fixture.step(running, 250);
  }
  assert.deepEqual(openLogs(fixture), [fixture.path("b.log")]);
  assert.deepEqual(fixture.sink.lines(), ["a1", "b1"]);
}

suite("TailSource with fewer descriptors than files", () => {
  test("ships every line of 20 files with mixed rates, in order, with at most 3 open", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 3 });
    const random = seededRandom(7);
    const running = fixture.start({ path: fixture.path("*.log") });
    const written = new Map<string, string[]>();
    for (let round = 0; round < 400; round += 1) {
      for (let file = 0; file < 20; file += 1) {
        // The first file grows in every round, the last about every 40 rounds.
        if (random.next() > 1 / (1 + 2 * file)) continue;
        const path = fixture.path(`f${file}.log`);
        const lines = written.get(path) ?? [];
        lines.push(`${file} ${round}`);
        written.set(path, lines);
        appendFileSync(path, `${file} ${round}\n`);
      }
      await fixture.step(running, 250);
      assert.ok(openLogs(fixture).length <= 3, `${openLogs(fixture)}`);
      assert.equal(running.source.openFiles, openLogs(fixture).length);
    }
    assert.equal(written.size, 20);
    const shipped = (path: string) => fixture.sink.arrived.filter((line) => line.path === path);
    for (let ms = 0; fixture.sink.arrived.length < [...written.values()].flat().length; ms += 250) {
      assert.ok(ms < 60_000, "everything is shipped");
      await fixture.step(running, 250);
    }
    for (const [path, lines] of written) {
      assert.deepEqual(
        shipped(path).map(({ value }) => value.toString()),
        lines,
        path,
      );
      assert.equal(new Set(shipped(path).map(({ fileId }) => fileId)).size, 1, path);
    }
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("lets the files of two tasks take turns, even if none is ever fully shipped", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const tasks = ["x", "y"].map((name) => fixture.start({ path: fixture.path(`${name}*.log`) }));
    const names = ["x1.log", "x2.log", "x3.log", "y1.log"];
    for (const name of names) writeFileSync(fixture.path(name), `${name} 0\n`);
    const turns: string[] = [];
    for (let ms = 0; ms < 6 * names.length * TURN_MS; ms += 250) {
      for (const running of tasks) await fixture.step(running, 125);
      const [path] = openLogs(fixture);
      assert.ok(openLogs(fixture).length <= 1, `${openLogs(fixture)}`);
      const name = names.find((one) => path === fixture.path(one));
      if (name === undefined || turns.at(-1) === name) continue;
      turns.push(name);
      // Acknowledge the other files' lines. This file's next line stays unacknowledged during its turn.
      fixture.sink.ackAll();
      appendFileSync(fixture.path(name), `${name} ${turns.length}\n`);
    }
    assert.ok(turns.length >= 2 * names.length, `${turns}`);
    for (let i = 0; i + names.length <= turns.length; i += 1) {
      assert.equal(new Set(turns.slice(i, i + names.length)).size, names.length, `${turns}`);
    }
    for (const running of tasks) await fixture.stop(running);
  });

  test("does not reopen an evicted file until its lines in flight are acknowledged", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    writeFileSync(fixture.path("a.log"), "a1\n");
    await fixture.step(running);
    writeFileSync(fixture.path("b.log"), "b1\n");
    await fixture.run(running, 4 * TURN_MS);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1"]);
    appendFileSync(fixture.path("a.log"), "a2\n");
    await fixture.run(running, 4 * TURN_MS);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1"]);
    fixture.sink.ackAll();
    await fixture.run(running, 4 * TURN_MS);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1", "a2"]);
    await fixture.stop(running);
  });

  test("reads a closed file that was rotated before its successor", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    await withClosedFile(fixture, running);
    appendFileSync(fixture.path("a.log"), "a2\n");
    renameSync(fixture.path("a.log"), fixture.path("a.log.1"));
    writeFileSync(fixture.path("a.log"), "a3\n");
    fixture.sink.autoAck = true;
    fixture.sink.ackAll();
    await fixture.run(running, 20_000);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1", "a2", "a3"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("records the unread range of a closed file that is deleted", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    await withClosedFile(fixture, running);
    appendFileSync(fixture.path("a.log"), "a2 unread\n");
    await fixture.step(running, 1_000);
    assert.deepEqual(openLogs(fixture), [fixture.path("b.log")]);
    unlinkSync(fixture.path("a.log"));
    await fixture.run(running, 3_000);
    const [range] = losses(fixture).filter(
      ({ path, to }) => path === fixture.path("a.log") && typeof to === "number",
    );
    assert.deepEqual([range?.from, range?.to], [3, 13]);
    await fixture.stop(running);
  });

  test("keeps a deleted file open until it is read and acknowledged, even if others are waiting", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    writeFileSync(fixture.path("a.log"), "a1\n");
    await fixture.step(running);
    unlinkSync(fixture.path("a.log"));
    writeFileSync(fixture.path("b.log"), "b1\n");
    await fixture.run(running, 10 * TURN_MS);
    assert.deepEqual(openLogs(fixture), [`${fixture.path("a.log")} (deleted)`]);
    fixture.sink.ackAll();
    await fixture.run(running, 2 * TURN_MS);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("detects a closed file that was truncated and rewritten to the same size", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1 });
    const running = fixture.start({ path: fixture.path("*.log") });
    await withClosedFile(fixture, running);
    truncateSync(fixture.path("a.log"));
    appendFileSync(fixture.path("a.log"), "A1\n");
    await fixture.run(running, 5_000);
    assert.deepEqual(fixture.sink.lines(), ["a1", "b1", "A1"]);
    await fixture.stop(running);
  });

  test("applies from: end to files that could not be opened at the start", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1 });
    const names = ["a.log", "b.log", "c.log"];
    for (const name of names) writeFileSync(fixture.path(name), "old\n");
    const running = fixture.start({ path: fixture.path("*.log"), from: "end" });
    await fixture.step(running);
    for (const name of names) appendFileSync(fixture.path(name), `${name}\n`);
    await fixture.run(running, 10_000);
    assert.deepEqual(fixture.sink.lines().sort(), names);
    await fixture.stop(running);
  });

  test("ships a partial last line after its timeout, even from an evicted file", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1 });
    const running = fixture.start({ path: fixture.path("*.log"), partialLineTimeoutMs: 20_000 });
    writeFileSync(fixture.path("a.log"), "unfinished");
    await fixture.run(running, 2 * TURN_MS);
    for (let line = 0; fixture.clock.monotonicMs() < 15_000; line += 1) {
      appendFileSync(fixture.path("b.log"), `b${line}\n`);
      await fixture.run(running, 1_000);
    }
    assert.equal(isOpen(fixture, "a.log"), false);
    assert.ok(!fixture.sink.lines().includes("unfinished"));
    await fixture.run(running, 10_000);
    assert.ok(fixture.sink.lines().includes("unfinished"), `${fixture.sink.lines()}`);
    await fixture.stop(running);
  });

  test("counts the bytes in flight of closed files as behind, exactly once", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 2, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    for (let i = 0; i < 6; i += 1) writeFileSync(fixture.path(`${i}.log`), `${i}\n`);
    const behind = () => tailStatus("running", running.context, running.source).bytesBehind;
    await fixture.run(running, 10 * TURN_MS);
    assert.deepEqual([fixture.sink.inFlightBytes, behind()], [12, 12]);
    for (let i = 0; i < 6; i += 1) appendFileSync(fixture.path(`${i}.log`), "more\n");
    await fixture.run(running, 10 * TURN_MS);
    assert.equal(behind(), 6 * 7);
    fixture.sink.autoAck = true;
    fixture.sink.ackAll();
    await fixture.run(running, 20 * TURN_MS);
    assert.equal(behind(), 0);
    await fixture.stop(running);
  });

  test("reports how many files are waiting, and why", async () => {
    await using fixture = await SourceFixture.open({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    await withClosedFile(fixture, running);
    appendFileSync(fixture.path("a.log"), "a2\n");
    await fixture.step(running, 1_000);
    const status = tailStatus("running", running.context, running.source);
    assert.deepEqual([status.files, status.openFiles, status.closedFiles, status.waitingFiles], [2, 1, 1, 1]);
    assert.equal(status.bytesBehind, 6);
    assert.deepEqual(messagesOf(status.problems), [
      "Cannot hold every file open: 1 waiting, and the limit is 1 (openFilesMax)",
    ]);
    fixture.sink.autoAck = true;
    fixture.sink.ackAll();
    await fixture.run(running, 3 * TURN_MS);
    assert.deepEqual(tailStatus("running", running.context, running.source).problems, []);
    await fixture.stop(running);
  });

  test("continues with fewer open files after EMFILE", () => {
    const script = join(import.meta.dirname, "ship-with-few-descriptors.ts");
    assert.ok(existsSync(script));
    const { stdout, stderr, status } = spawnSync(
      "sh",
      ["-c", 'ulimit -n 64; exec "$0" "$1"', process.execPath, script],
      {
        encoding: "utf8",
      },
    );
    assert.equal(status, 0, stderr);
    const { shipped, open, problems } = JSON.parse(stdout) as {
      shipped: string[];
      open: number;
      problems: string[];
    };
    assert.deepEqual(shipped.sort(), Array.from({ length: 100 }, (_, i) => `line ${i}`).sort());
    assert.ok(open > 0 && open < 64, `${open}`);
    assert.ok(
      problems.some((problem) => /^Cannot open .*: too many open files$/.test(problem)),
      `${problems}`,
    );
  });

  // Found by the simulation: the file was mistaken for the evicted one because of its inode, and was never read.
  test("finds a file never seen at its path, even if it reuses the inode of an evicted file with unacknowledged lines", async () => {
    await using fixture = await openCase({ openFilesMax: 1, autoAck: false });
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    await kernelTick();
    writeFileSync(fixture.path("a.log"), "a1\n");
    await fixture.run(running, 1_000);
    const { ino } = statSync(fixture.path("a.log"), { bigint: true });
    writeFileSync(fixture.path("b.log"), "b1\n");
    for (let ms = 0; !isOpen(fixture, "b.log"); ms += 250) {
      assert.ok(ms < 10_000, "b.log is opened");
      await fixture.step(running, 250);
    }
    await kernelTick();
    writeFileSync(fixture.path("next"), "a2\n");
    await kernelTick();
    writeFileSync(fixture.path("last"), "a3\n");
    unlinkSync(fixture.path("a.log"));
    using _ = new ReusedInode(statSync(fixture.path("next"), { bigint: true }).ino, ino);
    renameSync(fixture.path("next"), fixture.path("a.log.1"));
    renameSync(fixture.path("last"), fixture.path("a.log"));
    await fixture.run(running, 2 * SEARCH_MS);
    for (let round = 0; round < 40; round += 1) {
      fixture.sink.ackAll();
      await fixture.run(running, 1_000);
    }
    assert.deepEqual(fixture.sink.lines().toSorted(), ["a1", "a2", "a3", "b1"]);
    await fixture.stop(running);
  });
});

suite("a small entry beside a large one, with 64 descriptors", () => {
  async function start(files: number) {
    const fixture = await SourceFixture.open({ openFilesMax: 64 });
    for (let at = 0; at < files; at += 1) writeFileSync(fixture.path(`${at}.log`), `${at}\n`);
    const sources = ["*.log", "*.job"].map((glob) => fixture.start({ path: fixture.path(glob) }));
    async function run(steps: number): Promise<void> {
      for (let step = 0; step < steps; step += 1) {
        for (const running of sources) await fixture.step(running, 125);
        assert.ok(openLogs(fixture).length <= 64);
      }
    }
    async function dispose(): Promise<void> {
      for (const running of sources) await fixture.stop(running);
      await fixture[Symbol.asyncDispose]();
    }
    return { fixture, run, [Symbol.asyncDispose]: dispose };
  }

  test("opens a new log at its next scan, and keeps it open while the large one takes turns", async () => {
    await using agent = await start(1_000);
    const { fixture, run } = agent;
    await run(1);
    writeFileSync(fixture.path("a.job"), "first\n");
    await run(5);
    assert.ok(isOpen(fixture, "a.job"));
    await run(12);
    appendFileSync(fixture.path("a.job"), "last\n");
    unlinkSync(fixture.path("a.job"));
    await run(120);
    const lines = fixture.sink.lines();
    assert.deepEqual([lines.length, lines.includes("last"), losses(fixture)], [1_002, true, []]);
    const warning = fixture.logged.find(({ msg }) => msg.startsWith("open file limit reached"));
    assert.equal(warning?.entry, fixture.path("*.log"));
  });

  test("opens a new log at its next scan although the large one was small at first", async () => {
    await using agent = await start(4);
    const { fixture, run } = agent;
    await run(8);
    for (let at = 4; at < 1_000; at += 1) writeFileSync(fixture.path(`${at}.log`), `${at}\n`);
    await run(6);
    writeFileSync(fixture.path("a.job"), "job\n");
    await run(5);
    assert.ok(isOpen(fixture, "a.job"));
  });

  for (const files of [10, 200])
    test(`ships a stream of short-lived logs although deleted ones stay open, beside ${files} files`, async () => {
      await using agent = await start(files);
      const { fixture, run } = agent;
      const names = Array.from({ length: 80 }, (_, at) => `${at}.job`);
      await run(1);
      for (const name of names) {
        writeFileSync(fixture.path(name), `${name}\n`);
        await run(4);
        assert.ok(isOpen(fixture, name), name);
        unlinkSync(fixture.path(name));
      }
      assert.deepEqual(
        fixture.sink.lines().filter((line) => line.endsWith(".job")),
        names,
      );
    });

  test("keeps a deleted log open near the limit while its program writes to it", async () => {
    await using agent = await start(60);
    const { fixture, run } = agent;
    const fd = openSync(fixture.path("a.job"), "w");
    await run(8);
    unlinkSync(fixture.path("a.job"));
    const lines = ["w0", "w1", "w2", "w3", "w4", "w5"];
    for (const line of lines) {
      writeFileSync(fd, `${line}\n`);
      if (line === "w3") writeFileSync(fixture.path("new.job"), "");
      await run(28);
    }
    closeSync(fd);
    assert.deepEqual(fixture.sink.lines().slice(60), lines);
  });

  test("leaves all descriptors to the large one if its files fit", async () => {
    await using agent = await start(64);
    await agent.run(8);
    assert.deepEqual([openLogs(agent.fixture).length, agent.fixture.registry.descriptors.waiting], [64, 0]);
  });
});
