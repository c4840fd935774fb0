// Routine events beside a rotation: `touch`, a new sibling file, and a file server whose clock differs from the agent's.
import assert from "node:assert/strict";
import { copyFileSync, renameSync, rmSync, statSync, truncateSync, utimesSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { Scenario } from "./scenario.ts";
import { compress, copyTruncate, kernelTick } from "./tail-case.ts";

/** Changes the files at or beside `app.log`, in a kernel tick of its own. */
async function change(scenario: Scenario, act: (log: string) => void): Promise<void> {
  await kernelTick();
  act(scenario.fixture.path("app.log"));
  await kernelTick();
}

function touch(path: string, aheadMs = 0): void {
  const time = new Date(Date.now() + aheadMs);
  utimesSync(path, time, time);
}

/** Like `cp -p`. The mtime is rounded down, so that the copy is not newer than the original. */
function copyWithMtime(from: string, to: string): void {
  const seconds = (statSync(from).mtimeMs - 0.001) / 1000;
  copyFileSync(from, to);
  utimesSync(to, seconds, seconds);
}

function rotate(log: string): void {
  renameSync(log, `${log}.1`);
  writeFileSync(log, "");
}

suite("a log that was touched gets a possible-loss record, and still resumes in its copy", () => {
  for (const [title, aheadMs] of [
    ["if that overwrites an older one", 0],
    ["after an mtime in the future", 60_000],
  ] as const)
    test(title, async () => {
      await using scenario = await Scenario.open();
      await scenario.writeForeign("app.log.1");
      await scenario.write("app.log");
      await scenario.start("app.log");
      await change(scenario, (log) => touch(log, aheadMs));
      await scenario.settle();
      await scenario.write("app.log");
      await scenario.settle();
      await scenario.write("app.log");
      await change(scenario, (log) => copyTruncate(log, `${log}.1`));
      await scenario.write("app.log");
      await scenario.assertShipped({ lossRecords: 1 });
    });

  test("if that keeps the mtime", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log", "x".repeat(20_000));
    await scenario.start("app.log*");
    await change(scenario, touch);
    await scenario.assertShipped({ lossRecords: 1 });
    await change(scenario, (log) => copyWithMtime(log, `${log}.1`));
    await scenario.settle();
    await change(scenario, truncateSync);
    await scenario.write("app.log");
    await scenario.assertShipped({ lossRecords: 1 });
  });
});

