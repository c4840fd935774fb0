// Histories that resemble a script which copies lines away, although every line is shipped.
import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { open } from "node:fs/promises";
import { suite, test } from "node:test";
import { gzipSync } from "node:zlib";
import { Scenario } from "./scenario.ts";
import { denyOpening, kernelTick, losses, rotate } from "./tail-case.ts";

suite("no copy was written over an older one", () => {
  test("if a dated log with a similar name is written during a rotation", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.writeForeign("app-2027-01-01.log");
    await scenario.start("app.log");
    await scenario.writeForeign("app-2027-01-01.log");
    rotate(scenario.fixture, "app.log", 1);
    await scenario.assertShipped();
  });

  test("if a program still writes to app.log.1, which the glob matches, when that is renamed", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log.1");
    writeFileSync(scenario.fixture.path("app.log"), "");
    await scenario.start("app.log*");
    await scenario.write("app.log.1");
    rotate(scenario.fixture, "app.log", 2);
    await scenario.assertShipped();
  });

  test("if the script copies an older file to make room for the renamed log", async () => {
    await using scenario = await Scenario.open();
    for (const name of ["app.log.2", "app.log.1"]) await scenario.writeForeign(name, `old ${name}`);
    await scenario.write("app.log");
    await scenario.start("app.log");
    await kernelTick();
    copyFileSync(scenario.fixture.path("app.log.1"), scenario.fixture.path("app.log.2"));
    rotate(scenario.fixture, "app.log", 1);
    await scenario.assertShipped();
  });

  test("if a job redacts the older copy in place, and a small log is then written", async () => {
    await using scenario = await Scenario.open();
    await scenario.writeForeign("app.log.1", "password=hunter2");
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      writeFileSync(scenario.fixture.path("app.log.1"), "password=*******\n");
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
  });

  test("if a renamed log becomes unreadable after its last lines", async (t) => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.write("app.log");
    await scenario.move("app.log", "app.log.1");
    using _denied = denyOpening(t, scenario.fixture.path("app.log.1"));
    await scenario.write("app.log");
    await scenario.assertShipped();
  });

  test("if a renamed log is redacted to the same length while no agent runs", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log", "password=1");
    await scenario.start("app.log");
    await scenario.move("app.log", "app.1.log");
    await scenario.write("app.log");
    await scenario.assertShipped();
    for (let search = 0; search < 12; search += 1) await scenario.settle();
    await scenario.whileDown(async () => writeFileSync(scenario.fixture.path("app.1.log"), "password=*\n"));
    await scenario.assertShipped();
  });

  suite("if a worker overwrites its own log, which is named like one,", () => {
    const overwrite = async (scenario: Scenario, text: string) => {
      const worker = scenario.fixture.path("app.log.1");
      const twoHoursAgo = Date.now() / 1_000 - 7_200;
      await scenario.write("app.log.1");
      await scenario.write("app.log", "banner");
      utimesSync(worker, twoHoursAgo, twoHoursAgo);
      await scenario.start("app.log*");
      writeFileSync(worker, text);
      await scenario.settle();
      return worker;
    };

    for (const text of ["", "banner\n"])
      test(`with ${JSON.stringify(text)}: its deletion during a stop is a possible loss`, async () => {
        await using scenario = await Scenario.open();
        const worker = await overwrite(scenario, text);
        await scenario.whileDown(async () => {
          await scenario.writeForeign("app.log.1");
          rmSync(worker);
        });
        await scenario.settle();
        assert.equal(losses(scenario.fixture).length, 1);
      });

    test("and writes to it after it is deleted", async () => {
      await using scenario = await Scenario.open();
      const worker = await overwrite(scenario, "");
      await using writer = await open(worker, "a");
      rmSync(worker);
      await scenario.settle();
      await writer.write("late\n");
      await scenario.settle();
      assert.equal(scenario.fixture.sink.lines().at(-1), "late");
    });
  });

  for (const backup of ["app.log.1", "app.log.1.gz"])
    test(`if ${backup} is a backup of lines that are still in the log`, async () => {
      await using scenario = await Scenario.open();
      const log = scenario.fixture.path("app.log");
      await scenario.writeForeign(backup);
      writeFileSync(log, "");
      await kernelTick();
      await scenario.start("app.log");
      await scenario.whileDown(async () => {
        await scenario.write("app.log");
        const lines = readFileSync(log);
        writeFileSync(scenario.fixture.path(backup), backup.endsWith(".gz") ? gzipSync(lines) : lines);
        await scenario.write("app.log");
      });
      await scenario.assertShipped();
    });
});

test("a log is no possible loss if the agent stops while gzip compresses it", async () => {
  await using scenario = await Scenario.open();
  const log = scenario.fixture.path("app.log");
  await scenario.write("app.log");
  await scenario.start("app.log");
  writeFileSync(`${log}.gz`, "");
  await kernelTick();
  await kernelTick();
  await scenario.settle();
  await scenario.whileDown(async () => {
    const { atime, mtimeMs } = statSync(log);
    writeFileSync(`${log}.gz`, gzipSync(readFileSync(log)));
    utimesSync(`${log}.gz`, atime, new Date(Math.floor(mtimeMs)));
    rmSync(log);
  });
  await scenario.assertShipped();
});

test("the dated archive of app2.log is no possible loss of app.log, whose rotated glob matches it", async () => {
  await using scenario = await Scenario.open();
  await scenario.write("app.log");
  await scenario.writeForeign("app2.log");
  await scenario.start("app.log", { rotated: "old/*" });
  await scenario.whileDown(async () => {
    await scenario.writeForeign("app2.log");
    for (const name of ["app", "app2"]) {
      await scenario.move(`${name}.log`, `old/${name}-20270101.log.gz`);
      writeFileSync(scenario.fixture.path(`${name}.log`), "");
    }
  });
  await scenario.assertShipped();
});

test("a file that a script appends each night's lines to is not shipped", async () => {
  await using scenario = await Scenario.open();
  const log = scenario.fixture.path("app.log");
  await scenario.writeForeign("app.log.1");
  writeFileSync(log, "");
  await kernelTick();
  await scenario.start("app.log");
  for (let nights = 0; nights < 3; nights += 1) {
    await scenario.write("app.log");
    await scenario.settle();
    appendFileSync(`${log}.1`, readFileSync(log));
    writeFileSync(log, "");
    await scenario.settle();
  }
  assert.deepEqual(scenario.fixture.sink.lines(), ["line 0", "line 1", "line 2"]);
});
