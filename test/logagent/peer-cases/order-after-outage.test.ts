import assert from "node:assert/strict";
import { appendFileSync, renameSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { kernelTick, openCase, whileDown } from "./tail-case.ts";

test("the unfinished last line of a rotated file comes before the next file, after a wait of over a minute", async () => {
  await using bed = await openCase();
  writeFileSync(bed.path("app.log"), "first\n");
  let running = bed.start({ path: bed.path("app.log") });
  await bed.step(running);
  running = await whileDown(bed, running, async () => {
    appendFileSync(bed.path("app.log"), "whole\nunfinished");
    await kernelTick();
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    writeFileSync(bed.path("app.log"), "next\n");
  });
  const { source, context } = running;
  bed.sink.closeTopic(context.entry.topic);
  await source.poll();
  bed.clock.advance(70_000);
  bed.sink.openTopic(context.entry.topic);
  await source.idle();
  // A file with new times has its unfinished line read again. That is no growth.
  await kernelTick();
  renameSync(bed.path("app.log.1"), bed.path("app.log.2"));
  await bed.run(running, 5_000);
  assert.deepEqual(bed.sink.lines(), ["first", "whole", "unfinished", "next"]);
  await bed.stop(running);
});
