// Ordinary events that resemble a rotation or a copy. They must not stall a log, repeat it or raise an alarm.
import assert from "node:assert/strict";
import fs, {
  appendFileSync,
  closeSync,
  copyFileSync,
  linkSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { CodedError } from "../../../../../../base/errors.ts";
import { watchFs } from "../../../../../simulation/file-input/watched-fs.ts";
import {
  compress,
  copyTruncate,
  kernelTick,
  linesAt,
  losses,
  numbered,
  openCase,
  text,
  whileDown,
} from "./tail-case.ts";

/** Separates two events in the timestamps of the file system, which has no fake clock. */
const APART_MS = 50;
const SETTLED_MS = 35_000;

/** Files in subdirectories are outside `allow`, and so unreadable. */
async function open() {
  const fixture = await openCase({ allow: ["/**/logs/*"] });
  let written = 0;
  return {
    fixture,
    path: (name: string) => fixture.path(name),
    all: () => numbered("app", 0, written),
    async write(lines = 10, name = "app.log") {
      await kernelTick();
      appendFileSync(fixture.path(name), text(numbered("app", written, lines)));
      written += lines;
      await kernelTick();
    },
    async start(glob = "app.log", ms = 5_000, from: "beginning" | "end" = "beginning") {
      const running = fixture.start({ path: fixture.path(glob), from });
      await fixture.run(running, ms);
      return running;
    },
    [Symbol.asyncDispose]: () => fixture[Symbol.asyncDispose](),
  };
}

for (const isDown of [false, true])
  test(`a PID file with a digit in its name raises no alarm while the agent ${isDown ? "is down" : "runs"}`, async () => {
    await using log = await open();
    await log.write();
    let running = await log.start();
    const restartService = async () => {
      writeFileSync(log.path("app-worker1.pid"), "123\n");
      await log.write();
    };
    if (isDown) running = await whileDown(log.fixture, running, restartService);
    else await restartService();
    await log.fixture.run(running, SETTLED_MS);
    assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
  });

test("an unreadable rotated file does not hold up the later ones", async () => {
  await using log = await open();
  mkdirSync(log.path("old"));
  await log.write();
  const running = await whileDown(log.fixture, await log.start(), async () => {
    for (const name of ["old/app.log.3", "app.log.2", "app.log.1"]) {
      await log.write();
      renameSync(log.path("app.log"), log.path(name));
      if (name === "app.log.2") compress(log.path(name), "gz");
    }
  });
  await log.write();
  await log.fixture.run(running, 120_000);
  assert.deepEqual(log.fixture.sink.lines(), log.all().toSpliced(10, 10));
});

test("an old unreadable file does not keep a loss from being reported", async () => {
  await using log = await open();
  mkdirSync(log.path("old"));
  writeFileSync(log.path("old/app.log.7"), "ancient\n");
  await log.write();
  appendFileSync(log.path("app.log"), "unfinished");
  const running = await whileDown(log.fixture, await log.start("app.log", 500), async () => {
    rmSync(log.path("app.log"));
    await log.write();
  });
  await log.fixture.run(running, SETTLED_MS);
  assert.equal(losses(log.fixture).length, 2);
});

test("without creation times, a shipped file that is moved away and back is not shipped again [slow]", async (t) => {
  watchFs({ looked: (stats) => typeof stats.ino === "bigint" && Object.assign(stats, { birthtimeNs: 0n }) });
  t.after(() => watchFs(undefined));
  await using log = await open();
  await log.write();
  const running = await log.start("app.log*");
  renameSync(log.path("app.log"), log.path("app.log.1"));
  await log.write(1);
  await log.fixture.run(running, 400_000);
  renameSync(log.path("app.log.1"), `${log.fixture.folder}/away`);
  await log.fixture.run(running, 12_000);
  renameSync(`${log.fixture.folder}/away`, log.path("app.log.1"));
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual(log.fixture.sink.lines(), log.all());
});

test("a large log that is touched between the copy and the truncation is shipped once, with a possible loss", async () => {
  await using log = await open();
  await log.write(5_000);
  const running = await log.start();
  copyFileSync(log.path("app.log"), log.path("app.log.1"));
  await kernelTick();
  utimesSync(log.path("app.log"), new Date(), new Date());
  await log.fixture.step(running, 250);
  truncateSync(log.path("app.log"));
  await log.write();
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual(log.fixture.sink.lines(), log.all());
  assert.deepEqual(losses(log.fixture), [[68_890, "unknown", "truncated below what was read"]]);
});

test("a line that a poll sees between the copy and the truncation is shipped", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start();
  copyFileSync(log.path("app.log"), log.path("app.log.1"));
  await log.write(1);
  await log.fixture.step(running, 250);
  assert.deepEqual(log.fixture.sink.lines(), log.all());
});

