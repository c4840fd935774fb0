import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { kernelTick, openCase, whileDown } from "./tail-case.ts";

test("the unfinished last line of a rotated file comes before the next file, after a wait of over a minute", async () => {
  await using fixture = await openCase();
  writeFileSync(fixture.path("app.log"), "first\n");
  let running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  running = await whileDown(fixture, running, async () => {
    appendFileSync(fixture.path("app.log"), "whole\nunfinished");
    await kernelTick();
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "next\n");
  });
  const { source, context } = running;
  fixture.sink.closeTopic(context.entry.topic);
  await source.poll();
  fixture.clock.advance(70_000);
  fixture.sink.openTopic(context.entry.topic);
  await source.idle();
  // A file with new times has its unfinished line read again. That does not count as growth.
  await kernelTick();
  renameSync(fixture.path("app.log.1"), fixture.path("app.log.2"));
  await fixture.run(running, 5_000);
  assert.deepEqual(fixture.sink.lines(), ["first", "whole", "unfinished", "next"]);
  await fixture.stop(running);
});
