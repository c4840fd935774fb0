// Rotation by shell scripts, while no agent runs. Each line is shipped, or there is a loss record.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { copyFileSync, existsSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { SEARCH_MS } from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { TRUNCATION_FOLLOWS_MS } from "../../../../../../logagent/inputs/file/rotation/origins.ts";
import { Scenario } from "./scenario.ts";
import { copyTruncate, denyOpening, kernelTick, losses } from "./tail-case.ts";

type Script = (path: (name: string) => string) => void;

/** `gzip -c`. */
const gzipTo = (from: string, to: string) => writeFileSync(to, gzipSync(readFileSync(from)));

suite("a script that writes each copy over the last one", () => {
  const scripts: Record<string, Script> = {
    cp: (path) => copyTruncate(path("app.log"), path("app.log.1")),
    "cp with two names": (path) => {
      if (existsSync(path("app.log.1"))) copyFileSync(path("app.log.1"), path("app.log.2"));
      copyTruncate(path("app.log"), path("app.log.1"));
    },
    "gzip -c and rm": (path) => {
      gzipTo(path("app.log"), path("app.log.1.gz"));
      rmSync(path("app.log"));
    },
  };
  for (const [name, script] of Object.entries(scripts)) {
    const night = async (scenario: Scenario, { isSeen }: { readonly isSeen: boolean }) => {
      await scenario.write("app.log");
      if (isSeen) await scenario.settle();
      script((file) => scenario.fixture.path(file));
      await kernelTick();
      if (isSeen) await scenario.settle();
    };

    const isPlain = name.startsWith("cp");
    const assertReported = async (scenario: Scenario) => {
      if (isPlain) await scenario.assertShipped({ lossRecords: 1 });
      else await scenario.settle();
      assert.equal(losses(scenario.fixture).length, 1);
    };

    test(`${name}: a copy of lines that the agent never saw is reported once${isPlain ? ", and shipped" : ""}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.start("app.log");
      await night(scenario, { isSeen: true });
      await scenario.whileDown(() => night(scenario, { isSeen: false }));
      for (let search = 0; search < 6; search += 1) await scenario.settle();
      await scenario.whileDown(kernelTick);
      await assertReported(scenario);
    });

    test(`${name}: so is one that is made between two polls`, async () => {
      await using scenario = await Scenario.open();
      await scenario.start("app.log");
      await night(scenario, { isSeen: true });
      await night(scenario, { isSeen: false });
      for (let search = 0; search < 6; search += 1) await scenario.settle();
      await assertReported(scenario);
    });

    test(`${name}: a copy of lines that the agent has seen raises no alarm`, async () => {
      await using scenario = await Scenario.open();
      await scenario.start("app.log");
      for (let nights = 0; nights < 4; nights += 1) await night(scenario, { isSeen: true });
      await scenario.whileDown(kernelTick);
      await scenario.assertShipped();
    });

    // A log that is deleted while no agent runs is a possible loss.
    if (!isPlain) continue;
    test(`${name}: nor if it is made while no agent runs`, async () => {
      await using scenario = await Scenario.open();
      await scenario.start("app.log");
      await night(scenario, { isSeen: true });
      await scenario.write("app.log");
      await scenario.settle();
      await scenario.whileDown(async () => script((file) => scenario.fixture.path(file)));
      await scenario.assertShipped();
    });
  }

  test("a copy of unseen lines that can't be read is a possible loss", async (t) => {
    await using scenario = await Scenario.open();
    const log = scenario.fixture.path("app.log");
    await scenario.writeForeign("app.log.1");
    writeFileSync(log, "");
    await kernelTick();
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign("app.log");
      copyTruncate(log, `${log}.1`);
      await kernelTick();
    });
    using _denied = denyOpening(t, `${log}.1`);
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test("so is an archive that can't be read, over a known one", async (t) => {
    await using scenario = await Scenario.open();
    const log = scenario.fixture.path("app.log");
    const script = async () => {
      gzipTo(log, `${log}.1.gz`);
      writeFileSync(log, "");
      await kernelTick();
    };
    await scenario.write("app.log");
    await scenario.start("app.log");
    await script();
    await scenario.assertShipped();
    await scenario.whileDown(async () => {
      await scenario.writeForeign("app.log");
      await script();
    });
    using _denied = denyOpening(t, `${log}.1.gz`);
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test("the last copy is reported after two nights of a stall, in which the older one was copied on", async () => {
    await using scenario = await Scenario.open();
    const path = (name: string) => scenario.fixture.path(name);
    await scenario.writeForeign("app.log.1");
    await scenario.write("app.log", "x".repeat(10_000));
    await scenario.start("app.log");
    for (const day of ["a", "b"]) {
      await scenario.write("app.log", day.repeat(10_000));
      scripts["cp with two names"]!(path);
    }
    await scenario.write("app.log");
    scenario.fixture.clock.advance(2 * SEARCH_MS);
    for (let search = 0; search < 6; search += 1) await scenario.settle();
    assert.equal(losses(scenario.fixture).length, 1);
  });

  for (const name of ["cp", "cp with two names"])
    test(`${name}, with -p: a log that was written before the agent started raises no alarm`, async () => {
      await using scenario = await Scenario.open();
      const shift = name === "cp" ? "" : "cp -p app.log.1 app.log.2;";
      await scenario.writeForeign("app.log.1");
      await scenario.start("app.log");
      for (let nights = 0; nights < 3; nights += 1) {
        await scenario.whileDown(() => scenario.write("app.log"));
        await scenario.settle();
        await kernelTick();
        execSync(`${shift} cp -p app.log app.log.1; : > app.log`, { cwd: scenario.fixture.path("/") });
        await scenario.settle();
      }
      await scenario.assertShipped();
    });

  test("the last copy is shipped after two nights without an agent", async () => {
    await using scenario = await Scenario.open();
    const log = scenario.fixture.path("app.log");
    await scenario.start("app.log");
    await scenario.write("app.log");
    await scenario.settle();
    copyTruncate(log, `${log}.1`);
    await scenario.write("app.log", "x".repeat(2_000));
    await scenario.settle();
    await scenario.whileDown(async () => {
      copyTruncate(log, `${log}.1`);
      await scenario.write("app.log");
      copyTruncate(log, `${log}.1`);
      await scenario.write("app.log");
    });
    await scenario.assertShipped({ lossRecords: 2 });
  });

  for (const glob of ["app.log", "app.log*"])
    test(`a slow copy over one that is older than the entry ${glob} is not shipped again`, async () => {
      await using scenario = await Scenario.open();
      const log = scenario.fixture.path("app.log");
      const twoHoursAgo = Date.now() / 1_000 - 7_200;
      await (glob === "app.log" ? scenario.writeForeign("app.log.1") : scenario.write("app.log.1"));
      writeFileSync(log, "");
      utimesSync(`${log}.1`, twoHoursAgo, twoHoursAgo);
      await scenario.start(glob);
      for (let nights = 0; nights < 2; nights += 1) {
        for (let line = 0; line < 3; line += 1)
          await scenario.write("app.log", `${nights} ${line} `.padEnd(4_000, "x"));
        await scenario.settle();
        for (const bytes of [0, 9_000, undefined]) {
          writeFileSync(`${log}.1`, readFileSync(log).subarray(0, bytes));
          await scenario.settle();
        }
        writeFileSync(log, "");
        await scenario.settle();
      }
      await scenario.assertShipped();
    });
});

test("unseen lines are reported if their archive is written over that of an empty log", async () => {
  await using scenario = await Scenario.open();
  const log = scenario.fixture.path("app.log");
  const script = async () => {
    gzipTo(log, `${log}.1.gz`);
    writeFileSync(log, "");
    await kernelTick();
  };
  writeFileSync(log, "");
  await scenario.start("app.log");
  await script();
  // Until then, the agent leaves a copy of the start of the log alone.
  await sleep(TRUNCATION_FOLLOWS_MS);
  for (let search = 0; search < 6; search += 1) await scenario.settle();
  await scenario.whileDown(async () => {
    await scenario.write("app.log");
    await script();
  });
  for (let search = 0; search < 6; search += 1) await scenario.settle();
  assert.equal(losses(scenario.fixture).length, 1);
});

test("unseen lines after a header are shipped if their copy is written over an older one", async () => {
  await using scenario = await Scenario.open();
  const night = async () => {
    copyTruncate(scenario.fixture.path("app.log"), scenario.fixture.path("app.log.1"));
    await scenario.write("app.log", "time,message");
  };
  await scenario.write("app.log", "time,message");
  await scenario.write("app.log");
  await scenario.start("app.log");
  await night();
  await scenario.settle();
  assert.deepEqual(losses(scenario.fixture), []);
  await scenario.whileDown(async () => {
    await scenario.write("app.log");
    await night();
  });
  await scenario.settle();
  assert.equal(losses(scenario.fixture).length, 1);
  assert.ok(scenario.fixture.sink.lines().includes("line 3"));
});

test("a log that is created and compressed in place before the agent has ever seen it is shipped", async () => {
  await using scenario = await Scenario.open();
  await scenario.start("app.log");
  await scenario.whileDown(async () => {
    await scenario.write("app.log");
    await scenario.move("app.log", "app.log.gz");
  });
  await scenario.assertShipped();
});

suite("a log that is deleted some time after its compressed backup", () => {
  const run = async (scenario: Scenario) => {
    const log = scenario.fixture.path("app.log");
    await scenario.start("app.log");
    gzipTo(log, `${log}-20270101.gz`);
    await kernelTick();
    await kernelTick();
    await scenario.whileDown(async () => rmSync(log));
  };

  test("may have had more lines", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await run(scenario);
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test("is no loss if it was idle", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    const twoHoursAgo = Date.now() / 1_000 - 7_200;
    utimesSync(scenario.fixture.path("app.log"), twoHoursAgo, twoHoursAgo);
    await run(scenario);
    await scenario.assertShipped();
  });
});

test("a file of the rotated glob that could also be another entry's archive is a possible loss", async () => {
  await using scenario = await Scenario.open();
  scenario.fixture.owners.add(scenario.fixture.path("other/app-2.log"));
  await scenario.write("cur/app.log");
  await scenario.start("cur/app.log", { rotated: scenario.fixture.path("arc/app-*") });
  await scenario.whileDown(async () => {
    await scenario.move("cur/app.log", "arc/app-1.log.gz");
    await scenario.writeForeign("cur/app.log");
    await scenario.move("cur/app.log", "arc/app-2.log.gz");
    await scenario.write("cur/app.log");
  });
  await scenario.assertShipped({ lossRecords: 1 });
});
