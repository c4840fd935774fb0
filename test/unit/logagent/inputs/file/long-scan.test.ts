import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SCAN_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { startTailTask } from "../../../../../logagent/inputs/file/input.ts";
import { POLL_MS } from "../../../../../logagent/inputs/file/registry/poll-schedule.ts";
import { Origins } from "../../../../../logagent/inputs/file/rotation/origins.ts";
import { eventually } from "../../../../support/process.ts";
import { compress, kernelTick, linesAt, losses, openCase } from "./reported-bugs/tail-case.ts";

test("a task reads its active files while its scan decompresses a large file", async ({ mock }) => {
  await using fixture = await openCase();
  for (const name of ["app", "web"]) writeFileSync(fixture.path(`${name}.log`), `${name} 1\n`);
  const task = startTailTask(fixture.entry({ path: fixture.path("*.log") }), fixture.deps);
  const until = (assertion: () => void, stepMs: number) =>
    eventually(() => {
      fixture.clock.advance(stepMs);
      assertion();
    });
  await until(() => assert.equal(fixture.sink.lines().length, 2), POLL_MS);

  const unpacked = Promise.withResolvers<void>();
  const { of } = Origins.prototype;
  const asked = mock.method(
    Origins.prototype,
    "of",
    async function (this: Origins, ...args: Parameters<typeof of>) {
      await unpacked.promise;
      return of.apply(this, args);
    },
  );
  try {
    await kernelTick();
    appendFileSync(fixture.path("app.log"), "app 2\n");
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "app 3\n");
    compress(fixture.path("app.log.1"), "gz");
    await until(() => assert.equal(asked.mock.callCount(), 1), SCAN_MS);
    appendFileSync(fixture.path("web.log"), "web 2\n");
    await until(() => assert.deepEqual(linesAt(fixture, "web.log"), ["web 1", "web 2"]), POLL_MS);
    unpacked.resolve();
    await until(() => assert.deepEqual(linesAt(fixture, "app.log"), ["app 1", "app 2", "app 3"]), POLL_MS);
    assert.deepEqual(losses(fixture), []);
  } finally {
    unpacked.resolve();
    await task.stop({ drain: false, signal: AbortSignal.abort() });
  }
});