suite("a new file with the log's name and digits raises no alarm", () => {
  const events = {
    "a rename": rotate,
    copytruncate: (log: string) => copyTruncate(log, `${log}.1`),
    "a deletion": rmSync,
  };
  for (const [title, act] of Object.entries(events))
    test(`after ${title}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log");
      await change(scenario, act);
      if (act === rmSync) await scenario.write("app.log");
      await scenario.writeForeign("app-gc-pid4711.log");
      if (act !== rmSync) await scenario.write("app.log");
      await scenario.assertShipped();
    });
});

test("a file that is created together with the next log raises no alarm", async () => {
  await using scenario = await Scenario.open();
  await scenario.write("app.log");
  await scenario.start("app.log");
  await change(scenario, (log) => {
    rotate(log);
    writeFileSync(scenario.fixture.path("app.4242.log"), "gc\n");
  });
  await scenario.assertShipped();
});

suite("an idle log gets the same lines after logrotate's copytruncate and compress", () => {
  // logrotate gives the compressed copy the mtime of the log.
  function logrotate(log: string, day: number): void {
    const { atime, mtimeMs } = statSync(log);
    copyFileSync(log, `${log}.${day}`);
    truncateSync(log);
    compress(`${log}.${day}`, "gz");
    utimesSync(`${log}.${day}.gz`, atime, new Date(Math.floor(mtimeMs)));
  }

  for (const isDown of [false, true])
    for (const line of ["backup done", "x".repeat(20_000)])
      test(`${line.length} bytes are shipped each time while the agent ${isDown ? "is down" : "runs"}`, async () => {
        await using scenario = await Scenario.open();
        await scenario.write("app.log", line);
        await scenario.start("app.log");
        for (const day of [20261201, 20261202]) {
          await kernelTick();
          await scenario.assertShipped();
          const nextNight = async () => {
            await change(scenario, (log) => logrotate(log, day));
            await scenario.write("app.log", line);
          };
          await (isDown ? scenario.whileDown(nextNight) : nextNight());
          await scenario.assertShipped();
        }
      });
});

suite("on a file server whose clock differs by a minute", () => {
  async function open(serverAheadMs: number): Promise<Scenario> {
    const scenario = await Scenario.open();
    scenario.fixture.clock.wallMs = () => Date.now() - serverAheadMs;
    return scenario;
  }

  test("a file that was rotated unseen to a random name is reported", async () => {
    await using scenario = await open(60_000);
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.move("app.log", "app-a8f3k2.log");
    await scenario.writeForeign("app.log", "never seen");
    await scenario.move("app.log", "app-9zq7x1b.log");
    await scenario.write("app.log");
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test('"from: end" ships no file that was rotated before', async () => {
    await using scenario = await open(60_000);
    await scenario.writeForeign("app.log", "old");
    await scenario.move("app.log", "app.log.1");
    await scenario.writeForeign("app.log", "old too");
    await scenario.start("app.log", { from: "end" });
    await scenario.assertShipped();
    assert.deepEqual(scenario.notes, []);
  });

  test("an empty log that is rotated and compressed while the agent is down raises no alarm", async () => {
    await using scenario = await open(-60_000);
    await change(scenario, (log) => writeFileSync(log, ""));
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.move("app.log", "app.log.1.gz");
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
  });
});

suite("a program's other output is not taken for a missed log", () => {
  for (const name of ["app-20270104.csv", "app-20270104.sql", "app.20270104.err"])
    test(`if a job writes ${name} before its first line`, async () => {
      await using scenario = await Scenario.open();
      await change(scenario, (log) => writeFileSync(log, ""));
      await scenario.start("*.log");
      await scenario.writeForeign(name);
      await scenario.write("app.log");
      await scenario.assertShipped();
    });

  for (const [name, rotated] of [
    ["app.err", "app.err.1.gz"],
    ["syslog", "syslog.1"],
    ["app_server.json", "app-2027-01-04-1.json.gz"],
  ] as const)
    test(`if ${name} is rotated with the log, and written first, while no agent runs`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.writeForeign(name);
      await scenario.start("*.log");
      await scenario.whileDown(async () => {
        await scenario.move("app.log", "app.log.1.gz");
        await scenario.move(name, rotated);
        await scenario.writeForeign(name);
        await scenario.write("app.log");
      });
      await scenario.assertShipped();
    });

  test("if the archives of syslog are all that is left of it, as after `nocreate`", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("*.log");
    await scenario.whileDown(async () => {
      await scenario.move("app.log", "app.log.1");
      await scenario.writeForeign("syslog");
      await scenario.move("syslog", "syslog.1.gz");
    });
    await scenario.assertShipped();
  });

  test("but an archive is reported if the log was rotated to such a name too", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("*.log");
    await scenario.whileDown(async () => {
      await scenario.move("app.log", "archive-20270104a.json");
      await scenario.writeForeign("app.log");
      await scenario.move("app.log", "archive-20270104b.json.gz");
      await scenario.write("app.log");
    });
    await scenario.assertShipped({ lossRecords: 1 });
  });

  test("if another program saves its state, and the log is then rotated once to previous.log.1", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("app.log");
    await scenario.whileDown(async () => {
      await scenario.writeForeign("stats.tmp");
      await scenario.move("stats.tmp", "stats.dat");
      await scenario.move("app.log", "previous.log.1");
      await scenario.write("app.log");
    });
    await scenario.assertShipped();
  });

  for (const isWrittenLate of [false, true])
    test(`but a log that is rotated to previous.log is reported${isWrittenLate ? ", also after a late write" : ""}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("app.log");
      await scenario.whileDown(async () => {
        await scenario.move("app.log", "previous.log");
        await scenario.writeForeign("app.log");
        await scenario.move("previous.log", "previous.log.1");
        await scenario.move("app.log", "previous.log");
        if (isWrittenLate) await scenario.writeForeign("previous.log");
        await scenario.write("app.log");
      });
      await scenario.assertShipped({ lossRecords: 1 });
    });

  test("but a log that a person has renamed to such a name is reported", async () => {
    await using scenario = await Scenario.open();
    await scenario.write("app.log");
    await scenario.start("*.log");
    await scenario.whileDown(async () => {
      await scenario.move("app.log", "app.log.1");
      await scenario.writeForeign("app.log");
      await scenario.move("app.log", "app.err");
      await scenario.write("app.log");
    });
    await scenario.assertShipped({ lossRecords: 1 });
  });
});

test("the archives of app.log are not taken for missed files of an app.1.log that is older than the entry", async () => {
  await using scenario = await Scenario.open();
  const archive = (number: number) => scenario.fixture.path(`app.${number}.log.gz`);
  let rotations = 0;
  const rotate = async () => {
    for (let number = rotations + 1; number > 1; number -= 1)
      renameSync(archive(number), archive(number + 1));
    await scenario.move("app.1.log", "app.2.log.gz");
    await scenario.move("app.log", "app.1.log");
    await scenario.write("app.log");
    rotations += 1;
  };
  await scenario.write("app.1.log");
  await scenario.start("*.log");
  await scenario.write("app.log");
  await scenario.settle();
  for (const _ of [1, 2]) {
    await rotate();
    await scenario.settle();
  }
  await scenario.whileDown(async () => {
    await rotate();
    await rotate();
  });
  await scenario.assertShipped();
});

suite("an unseen file is a possible loss, although its name has something like a counter", () => {
  for (const [log, rotated, saved] of [
    ["app.log", "app.log.1", "incident-2027.01.05.gz"],
    ["app.1.log", "done.txt", "backup/app.1.log.gz"],
  ] as const)
    test(`${log} that is saved as ${saved}`, async () => {
      await using scenario = await Scenario.open();
      await scenario.write("app.log");
      await scenario.start("*.log");
      await scenario.write(log);
      await scenario.settle();
      await scenario.whileDown(async () => {
        await scenario.move(log, rotated);
        await scenario.writeForeign(log);
        await scenario.move(log, saved);
        await scenario.write(log);
      });
      await scenario.assertShipped({ lossRecords: 1 });
    });
});

for (const name of ["10.0.0.1.log", "web.1.log"])
  test(`${name} is not taken for a shredded file if it starts with binary data`, async () => {
    await using scenario = await Scenario.open();
    const noise = Buffer.from(Array.from({ length: 2048 }, (_, at) => 1 + ((at * 7) % 61)));
    writeFileSync(scenario.fixture.path(name), Buffer.concat([noise, Buffer.from("\ntext\n")]));
    await scenario.start("*.log");
    assert.equal(scenario.fixture.sink.lines().at(-1), "text");
  });