test("a file that gets its final name just before it is opened is shipped under that name", async (t) => {
  await using log = await open();
  const running = await log.start("*");
  await log.write(10, "job.tmp");
  const { openSync } = fs;
  const opening = t.mock.method(fs, "openSync", (...args: Parameters<typeof openSync>) => {
    if (args[0] === log.path("job.tmp")) renameSync(log.path("job.tmp"), log.path("job.log"));
    return openSync(...args);
  });
  syncBuiltinESMExports();
  await log.fixture.run(running, SETTLED_MS);
  opening.mock.restore();
  syncBuiltinESMExports();
  assert.deepEqual(
    log.fixture.sink.arrived.map(({ path }) => path),
    Array(10).fill(log.path("job.log")),
  );
});

for (const [name, rotate] of Object.entries({ create: renameSync, copytruncate: copyTruncate }))
  test(`with "from: end", a log that is unreadable during a rotation by ${name} loses no new line`, async (t) => {
    await using log = await open();
    await log.write();
    const { openSync } = fs;
    const opening = t.mock.method(fs, "openSync", (...args: Parameters<typeof openSync>) => {
      if (typeof args[1] === "number" && `${args[0]}`.includes("app.log"))
        throw new CodedError("EACCES", "permission denied");
      return openSync(...args);
    });
    syncBuiltinESMExports();
    const running = await log.start("app.log", 5_000, "end");
    await log.write();
    rotate(log.path("app.log"), log.path("app.log.1"));
    await log.write(20);
    await log.fixture.run(running, 5_000);
    opening.mock.restore();
    syncBuiltinESMExports();
    await log.fixture.run(running, SETTLED_MS);
    const shipped = new Set(log.fixture.sink.lines());
    assert.deepEqual(
      log
        .all()
        .slice(10)
        .filter((line) => !shipped.has(line)),
      [],
    );
  });

test("a log that is rotated while its directory is out of reach is shipped", async () => {
  await using log = await open();
  const [folder, hidden] = [`${log.fixture.folder}/logs`, `${log.fixture.folder}/hidden`];
  await log.write();
  await sleep(APART_MS);
  renameSync(folder, hidden);
  const running = await log.start();
  await sleep(APART_MS);
  await log.write(10, "../hidden/app.log");
  renameSync(`${hidden}/app.log`, `${hidden}/app.log.1`);
  await log.write(10, "../hidden/app.log");
  renameSync(hidden, folder);
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual(log.fixture.sink.lines(), log.all());
});

for (const [name, rotate] of Object.entries({ create: renameSync, copytruncate: copyTruncate }))
  test(`a backup of a large log before a rotation by ${name} changes nothing`, async () => {
    await using log = await open();
    await log.write(1_000);
    const running = await whileDown(log.fixture, await log.start(), async () => {
      await log.write();
      copyFileSync(log.path("app.log"), log.path("app.log.20261227"));
      await log.write();
      rotate(log.path("app.log"), log.path("app.log.1"));
      await log.write();
    });
    await log.fixture.run(running, SETTLED_MS);
    assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
  });

