import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import type { Checkpoint } from "../../../../../logagent/state/checkpoints/checkpoint.ts";
import { eventually } from "../../../../support/process.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const LINE = `${"x".repeat(999)}\n`;

/** The source is never idle while its topic is closed. */
async function runFor(fixture: SourceFixture, running: Running, ms: number) {
  for (let passed = 0; passed < ms; passed += 250) {
    fixture.clock.advance(250);
    await running.source.poll();
    await sleep(2);
  }
}

/** Ten logs have been truncated, and each has 900 kB that are not acknowledged. `status.log` has an unfinished line. */
async function inOutage(fixture: SourceFixture) {
  fixture.clock.wallOffsetMs = Date.now();
  const logs = Array.from({ length: 10 }, (_, at) => fixture.path(`job-${"abcdefghij"[at]}.log`));
  for (const log of logs) writeFileSync(log, "old\n");
  writeFileSync(fixture.path("status.log"), "status 1");
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(running, 5_000);
  for (const log of logs) truncateSync(log);
  await fixture.run(running, 5_000);
  fixture.sink.autoAck = false;
  for (const log of logs) appendFileSync(log, LINE.repeat(900));
  await fixture.run(running, 5_000);
  const kept = () =>
    [...fixture.checkpoints.all()]
      .filter((one) => logs.includes(one.path) && fixture.registry.buffer.ends.of(one) !== undefined)
      .map(({ path }) => path);
  return { running, logs, kept };
}

test("backlogs that exceed their memory don't take turns, and leave an unfinished line alone", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 100_000_000 });
  const { running, logs, kept } = await inOutage(fixture);
  const first = kept();
  assert.equal(first.length, 9);
  for (const log of logs) appendFileSync(log, LINE);
  await fixture.run(running, 5_000);
  assert.deepEqual(kept(), first);

  writeFileSync(fixture.path("status.log"), "status 22");
  await fixture.run(running, 10_000);
  assert.ok(fixture.sink.lines().includes("status 1"));
  fixture.sink.ackAll();
  await fixture.stop(running);
});

test("no backlog is kept without a disk buffer", async () => {
  await using fixture = await SourceFixture.open();
  const { running, kept } = await inOutage(fixture);
  assert.deepEqual(kept(), []);
  fixture.sink.ackAll();
  await fixture.stop(running);
});

test("a waiting run is saved if the next one begins with the same KiB", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 1_000_000 });
  fixture.clock.wallOffsetMs = Date.now();
  const path = fixture.path("job.log");
  writeFileSync(path, "run 0\n");
  const running = fixture.start({ path });
  await fixture.run(running, 5_000);
  fixture.sink.closeTopic("t");
  for (const run of [1, 2, 3, 4]) {
    writeFileSync(path, LINE.repeat(2));
    await runFor(fixture, running, 2_000);
    appendFileSync(path, `run ${run}\n`);
    await runFor(fixture, running, 6_000);
  }
  fixture.sink.openTopic("t");
  await eventually(async () => {
    await fixture.run(running, 5_000);
    const runs = fixture.sink.lines().filter((line) => line.startsWith("run"));
    assert.deepEqual(runs, ["run 0", "run 1", "run 2", "run 3", "run 4"]);
  });
  await fixture.stop(running);
});

