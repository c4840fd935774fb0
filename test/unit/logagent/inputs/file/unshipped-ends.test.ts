import assert from "node:assert/strict";
import { appendFileSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { eventually } from "../../../../support/process.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

const LINE = `${"x".repeat(999)}\n`;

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
  // The source is never idle while its topic is closed.
  async function runFor(ms: number) {
    for (let passed = 0; passed < ms; passed += 250) {
      fixture.clock.advance(250);
      await running.source.poll();
      await sleep(2);
    }
  }
  for (const run of [1, 2, 3, 4]) {
    writeFileSync(path, LINE.repeat(2));
    await runFor(2_000);
    appendFileSync(path, `run ${run}\n`);
    await runFor(6_000);
  }
  fixture.sink.openTopic("t");
  await eventually(async () => {
    await fixture.run(running, 5_000);
    const runs = fixture.sink.lines().filter((line) => line.startsWith("run"));
    assert.deepEqual(runs, ["run 0", "run 1", "run 2", "run 3", "run 4"]);
  });
  await fixture.stop(running);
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
