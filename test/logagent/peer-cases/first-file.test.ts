import assert from "node:assert/strict";
import { appendFileSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { Survey } from "../../../logagent/inputs/file/scanning/survey.ts";
import {
  afterKill,
  compress,
  kernelTick,
  losses,
  numbered,
  openCase,
  rotate,
  rotateAgain,
  SETTLED_MS,
  text,
} from "./tail-case.ts";

suite("a log that begins after the agent", () => {
  test("is rotated twice before the first look at it: all lines come, in order", async () => {
    for (const isCompressed of [false, true]) {
      await using bed = await openCase();
      const running = bed.start({ path: bed.path("app.log") });
      await bed.step(running);
      for (let turn = 0; turn < 2; turn += 1) {
        appendFileSync(bed.path("app.log"), text(numbered("app", 10 * turn, 10)));
        await kernelTick();
        if (turn > 0 && isCompressed) renameSync(bed.path("app.log.1.gz"), bed.path("app.log.2.gz"));
        rotate(bed, "app.log", 3);
        if (isCompressed) compress(bed.path("app.log.1"), "gz");
        await kernelTick();
      }
      appendFileSync(bed.path("app.log"), text(numbered("app", 20, 10)));
      await bed.run(running, 4 * SETTLED_MS);
      assert.deepEqual(bed.sink.lines(), numbered("app", 0, 30));
      assert.deepEqual(losses(bed), []);
      await bed.stop(running);
    }
  });
});

suite("a rotated file that was shipped to its end, and is deleted after a kill", () => {
  test("is no loss", async () => {
    await using bed = await openCase();
    writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
    let running = bed.start({ path: bed.path("app.log") });
    await bed.step(running);
    rotate(bed, "app.log", 1);
    appendFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
    await bed.run(running, SETTLED_MS);
    running = await afterKill(bed, running, () => unlinkSync(bed.path("app.log.1")));
    await bed.run(running, SETTLED_MS);
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });
});

test("a rotation overtakes the first look of a run, and the agent is killed: the next run finds all files", async (t) => {
  await using bed = await openCase();
  let running = bed.start({ path: bed.path("*.log") });
  await bed.step(running);
  const names = (generation: number) => `app.log.${generation}`;
  running = await afterKill(bed, running, () => rotateAgain(bed, names, 2, 0));
  const { take } = Survey.prototype;
  const overtaken = async function (this: Survey, options: Parameters<typeof take>[0]) {
    const plan = await take.call(this, options);
    await rotateAgain(bed, names, 1, 30);
    return plan;
  };
  t.mock.method(Survey.prototype, "take", overtaken, { times: 1 });
  await bed.step(running);
  running = await afterKill(bed, running);
  await bed.run(running, SETTLED_MS);
  assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
  await bed.stop(running);
});