for (const { bufferBytesMax, lifeMs } of [
  { bufferBytesMax: 1_000_000, lifeMs: 8_000 },
  { bufferBytesMax: 0, lifeMs: 8_000 },
  { bufferBytesMax: 0, lifeMs: 0 },
])
  test(`a longer run with the same first KiB is no growth while another file retries the topic: ${bufferBytesMax} bytes of buffer, after ${lifeMs} ms`, async () => {
    await using fixture = await SourceFixture.open({ bufferBytesMax, chunkPoolBytes: 2 * SMALL_CHUNK_BYTES });
    fixture.clock.wallOffsetMs = Date.now();
    const path = fixture.path("job.log");
    const others = ["a.log", "b.log", "c.log"].map((name) => fixture.path(name));
    for (const log of [path, ...others]) writeFileSync(log, `${log}\n`);
    const running = fixture.start({
      path: fixture.path("*.log"),
      redact: [{ pattern: "password=\\S+", replacement: "***" }],
    });
    await fixture.run(running, 5_000);
    fixture.sink.closeTopic("t");
    for (const log of others) appendFileSync(log, LINE);
    await runFor(fixture, running, 6_000);
    writeFileSync(path, `${LINE.repeat(2)}run 1 ok\n`);
    while (![...fixture.checkpoints.ofPath(path)].some(({ seen }) => seen === 2_009))
      await runFor(fixture, running, 250);
    await runFor(fixture, running, lifeMs);
    writeFileSync(path, `${LINE.repeat(2)}password=hunter2\nrun 2 ok\n`);
    await runFor(fixture, running, 8_000);
    fixture.sink.openTopic("t");
    await eventually(async () => {
      await fixture.run(running, 5_000);
      assert.ok(fixture.sink.lines().includes("run 2 ok"));
    });
    const saved = bufferBytesMax > 0 ? ["run 1 ok"] : [];
    const lines = fixture.sink.lines().filter((line) => !/^[x/]/.test(line));
    assert.deepEqual(lines, [...saved, "***", "run 2 ok"]);
    const lost = fixture.checkpoints.newestLosses.filter(({ to }) => to === 2_009);
    assert.equal(lost.length, 1 - saved.length);
    await fixture.stop(running);
  });

test("logs that were never overwritten don't displace a job's waiting run", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 100_000_000 });
  fixture.clock.wallOffsetMs = Date.now();
  const path = fixture.path("job.log");
  writeFileSync(path, "run 0\n");
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(running, 5_000);
  fixture.sink.closeTopic("t");
  // The first one waits in the shipment.
  for (const text of ["run 1 ok\n", "run 2 also ok\n"]) {
    writeFileSync(path, text);
    await runFor(fixture, running, 6_000);
  }
  for (const name of "abcdefghij") writeFileSync(fixture.path(`${name}.log`), name + LINE.repeat(900));
  await runFor(fixture, running, 16_000);
  writeFileSync(path, "run 3\n");
  await runFor(fixture, running, 6_000);
  fixture.sink.openTopic("t");
  await eventually(async () => {
    await fixture.run(running, 5_000);
    assert.ok(fixture.sink.lines().includes("run 3"));
  });
  const runs = fixture.sink.lines().filter((line) => line.startsWith("run"));
  assert.deepEqual(runs, ["run 0", "run 1 ok", "run 2 also ok", "run 3"]);
  await fixture.stop(running);
});

test("a job's lost runs leave no end in memory, and don't displace another log's first run", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 100_000_000 });
  fixture.clock.wallOffsetMs = Date.now();
  const [fast, slow] = [fixture.path("fast.log"), fixture.path("slow.log")];
  writeFileSync(fast, "");
  const running = fixture.start({ path: fixture.path("*.log") });
  const runs: Checkpoint[] = [];
  for (let run = 0; run < 10; run += 1) {
    writeFileSync(fast, String(run).padEnd(450_000, "x"));
    await fixture.run(running, 2_000);
    runs.push(...[...fixture.checkpoints.ofPath(fast)].map((one) => ({ ...one })));
  }
  const kept = () => runs.filter((one) => fixture.registry.buffer.ends.of(one) !== undefined);
  assert.notDeepEqual(kept(), []);
  writeFileSync(fast, "done\n");
  await fixture.run(running, 20_000);
  assert.equal(kept().length, 0);
  for (const text of ["first".padEnd(500_000, "y"), "next\n"]) {
    writeFileSync(slow, text);
    await fixture.run(running, 20_000);
  }
  assert.ok(fixture.sink.lines().some((line) => line.startsWith("first")));
  await fixture.stop(running);
});

