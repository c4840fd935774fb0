// The real inotify. Each command runs between two ticks.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { basename } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { KERNEL_TICK_MS } from "../../../logagent/files/times.ts";
import { Watcher } from "../../../logagent/inputs/file/discovery/watcher.ts";
import { TailTask } from "../../../logagent/inputs/file/input.ts";
import type { TailDeps } from "../../../logagent/inputs/file/task/context.ts";
import { SourceFixture } from "../../support/source-fixture.ts";

async function start(t: TestContext, globs: readonly string[], before = ":", deps: Partial<TailDeps> = {}) {
  const fixture = await SourceFixture.open();
  const watcher = new Watcher(fixture);
  await watcher.open();
  const ignore = () => undefined;
  const scheduler = { watcher, add: ignore, remove: ignore, requestTick: ignore };
  t.mock.method(fixture.clock, "wallMs", Date.now);
  const tasks = globs.map(
    (glob) =>
      new TailTask(
        fixture.entry({ path: fixture.path(glob), excludePaths: ["/**/*.skip"] }),
        { ...fixture.deps, ...deps },
        scheduler,
      ),
  );
  t.after(async () => {
    for (const task of tasks) await task.stop({ drain: false, signal: t.signal });
    watcher.close();
    await fixture[Symbol.asyncDispose]();
  });
  async function run(command: string): Promise<void> {
    execSync(command, { cwd: fixture.path("") });
    for (let round = 0; round < 5; round += 1) {
      fixture.clock.advance(1_000);
      watcher.drain();
      watcher.files.watchAgain();
      for (const task of tasks) {
        await task.tick();
        await task.source.idle();
      }
    }
  }
  await run(before);
  return {
    run,
    fixture,
    watcher,
    tasks,
    linesByEntry: () => tasks.map(({ status }) => status.linesAcked),
    lost: () => fixture.checkpoints.newestLosses.map(({ path }) => basename(path)),
  };
}

suite("the end of a log keeps its entry's rules, although a catch-all entry matches", () => {
  for (const name of ["a.log.1", "a.log.bak", "saved"])
    test(name, async (t) => {
      const agent = await start(t, ["*.log", "*"], "echo 1 > a.log");
      await agent.run(`echo secret >> a.log; mv a.log ${name}`);
      assert.deepEqual([agent.linesByEntry(), agent.lost()], [[2, 0], []]);
    });
});

suite("each line of a renamed log is shipped once, whichever entry scans first", () => {
  for (const other of ["*.txt", "*"])
    for (const before of [":", ": > a.log"])
      for (const isReversed of [false, true])
        test(`${other} after "${before}"${isReversed ? ", reversed" : ""}`, async (t) => {
          const agent = await start(t, ["*.log", other], before);
          if (isReversed) agent.tasks.reverse();
          await agent.run("echo 1 >> a.log; mv a.log x.txt; echo 2 >> x.txt");
          for (const line of [3, 4]) {
            agent.fixture.clock.advance(70_000);
            await agent.run(":");
            await agent.run(`echo ${line} >> x.txt`);
          }
          assert.deepEqual([agent.fixture.sink.lines(), agent.lost()], [["1", "2", "3", "4"], []]);
        });
});

test("a watched entry is not idle while a deleted file waits for a task", async (t) => {
  const { fixture, tasks } = await start(t, ["*.log", "d/*.log"], "mkdir d; echo 1 > d/a.log");
  const wasIdle = tasks[0]?.isIdle();
  execSync("echo 2 >> a.log; rm a.log", { cwd: fixture.path("d") });
  await tasks[1]?.stop({ drain: false, signal: t.signal });
  assert.deepEqual([wasIdle, tasks[0]?.isIdle()], [true, false]);
});

test("a catch-all entry that scans first leaves the backlog of a closed log to the log's entry", async (t) => {
  const { fixture, run, tasks } = await start(t, ["*.log", "*"], "echo 1 > a.log");
  await tasks.shift()?.stop({ drain: true, signal: t.signal });
  await run("echo secret >> a.log; mv a.log saved");
  assert.deepEqual(fixture.sink.lines(), ["1"]);
  const next = fixture.start({ path: fixture.path("*.log") });
  await fixture.run(next, 2_000);
  await fixture.stop(next);
  assert.deepEqual(fixture.sink.lines(), ["1", "secret"]);
});

suite("an unopened file is shipped or reported if its task stops right after", () => {
  const REPORTED = [[], ["a.log"]];
  const SHIPPED = [["1"], []];
  for (const [command, nextGlob, expected] of [
    ["mv a.log ..", "*.log", REPORTED],
    ["mv a.log x; rm x", "*.log", REPORTED],
    ["gzip a.log", "*.log", SHIPPED],
    ["mkdir old; mv a.log old/a.log.1", "*.log", SHIPPED],
    ["mv a.log ..", "a*.log", REPORTED],
    ["rm a.log", "a*.log", REPORTED],
    ["mv a.log done", "a*.log", SHIPPED],
  ] as const)
    test(`${command}, and ${nextGlob} follows`, async (t) => {
      const { fixture, tasks, lost, watcher } = await start(t, ["*.log"]);
      execSync(`echo 1 > a.log; ${command}`, { cwd: fixture.path("") });
      watcher.drain();
      fixture.owners.setOrder([fixture.path(nextGlob)]);
      await tasks[0]?.stop({ drain: true, signal: t.signal });
      const next = fixture.start({ path: fixture.path(nextGlob) });
      await fixture.run(next, 2_000);
      await fixture.stop(next);
      assert.deepEqual([fixture.sink.lines(), lost()], expected);
    });
});

