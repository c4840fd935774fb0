import assert from "node:assert/strict";
import { appendFileSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { ScanPlanner } from "../../../../../../logagent/inputs/file/scan/planner.ts";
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

suite("a log that is created after the agent starts", () => {
  test("is shipped in order, even if it is rotated twice before the first poll", async () => {
    for (const isCompressed of [false, true]) {
      await using fixture = await openCase();
      const running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      for (let turn = 0; turn < 2; turn += 1) {
        appendFileSync(fixture.path("app.log"), text(numbered("app", 10 * turn, 10)));
        await kernelTick();
        if (turn > 0 && isCompressed) renameSync(fixture.path("app.log.1.gz"), fixture.path("app.log.2.gz"));
        rotate(fixture, "app.log", 3);
        if (isCompressed) compress(fixture.path("app.log.1"), "gz");
        await kernelTick();
      }
      appendFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
      await fixture.run(running, 4 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 30));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    }
  });
});

suite("a fully shipped rotated file that is deleted after a kill", () => {
  test("is not reported as lost", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    rotate(fixture, "app.log", 1);
    appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await fixture.run(running, SETTLED_MS);
    running = await afterKill(fixture, running, () => unlinkSync(fixture.path("app.log.1")));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });
});

test("a rotation precedes the first poll of a run, and the agent is killed: the next run finds all files", async (t) => {
  await using fixture = await openCase();
  let running = fixture.start({ path: fixture.path("*.log") });
  await fixture.step(running);
  const names = (nth: number) => `app.log.${nth}`;
  running = await afterKill(fixture, running, () => rotateAgain(fixture, names, 2, 0));
  const { plan: original } = ScanPlanner.prototype;
  const overtaken = async function (this: ScanPlanner, options: Parameters<typeof original>[0]) {
    const plan = await original.call(this, options);
    await rotateAgain(fixture, names, 1, 30);
    return plan;
  };
  t.mock.method(ScanPlanner.prototype, "plan", overtaken, { times: 1 });
  await fixture.step(running);
  running = await afterKill(fixture, running);
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
  await fixture.stop(running);
});