/** Stops a task right after it has seen the overwrite of a run that waits in the sink. Returns whether the sink drops that run. */
async function stopBeforeSaving(fixture: SourceFixture) {
  fixture.clock.wallOffsetMs = Date.now();
  const abandoned: unknown[] = [];
  const abandon = ({ files }: { files: { id: string }[] }) => abandoned.push(...files.map(({ id }) => id));
  Object.assign(fixture.sink, { abandon });
  const path = fixture.path("job.log");
  writeFileSync(path, "run 0\n");
  const first = fixture.start({ path });
  await fixture.run(first, 6_000);
  fixture.sink.autoAck = false;
  writeFileSync(path, "password=hunter2\n");
  await fixture.run(first, 6_000);
  const [run] = fixture.checkpoints.ofPath(path);
  writeFileSync(path, "next\n");
  while (run?.truncatedBy === undefined) await fixture.step(first, 250);
  assert.equal(fixture.registry.buffer.copies.all.size, 0);
  await fixture.stop(first);
  return abandoned.includes(run.id);
}

test("the sink keeps an overwritten run that the disk buffer has no room for", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 1 });
  assert.equal(await stopBeforeSaving(fixture), false);
});

test("the sink doesn't keep an overwritten run that the next task will save", async () => {
  await using fixture = await SourceFixture.open({ bufferBytesMax: 1_000_000 });
  assert.equal(await stopBeforeSaving(fixture), true);

  const path = fixture.path("job.log");
  fixture.sink.autoAck = true;
  const second = fixture.start({ path, redact: [{ pattern: "password=\\S+", replacement: "***" }] });
  await fixture.run(second, 10_000);
  assert.deepEqual(fixture.sink.lines().slice(-2), ["***", "next"]);
  await fixture.stop(second);
});

for (const [bufferBytesMax, abandoned] of [
  [1_000_000, 2],
  [0, 1],
] as const)
  test(`the next task's rules apply to an overwritten run only if the disk buffer has it: ${bufferBytesMax} bytes`, async () => {
    await using fixture = await SourceFixture.open({ bufferBytesMax });
    fixture.clock.wallOffsetMs = Date.now();
    const files: unknown[] = [];
    Object.assign(fixture.sink, { abandon: (task: { files: unknown[] }) => files.push(...task.files) });
    const path = fixture.path("job.log");
    writeFileSync(path, "run 0\n");
    const running = fixture.start({ path });
    await fixture.run(running, 6_000);
    fixture.sink.autoAck = false;
    writeFileSync(path, "password=hunter2\n");
    await fixture.run(running, 6_000);
    writeFileSync(path, "next\n");
    await fixture.run(running, 6_000);
    await fixture.stop(running);
    assert.equal(files.length, abandoned);
  });

for (const [late, isKept] of [
  ["", false],
  ["after the copy\n", true],
] as const)
  test(`the sink ${isKept ? "keeps" : "drops"} a truncated log's lines if its archive has ${isKept ? "some" : "all"}`, async () => {
    await using fixture = await SourceFixture.open();
    // The kernel's times must be later than that of the first scan.
    fixture.clock.wallOffsetMs = Date.now() - 1_000;
    const abandoned: string[] = [];
    const abandon = ({ files }: { files: { id: string }[] }) => abandoned.push(...files.map(({ id }) => id));
    Object.assign(fixture.sink, { abandon });
    const path = fixture.path("app.log");
    writeFileSync(path, LINE.repeat(9));
    const running = fixture.start({ path });
    await fixture.run(running, 6_000);
    fixture.sink.autoAck = false;
    appendFileSync(path, "waiting\n");
    await fixture.run(running, 6_000);
    const [stream] = fixture.checkpoints.ofPath(path);
    await sleep(20);
    writeFileSync(fixture.path("tmp"), gzipSync(readFileSync(path)));
    await sleep(20);
    appendFileSync(path, late);
    await fixture.run(running, 6_000);
    truncateSync(path);
    renameSync(fixture.path("tmp"), `${path}.1.gz`);
    await eventually(async () => {
      await fixture.run(running, 6_000);
      assert.ok(stream?.archiveKey);
    });
    await fixture.stop(running);
    assert.equal(!abandoned.includes(stream!.id), isKept);
  });