for (const { name, copiedBytes, stallMs } of [
  { name: "app.log.1", copiedBytes: 0, stallMs: 10_000 },
  { name: "app.log.1", copiedBytes: 4_096, stallMs: 10_000 },
  { name: "app.log.1", copiedBytes: 16_384, stallMs: 90_000 },
  { name: "app.1.log", copiedBytes: 16_384, stallMs: 90_000 },
])
  test(`a copytruncate to a matching ${name} that stalls after ${copiedBytes} bytes repeats no line [slow]`, async () => {
    await using log = await open();
    await log.write(3_000);
    const running = await log.start("app*");
    writeFileSync(log.path(name), readFileSync(log.path("app.log")).subarray(0, copiedBytes));
    await log.write();
    await log.fixture.run(running, 1_000);
    log.fixture.clock.wallMs = () => Date.now() + stallMs;
    await log.fixture.run(running, stallMs);
    appendFileSync(log.path(name), readFileSync(log.path("app.log")).subarray(copiedBytes));
    truncateSync(log.path("app.log"));
    await log.write();
    await log.fixture.run(running, SETTLED_MS);
    assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
  });

test("an empty app2.log is not taken for a copy of app.log, so a line just before its deletion is shipped", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start("*.log");
  writeFileSync(log.path("app2.log"), "");
  log.fixture.clock.wallMs = () => Date.now() + 3_000;
  await log.fixture.run(running, 3_000);
  await log.write(1, "app2.log");
  rmSync(log.path("app2.log"));
  await log.fixture.run(running, 5_000);
  assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
});

test("a backup named .bak raises no alarm after a restart", async () => {
  await using log = await open();
  await log.write(1_000);
  const running = await whileDown(log.fixture, await log.start(), async () => {
    copyFileSync(log.path("app.log"), log.path("app.log.bak"));
    await log.write();
  });
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
});

test("logrotate's renamecopy repeats no line", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start();
  renameSync(log.path("app.log"), log.path("app.log.tmp"));
  await log.write();
  copyFileSync(log.path("app.log.tmp"), log.path("app.log.1"));
  rmSync(log.path("app.log.tmp"));
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
});

for (const name of ["app2.log", "app.2.log"])
  test(`${name} is no copy of app.log because it has the same lines when that is deleted`, async () => {
    await using log = await open();
    await log.write();
    const running = await log.start("*.log");
    writeFileSync(log.path(name), text(log.all()));
    await kernelTick();
    rmSync(log.path("app.log"));
    await log.fixture.run(running, 3 * SETTLED_MS);
    assert.deepEqual(log.fixture.sink.lines(), [...log.all(), ...log.all()]);
  });

for (const header of [[], numbered("app", 0, 1)])
  test(`a new log with ${header.length} header lines keeps its path if the log before it is deleted`, async () => {
    await using log = await open();
    await log.write(10, "app.log.0");
    const running = await log.start("app.log.*");
    writeFileSync(log.path("app.log.1"), text(header));
    await kernelTick();
    rmSync(log.path("app.log.0"));
    await log.fixture.run(running, 5_000);
    appendFileSync(log.path("app.log.1"), "next\n");
    await log.fixture.run(running, 3 * SETTLED_MS);
    assert.deepEqual(linesAt(log.fixture, "app.log.1"), [...header, "next"]);
  });

test("a later file with the same lines is no copy of a deleted log that is still written", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start();
  const writer = openSync(log.path("app.log"), "a");
  rmSync(log.path("app.log"));
  await kernelTick();
  writeFileSync(log.path("app.log"), text(log.all()));
  await kernelTick();
  renameSync(log.path("app.log"), log.path("app.log.1"));
  writeFileSync(log.path("app.log"), "");
  await kernelTick();
  appendFileSync(writer, "late\n");
  closeSync(writer);
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual(log.fixture.sink.lines(), [...log.all(), "late", ...log.all()]);
});

