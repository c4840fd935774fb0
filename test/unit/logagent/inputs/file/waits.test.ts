import assert from "node:assert/strict";
import { appendFileSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { tailStatus, WAIT_SHOWN_MS } from "../../../../../logagent/inputs/file/status.ts";
import { eventually } from "../../../../support/process.ts";
import type { Running, SourceFixture } from "../../../../support/source-fixture.ts";
import { kernelTick, numbered, openCase, rotate, text, whileDown } from "./reported-bugs/tail-case.ts";

/** Under a rate limit a shipment lasts for many polls, so this does not wait for it. */
async function runFor(fixture: SourceFixture, { source }: Running, seconds: number, each?: () => void) {
  for (let second = 0; second < seconds; second += 1) {
    each?.();
    fixture.clock.advance(1_000);
    await source.poll();
    await fixture.checkpoints.persisted();
    await nextTurn();
  }
}

suite("a file that waits for the previous one of its series", () => {
  async function startBehind(fixture: SourceFixture, first: string, second: string): Promise<Running> {
    writeFileSync(fixture.path(first), text(numbered("first", 0, 2_000)));
    await kernelTick();
    writeFileSync(fixture.path(second), "second\n");
    return fixture.start({ path: fixture.path("*.log"), rateLimit: { linesPerSecond: 10 } });
  }

  test("is shipped concurrently if that one is still being written", async () => {
    await using fixture = await openCase();
    const running = await startBehind(fixture, "app-20261227-1234.log", "app-20261227-5678.log");
    await runFor(fixture, running, 20, () => appendFileSync(fixture.path("app-20261227-1234.log"), "more\n"));
    assert.ok(fixture.sink.lines().includes("second"));
    await fixture.stop(running);
  });

  test("waits for a finite backlog, and the status shows it", async () => {
    await using fixture = await openCase();
    const running = await startBehind(fixture, "app-20261226.log", "app-20261227.log");
    const problems = () =>
      tailStatus("running", running.context, running.source).problems.map(({ message }) => message);
    await runFor(fixture, running, 5);
    assert.deepEqual(problems(), []);
    await runFor(fixture, running, WAIT_SHOWN_MS / 1_000);
    assert.ok(!fixture.sink.lines().includes("second"));
    assert.deepEqual(problems(), [
      `${fixture.path("app-20261227.log")} is not read until ${fixture.path("app-20261226.log")} is finished`,
    ]);
    await fixture.stop(running);
  });
});

test("after a restart, a rotated file that has long been quiet delays nothing, and its burst is checkpointed", async () => {
  await using fixture = await openCase();
  const path = fixture.path("app.log");
  writeFileSync(path, "1\n");
  let running = fixture.start({ path });
  await fixture.step(running);
  running = await whileDown(fixture, running, async () => {
    appendFileSync(path, "2\n");
    await kernelTick();
    rotate(fixture, "app.log", 1);
    appendFileSync(path, "3\n");
    const later = new Date(Date.now() + 3_000);
    utimesSync(path, later, later);
  });
  await fixture.run(running, 750);
  assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
  // The periodic write is not due yet.
  await eventually(() =>
    assert.match(readFileSync(join(fixture.folder, "checkpoints/checkpoints"), "utf8"), /"offset":4,/),
  );
  await fixture.stop(running);
});
