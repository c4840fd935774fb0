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

test("a name that is no UTF-8 does not stall the next rotation of another log", async () => {
  await using bed = await openCase();
  writeFileSync(Buffer.from(bed.path("m\u00fcller.log"), "latin1"), "");
  writeFileSync(bed.path("app.log"), "1\n");
  const running = bed.start({ path: bed.path("*.log") });
  await bed.step(running);
  rotate(bed, "app.log", 1);
  appendFileSync(bed.path("app.log"), "2\n");
  await bed.run(running, SETTLED_MS);
  assert.deepEqual(bed.sink.lines(), ["1", "2"]);
  await bed.stop(running);
});

test("a folder below that can't be read whole does not hide a loss", async () => {
  await using bed = await openCase();
  mkdirSync(bed.path("lost+found"));
  symlinkSync("loop", bed.path("lost+found/loop"));
  writeFileSync(bed.path("app.log"), "1\n");
  let running = bed.start({ path: bed.path("app.log") });
  await bed.step(running);
  running = await whileDown(bed, running, () => unlinkSync(bed.path("app.log")));
  await bed.run(running, SETTLED_MS);
  assert.deepEqual(losses(bed), [[2, "unknown", "gone while nobody held it"]]);
  await bed.stop(running);
});

test("links to the numbered logs of workers ship their own targets, and no other", async () => {
  await using bed = await openCase();
  mkdirSync(bed.path("d"));
  const running = bed.start({ path: bed.path("*.log") });
  await bed.step(running);
  for (const worker of [1, 2, 3]) {
    await kernelTick();
    writeFileSync(bed.path(`d/w-${worker}.log`), `worker ${worker}\n`);
    if (worker > 1) symlinkSync(`d/w-${worker}.log`, bed.path(`s${worker}x.log`));
  }
  await bed.run(running, SETTLED_MS);
  assert.deepEqual([linesAt(bed, "s2x.log"), linesAt(bed, "s3x.log")], [["worker 2"], ["worker 3"]]);
  await bed.stop(running);
});

test("a deleted log is read for as long as its program writes to it", async () => {
  await using bed = await openCase();
  const fd = openSync(bed.path("app.log"), "a");
  const running = bed.start({ path: bed.path("app.log") });
  await bed.step(running);
  unlinkSync(bed.path("app.log"));
  for (const line of numbered("app", 0, 20)) {
    appendFileSync(fd, `${line}\n`);
    await bed.run(running, 10_000);
  }
  closeSync(fd);
  assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
  await bed.stop(running);
});
