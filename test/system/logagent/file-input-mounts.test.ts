// inotify has no event for a mount, and a watch stays on the directory that the mount hides.
import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { closeSync, openSync, writeSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { openInotify } from "../../../logagent/files/inotify.ts";
import { Watcher } from "../../../logagent/inputs/file/discovery/watcher.ts";
import { TailTask } from "../../../logagent/inputs/file/input.ts";
import { inNamespace } from "../../support/namespace.ts";
import { until } from "../../support/process.ts";
import { SourceFixture } from "../../support/source-fixture.ts";

/** The agent's clock advances too little for a periodic scan of a watched entry. */
async function start(t: TestContext, before: string) {
  const fixture = await SourceFixture.open({ openInotify });
  const exec = (command: string) => execSync(command, { cwd: fixture.path(""), stdio: "pipe" });
  const { mounts } = fixture.scans;
  exec(`mount -t tmpfs none .`);
  exec(before);
  const watcher = new Watcher({ clock: fixture.clock, logger: fixture.logger, mounts });
  await watcher.open();
  t.mock.method(fixture.clock, "wallMs", Date.now);
  const ignore = () => undefined;
  const entry = fixture.entry({ path: fixture.path("a/b/*.log") });
  const task = new TailTask(entry, fixture.deps, {
    watcher,
    add: ignore,
    remove: ignore,
    requestTick: ignore,
  });
  t.after(async () => {
    await task.stop({ drain: false, signal: t.signal });
    watcher.close();
    await fixture.registry.shutDown();
    exec(`umount --lazy ${fixture.path("")}`);
    await fixture[Symbol.asyncDispose]();
  });
  async function run(command: string): Promise<void> {
    exec(command);
    for (let poll = 0; poll < 5; poll += 1) {
      fixture.clock.advance(250);
      await setTimeout(5);
      watcher.drain();
      await task.tick();
      await task.source.idle();
    }
  }
  await run(":");
  assert.ok(task.source.isWatched);
  return { run, exec, fixture, task };
}

inNamespace(import.meta.filename, () => {
  const cases: Record<string, readonly [before: string, ...changes: string[]]> = {
    "a mount on its directory": ["mkdir -p a/b", "mount -t tmpfs none a/b"],
    "a mount above its directory": ["mkdir -p a/b c/b", "mount --bind c a"],
    "two mounts": ["mkdir -p a/b", "mount -t tmpfs none a/b", "mount -t tmpfs none a/b"],
    "an unmount that leaves the file system mounted elsewhere": [
      "mkdir -p a/b c; mount --bind c a/b",
      "umount a/b",
    ],
  };
  for (const [name, [before, ...changes]] of Object.entries(cases))
    test(`a short-lived log is shipped after ${name}`, async (t) => {
      const { run, fixture } = await start(t, before);
      for (const change of changes) await run(change);
      await run("echo 1 > a/b/job.log");
      await run("rm a/b/job.log");
      assert.deepEqual([fixture.sink.lines(), fixture.checkpoints.newestLosses], [["1"], []]);
    });

  test("a file that is mounted on a log is shipped, and its entry is polled", async (t) => {
    const { run, fixture, task } = await start(t, "mkdir -p a/b c; : > a/b/app.log; echo 1 > c/other");
    await run("mount --bind c/other a/b/app.log");
    await run(":");
    await run(":");
    assert.deepEqual([fixture.sink.lines(), task.source.isWatched], [["1"], false]);
  });

  for (const change of ["mount -o remount,size=9m .", "mount --bind a a", "mount -t tmpfs none a/b"])
    test(`no event is missed between \`${change}\` and the next scan`, async (t) => {
      const { run, exec, fixture } = await start(t, "mkdir -p a/b");
      const reread = t.mock.method(fixture.scans.mounts, "reread");
      exec(change);
      await until(() => reread.mock.callCount() > 0);
      await run("cd a/b; echo 1 > gone.log; rm gone.log; echo 2 > job.log; mv job.log done");
      const lost = fixture.checkpoints.newestLosses.map(({ path }) => path);
      assert.deepEqual([fixture.sink.lines(), lost], [["2"], [fixture.path("a/b/gone.log")]]);
    });

  test("a write to a log that a mount has hidden is reported, also after the agent has closed it", async (t) => {
    const { run, fixture } = await start(t, "mkdir -p a/b; echo 1 > a/b/app.log");
    const fd = openSync(fixture.path("a/b/app.log"), "a");
    t.after(() => closeSync(fd));
    await run("mount -t tmpfs none a/b");
    for (let seconds = 0; seconds < 80; seconds += 1.25) await run(":");
    assert.deepEqual([[...fixture.registry.files], fixture.checkpoints.newestLosses], [[], []]);
    writeSync(fd, "2\n");
    for (let seconds = 0; seconds < 15; seconds += 1.25) await run(":");
    assert.equal(fixture.checkpoints.newestLosses.length, 1);
  });

  test("so is one by a program that exits before the next search", async (t) => {
    const { run, fixture } = await start(t, "mkdir -p a/b; echo 1 > a/b/app.log");
    const fd = openSync(fixture.path("a/b/app.log"), "a");
    await run("mount -t tmpfs none a/b");
    while ([...fixture.registry.files].length > 0) await run(":");
    writeSync(fd, "2\n");
    closeSync(fd);
    for (let seconds = 0; seconds < 15; seconds += 1.25) await run(":");
    assert.equal(fixture.checkpoints.newestLosses.length, 1);
  });

  test("a log that a mount has hidden for a while is no loss", async (t) => {
    const { run, fixture } = await start(t, "mkdir -p a/b; echo 1 > a/b/app.log");
    await run("mount -t tmpfs none a/b");
    for (let seconds = 0; seconds < 80; seconds += 1.25) await run(":");
    for (const command of ["umount a/b", ":", "echo 2 >> a/b/app.log", ":"]) await run(command);
    assert.deepEqual([fixture.sink.lines(), fixture.checkpoints.newestLosses], [["1", "2"], []]);
  });

  test("an unrelated mount starts no scan", async (t) => {
    const { run, task } = await start(t, "mkdir -p a/b c");
    await run(":");
    const { timing } = task.source.streams.context;
    const { scans } = timing;
    await run("mount -t tmpfs none c");
    assert.equal(timing.scans, scans);
  });
});
