import assert from "node:assert/strict";
import { readFileSync, unlinkSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { kernelTick, numbered, openCase, rotateTo, text, whileDown } from "./reported-bugs/tail-case.ts";

test("while one log's rotated file is being compressed, the next scan finds new files of other logs", async () => {
  await using fixture = await openCase();
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  let running = fixture.start({ path: fixture.path("*.log") });
  await fixture.step(running);
  running = await whileDown(fixture, running, async () => {
    await kernelTick();
    rotateTo(fixture, (nth) => `app.log.${nth}`);
    writeFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await kernelTick();
    rotateTo(fixture, (nth) => `app.log.${nth}`);
    // Half of it is written.
    const whole = gzipSync(readFileSync(fixture.path("app.log.1")));
    writeFileSync(fixture.path("app.log.1.gz"), whole.subarray(0, whole.byteLength / 2));
    unlinkSync(fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
  });
  writeFileSync(fixture.path("short.log"), "lives for two seconds\n");
  await fixture.step(running);
  assert.deepEqual(
    fixture.sink.lines().filter((line) => !line.startsWith("app")),
    ["lives for two seconds"],
  );
  await fixture.stop(running);
});
