import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import {
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "./reported-bugs/tail-case.ts";

test("a file that was copied and truncated before any agent saw it is shipped from its copies", async () => {
  await using fixture = await openCase();
  let running = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(running, 1000);
  running = await whileDown(fixture, running, async () => {
    await kernelTick();
    writeFileSync(fixture.path("app.log"), "1\n2\n3, cut");
    await kernelTick();
    copyFileSync(fixture.path("app.log"), fixture.path("app.log.1"));
    // Lines written between the copy and the truncation are in no file, and were never seen.
    appendFileSync(fixture.path("app.log"), " off\n4\n5, ");
    truncateSync(fixture.path("app.log"), 0);
    appendFileSync(fixture.path("app.log"), "the end\n6\n");
  });
  await fixture.run(running, 4 * SETTLED_MS);
  assert.deepEqual(linesAt(fixture, "app.log"), ["1", "2", "3, cut", "the end", "6"]);
  assert.equal(new Set(fixture.sink.arrived.map(({ fileId }) => fileId)).size, 2);
  assert.deepEqual(losses(fixture), []);
  await fixture.stop(running);
});

test("a log that is written during its copy, and is not truncated yet, is no possible loss", async () => {
  await using fixture = await openCase();
  const [log, copy] = [fixture.path("app.log"), fixture.path("app.log.1")];
  writeFileSync(log, text(numbered("app", 0, 1_000)));
  let running = fixture.start({ path: log });
  await fixture.run(running, SETTLED_MS);
  running = await whileDown(fixture, running, async () => {
    await kernelTick();
    writeFileSync(copy, "");
    appendFileSync(log, "written during the copy\n");
    await kernelTick();
    appendFileSync(copy, readFileSync(log));
  });
  await fixture.step(running);
  truncateSync(log, 0);
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(linesAt(fixture, "app.log").slice(1_000), ["written during the copy"]);
  assert.deepEqual(losses(fixture), []);
  await fixture.stop(running);
});
