import assert from "node:assert/strict";
import { copyFileSync, renameSync, symlinkSync, utimesSync } from "node:fs";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";
import { compress, copyTruncate, kernelTick, losses } from "./tail-case.ts";

const [FIRST, SECOND] = ["app-7c9e6679-7425-40de.log", "app-f47ac10b-58cc-a372.log"];
const MISSED = "another file may have been at the path";

suite("a log that is rotated twice to random names while the agent is down", () => {
  for (const [first, second] of [
    [FIRST, SECOND],
    ["old/qhxw", "old/mzrt"],
    [FIRST, `${SECOND}.gz`],
  ] as const) {
    test(`gets one loss record, and a problem that names ${second}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log");
      await scenario.whileDown(async () => {
        await scenario.move("app.log", first);
        await scenario.writeForeign("app.log", "never seen");
        await scenario.move("app.log", second);
        await scenario.write("app.log");
      });
      await scenario.assertShipped({ lossRecords: 1 });
      await scenario.whileDown(async () => undefined);
      await scenario.assertShipped({ lossRecords: 1 });
      assert.deepEqual(losses(scenario.fixture), [[7, "unknown", MISSED]]);
      assert.match(scenario.notes.join("\n"), new RegExp(`^Not shipped: ${second} may be a rotated app.log`));
    });
  }

  for (const [rotated, first, second] of [
    ["app-*.log", FIRST, SECOND],
    ["app-*.log.gz", `${FIRST}.gz`, `${SECOND}.gz`],
    ["far/*/*", "far/away/qhxw", "far/off/mzrt"],
  ] as const) {
    test(`is shipped in order with "rotated": "${rotated}"`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log", { rotated });
      await scenario.whileDown(async () => {
        await scenario.write("app.log");
        await scenario.move("app.log", first);
        await scenario.write("app.log");
        await scenario.move("app.log", second);
        await scenario.write("app.log");
      });
      await scenario.assertShipped();
      assert.deepEqual(scenario.notes, []);
    });
  }

  test('gives each file of a shared "rotated" directory to the log whose name it has', async () => {
    await using scenario = await Scenario.open();
    const { fixture } = scenario;
    for (const log of ["web", "web-error"]) await scenario.writeForeign(`${log}.log`, `${log} 0`);
    await scenario.start("*.log", { rotated: fixture.path("far/away/*") });
    await scenario.whileDown(async () => {
      for (const [at, suffix] of ["qhxw", "mzrt"].entries())
        for (const log of ["web", "web-error"]) {
          await scenario.move(`${log}.log`, `far/away/${log}.${suffix}`);
          await scenario.writeForeign(`${log}.log`, `${log} ${at + 1}`);
        }
    });
    await scenario.settle();
    await scenario.settle();
    for (const log of ["web", "web-error"])
      assert.deepEqual(
        fixture.sink.arrived
          .filter(({ path }) => path === fixture.path(`${log}.log`))
          .map(({ value }) => `${value}`),
        [0, 1, 2].map((at) => `${log} ${at}`),
      );
    assert.deepEqual(losses(fixture), []);
  });

  test('resumes in a copy that only "rotated" matches', async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log", { rotated: "*.bak" });
    await scenario.write("app.log");
    copyTruncate(scenario.fixture.path("app.log"), scenario.fixture.path("qhxw.bak"));
    await scenario.write("app.log", "new");
    await scenario.assertShipped();
  });
});

suite("one rotation to a random name raises no alarm", () => {
  test("beside other programs' files that were created and renamed meanwhile", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign("state.tmp");
      await scenario.move("state.tmp", "state.json");
      await scenario.move("app.log", FIRST);
      await scenario.writeForeign("other.log");
      await scenario.move("other.log", "other.log.1");
      await scenario.writeForeign("other.log");
      await scenario.write("app.log");
      await scenario.writeForeign("other.log");
      await scenario.writeForeign("later.tmp");
      await scenario.move("later.tmp", "later.json");
    });
    await scenario.assertShipped();
    assert.deepEqual(scenario.notes, []);
  });

  test("if the shipped file is then compressed", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.move("app.log", FIRST);
    await scenario.settle();
    await scenario.whileDown(async () => {
      compress(scenario.fixture.path(FIRST), "gz");
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
  });
});

test("a symlink target that the agent never saw, and whose name is random, gets a loss record", async () => {
  await using scenario = await Scenario.open();
  const switchTo = (name: string) => {
    symlinkSync(scenario.fixture.path(name), scenario.fixture.path("next"));
    renameSync(scenario.fixture.path("next"), scenario.fixture.path("current"));
  };
  await scenario.write("app/qhxw");
  switchTo("app/qhxw");
  await scenario.start("current");
  await scenario.writeForeign("app/mzrt");
  await scenario.write("app/kbdn");
  switchTo("app/kbdn");
  await scenario.assertShipped({ lossRecords: 1 });
});

suite("a log that gets the same line after each copytruncate", () => {
  for (const isDown of [false, true])
    for (const ending of ["", ".gz"]) {
      test(`ships it each time, with copies like app.log.1${ending}, while the agent ${isDown ? "is down" : "runs"}`, async () => {
        await using scenario = await Scenario.open();
        const path = scenario.fixture.path("app.log");
        await scenario.write("app.log", "backup done");
        await scenario.start("app.log");
        for (const day of [20261201, 20261202, 20261203]) {
          const rotate = async () => {
            await kernelTick();
            copyTruncate(path, `${path}-${day}`);
            if (ending !== "") compress(`${path}-${day}`, "gz");
            await scenario.write("app.log", "backup done");
          };
          await (isDown ? scenario.whileDown(rotate) : rotate());
          await scenario.assertShipped();
        }
      });
    }

  test("is distinguished from a backup and from a touch", async () => {
    await using scenario = await Scenario.open();
    const path = scenario.fixture.path("app.log");
    await scenario.write("app.log");
    await scenario.start("app.log");
    utimesSync(path, new Date(), new Date());
    await scenario.assertShipped();
    await kernelTick();
    copyFileSync(path, `${path}.1`);
    await scenario.assertShipped();
  });
});
