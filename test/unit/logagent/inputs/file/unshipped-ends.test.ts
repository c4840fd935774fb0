import assert from "node:assert/strict";
import { appendFileSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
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