test("a later file with the same lines is no copy of a log whose last link is then removed", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start();
  for (const date of ["20270101", "20270102"]) {
    linkSync(log.path("app.log"), log.path(`app.log-${date}`));
    rmSync(log.path("app.log"));
    writeFileSync(log.path("app.log"), date === "20270101" ? text(log.all()) : "");
    await kernelTick();
  }
  rmSync(log.path("app.log-20270101"));
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual(log.fixture.sink.lines(), [...log.all(), ...log.all()]);
});

for (const isCompressed of [false, true])
  test(`an unseen ${isCompressed ? "archive" : "file"} is reported although it is named after a former entry's log`, async () => {
    await using log = await open();
    const { fixture } = log;
    await log.write(1, "job.log");
    await fixture.stop(await log.start("job.log"));
    fixture.owners.setOrder([]);
    rmSync(log.path("job.log"));
    await log.write();
    const running = await whileDown(fixture, await log.start(), async () => {
      for (const name of ["saved.txt", "job.log.1"]) {
        renameSync(log.path("app.log"), log.path(name));
        await log.write();
      }
      if (isCompressed) compress(log.path("job.log.1"), "gz");
    });
    await fixture.run(running, SETTLED_MS);
    assert.equal(losses(fixture).length, 1);
  });

test("the archive of another entry's log is no rotated file of a log that left its path just before", async () => {
  await using log = await open();
  const { fixture } = log;
  await log.write();
  const running = await log.start();
  await fixture.stop(running);
  renameSync(log.path("app.log"), log.path("app.log.1"));
  await kernelTick();
  writeFileSync(log.path("job.log"), "done\n");
  const ofJob = await log.start("job.log");
  await fixture.stop(ofJob);
  compress(log.path("job.log"), "gz");
  await log.start("app.log", SETTLED_MS);
  assert.deepEqual([fixture.sink.lines(), losses(fixture)], [[...log.all(), "done"], []]);
});

test("a PID file that is written together with the next log raises no alarm", async () => {
  await using log = await open();
  await log.write();
  const running = await log.start();
  renameSync(log.path("app.log"), log.path("previous"));
  writeFileSync(log.path("app-4242.pid"), "4242\n");
  await log.write();
  await log.fixture.run(running, SETTLED_MS);
  assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
});

for (const name of ["20270101-1200-01-app.log", "app-20270101.log", "app.log.2027-01-01T12:00"])
  test(`rotating-file-stream's list of rotated files raises no alarm: ${name}`, async () => {
    await using log = await open();
    await log.write();
    const running = await log.start();
    renameSync(log.path("app.log"), log.path(name));
    writeFileSync(log.path("app.log.txt"), `${name.startsWith("app") ? log.path(name) : name}\n`);
    await log.write();
    await log.fixture.run(running, SETTLED_MS);
    assert.deepEqual([log.fixture.sink.lines(), losses(log.fixture)], [log.all(), []]);
  });

for (const line of ["started", "INFO previous log saved as /var/log/app.log.1", '{"app":1}'])
  test(`a log that is renamed to the name of rotating-file-stream's list is still reported: ${line}`, async () => {
    await using log = await open();
    await log.write();
    const running = await whileDown(log.fixture, await log.start(), async () => {
      for (const name of ["app.log.1", "app.log.txt"]) {
        await sleep(APART_MS);
        renameSync(log.path("app.log"), log.path(name));
        await sleep(APART_MS);
        writeFileSync(log.path("app.log"), `${line}\n${name}\n`);
      }
    });
    await log.fixture.run(running, SETTLED_MS);
    assert.deepEqual(
      log.fixture.checkpoints.newestLosses.map(({ reason }) => reason),
      ["another file may have been at the path"],
    );
  });