suite("there is no possible loss for", () => {
  test("a container that the entry doesn't select", async (t) => {
    const agent = await start(t, ["*.log"], ":", {
      openMetadata: ({ entry }) => ({
        decidesRules: true,
        problems: [],
        lookUp: (path) => (path.endsWith("other.log") ? "excluded" : { rules: entry }),
      }),
    });
    await agent.run("echo 1 > other.log; echo 2 > selected.log; rm *.log");
    assert.deepEqual(agent.lost(), ["selected.log"]);
  });

  test("a rename in a directory that the glob reaches by two paths", async (t) => {
    const agent = await start(t, ["*/*.log"], "mkdir v1; ln -s v1 current");
    await agent.run("echo 1 > v1/a.log; mv v1/a.log v1/x; mv v1/x v1/done");
    assert.deepEqual([agent.linesByEntry(), agent.lost()], [[1], []]);
  });

  test("a file whose name is not UTF-8, which is still there", async (t) => {
    const agent = await start(t, ["*.log"]);
    await agent.run("echo 1 > $(printf 'caf\\351.log')");
    const codes = agent.tasks[0]?.status.problems.map(({ code }) => code);
    await agent.run("rm *.log");
    assert.deepEqual([codes?.includes("name-not-utf8"), agent.lost()], [true, []]);
  });

  test("the empty file with which rotating-file-stream tests a rotated name", async (t) => {
    const agent = await start(t, ["*.log"], "echo 1 > app.log");
    await agent.run("touch 20270101-1652-01-app.log; rm 2027*");
    await agent.run("mv app.log 20270101-1652-01-app.log; echo 2 > app.log");
    assert.deepEqual([agent.fixture.sink.lines(), agent.lost()], [["1", "2"], []]);
  });

  for (const [first, archive] of [
    ["app.log.1", "app.log.0.gz"],
    ["20270101-1651-01-app.log", "20270101-1652-01-app.log.gz"],
  ])
    test(`an unopened log that is compressed straight into ${archive}`, async (t) => {
      const agent = await start(t, ["app.log"], "echo 1 > app.log");
      await agent.run(
        `mv app.log ${first}; echo 2 > app.log; gzip < app.log > ${archive}; rm app.log; echo 3 > app.log`,
      );
      assert.deepEqual([agent.fixture.sink.lines(), agent.lost()], [["1", "2", "3"], []]);
    });

  test("the temporary files of mktemp, Python and SQLite", async (t) => {
    const agent = await start(t, ["*"]);
    await agent.run("mktemp -p .; touch tmpk3_x9a0q history.sqlite-journal a.db-wal a.db-shm; rm *");
    assert.deepEqual(agent.lost(), []);
  });
});

suite("an unopened log that is deleted is reported, although", () => {
  for (const [name, command] of Object.entries({
    "its archive is deleted too": "gzip < app.log > app.log.0.gz; rm app.log app.log.0.gz",
    "another rotated file is compressed first": "echo 0 > app.log.1; gzip app.log.1; rm app.log",
    "another rotated file is compressed meanwhile":
      "echo 0 > app.log.1; gzip -k app.log.1; rm app.log app.log.1",
  }))
    test(name, async (t) => {
      const agent = await start(t, ["app.log"], "echo 1 > app.log");
      await agent.run(`mv app.log app.log.9; echo 2 > app.log; ${command}; echo 3 > app.log`);
      assert.deepEqual(agent.lost(), ["app.log"]);
    });
});

test("an unrelated rename of a temporary file doesn't hide that a new log was overwritten", async (t) => {
  const agent = await start(t, ["*.log"]);
  await agent.run("echo 1 > a.log; : > x.tmp; mv x.tmp ..; echo 2 > ../y; mv ../y a.log");
  assert.deepEqual(agent.lost(), ["a.log"]);
});

test("a new directory is scanned at once if an exclusion matches its name, but not its files", async (t) => {
  const agent = await start(t, ["*/*.log"], "mkdir a; echo 1 > a/a.log");
  await agent.run("mkdir b.skip; echo 2 > b.skip/b.log");
  assert.deepEqual(agent.linesByEntry(), [2]);
});

suite("a quiet log gets a new mtime", () => {
  async function lostAfter(t: TestContext, command: string, before = "echo OK > a.log") {
    const agent = await start(t, ["*.log"], before);
    await sleep(2 * KERNEL_TICK_MS);
    for (const one of [":", command, ":", ":", ":"]) await agent.run(one);
    assert.deepEqual(agent.linesByEntry(), [1]);
    return agent.lost();
  }

  for (const command of [
    "touch a.log",
    "touch a.log; chmod 640 a.log; touch a.log",
    "touch -d '1 sec' a.log",
  ])
    test(`${command} is no loss`, async (t) => assert.deepEqual(await lostAfter(t, command), []));

  test("a touch is no loss if the log ends within a line", async (t) =>
    assert.deepEqual(await lostAfter(t, "touch a.log", "printf 'OK\\nhalf' > a.log"), []));

  test("behind a symlink, a touch is no loss either, but a job's same output is a possible one", async (t) => {
    const before = "mkdir real; echo OK > real/a; ln -s real/a a.log";
    assert.deepEqual(await lostAfter(t, "touch a.log", before), []);
    assert.deepEqual(await lostAfter(t, "echo OK > a.log", before), ["a.log"]);
  });

  for (const command of [
    "touch a.log; echo OK > a.log",
    "echo OK > a.log; touch a.log",
    "chmod 640 a.log; echo OK > a.log",
    // As after a write through mmap, there is a new mtime and no event.
    `${process.execPath} -e "fs.utimesSync('a.log', 1, new Date())"`,
  ])
    test(`${command} is a possible loss`, async (t) =>
      assert.deepEqual(await lostAfter(t, command), ["a.log"]));
});
