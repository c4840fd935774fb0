import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  openSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { test } from "node:test";
import {
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  rotate,
  SETTLED_MS,
  whileDown,
} from "./tail-case.ts";

test("a name that is not UTF-8 does not stall the next rotation of another log", async () => {
  await using fixture = await openCase();
  writeFileSync(Buffer.from(fixture.path("m\u00fcller.log"), "latin1"), "");
  writeFileSync(fixture.path("app.log"), "1\n");
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.step(running);
  rotate(fixture, "app.log", 1);
  appendFileSync(fixture.path("app.log"), "2\n");
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
  await fixture.stop(running);
});

test("a partly unreadable subdirectory does not hide a loss", async () => {
  await using fixture = await openCase();
  mkdirSync(fixture.path("lost+found"));
  symlinkSync("loop", fixture.path("lost+found/loop"));
  writeFileSync(fixture.path("app.log"), "1\n");
  let running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  running = await whileDown(fixture, running, () => unlinkSync(fixture.path("app.log")));
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(losses(fixture), [[2, "unknown", "gone while nobody held it"]]);
  await fixture.stop(running);
});

test("links to the numbered logs of workers ship their own targets, and no other", async () => {
  await using fixture = await openCase();
  mkdirSync(fixture.path("d"));
  const running = fixture.start({ path: fixture.path("*.log") });
  await fixture.step(running);
  for (const worker of [1, 2, 3]) {
    await kernelTick();
    writeFileSync(fixture.path(`d/w-${worker}.log`), `worker ${worker}\n`);
    if (worker > 1) symlinkSync(`d/w-${worker}.log`, fixture.path(`s${worker}x.log`));
  }
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual([linesAt(fixture, "s2x.log"), linesAt(fixture, "s3x.log")], [["worker 2"], ["worker 3"]]);
  await fixture.stop(running);
});

test("a deleted log is read for as long as its program writes to it", async () => {
  await using fixture = await openCase();
  const fd = openSync(fixture.path("app.log"), "a");
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  unlinkSync(fixture.path("app.log"));
  for (const line of numbered("app", 0, 20)) {
    appendFileSync(fd, `${line}\n`);
    await fixture.run(running, 10_000);
  }
  closeSync(fd);
  assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
  await fixture.stop(running);
});
