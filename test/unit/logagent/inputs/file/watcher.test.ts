import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  appendFileSync,
  closeSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join, relative, resolve } from "node:path";
import process from "node:process";
import { type TestContext, test } from "node:test";
import { pino } from "pino";
import { systemClock as clock } from "../../../../../base/async/clock.ts";
import { garbageCollector } from "../../../../../base/runtime/v8.ts";
import { openInotify as openKernelInotify } from "../../../../../logagent/files/inotify.ts";
import { MountTable } from "../../../../../logagent/files/mounts.ts";
import type { Hint, NameHint } from "../../../../../logagent/inputs/file/discovery/hints.ts";
import { OWN_FOLDERS_MAX } from "../../../../../logagent/inputs/file/discovery/watch-limits.ts";
import { Watcher, type WatcherOptions } from "../../../../../logagent/inputs/file/discovery/watcher.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { eventually, until } from "../../../../support/process.ts";

const logger = pino({ level: "silent" });
const mounted = (type: string) => new MountTable({ read: () => `1 0 0:1 / / rw - ${type} disk rw` });

/** The real kernel watches `logs/`, which has the open file `app.log`. */
async function watched(context: TestContext, options: Partial<WatcherOptions> = {}) {
  const root = realpathSync(mkdtempSync(join(tmpdir(), "logagent-watcher-")));
  const folder = join(root, "logs");
  const log = join(folder, "app.log");
  mkdirSync(folder);
  const fd = openSync(log, "w+");
  const watcher = new Watcher({ clock, logger, ...options });
  await watcher.open();
  const hints: Hint[] = [];
  const target = { hint: (hint: Hint) => void hints.push(hint) };
  watcher.watch(target, [new Set([folder])]);
  hints.length = 0;
  context.after(() => {
    watcher.forget(target);
    watcher.close();
    closeSync(fd);
    rmSync(root, { recursive: true });
  });
  const take = () => {
    watcher.drain();
    return hints
      .splice(0)
      .map((hint) =>
        "path" in hint
          ? `${"change" in hint ? hint.change : hint.kind} ${relative(root, hint.path)}`
          : hint.kind,
      );
  };
  return { root, folder, log, fd, watcher, target, hints, take };
}

test("a directory's watch reports no write, and a file's watch only the first until it is restarted", async (context) => {
  const { log, fd, watcher, take } = await watched(context);
  const onEnd = context.mock.fn();
  watcher.files.add(fd, 0, onEnd);
  for (const round of [1, 2]) {
    for (let write = 0; write < 100; write += 1) {
      appendFileSync(log, "1\n");
      assert.deepEqual(take(), []);
    }
    assert.equal(onEnd.mock.callCount(), round);
    watcher.files.watchAgain();
  }
});

test("two rotations arrive in order, with their names paired", async (context) => {
  const { log, hints, take } = await watched(context);
  for (const suffix of [".1", ".ü"]) {
    renameSync(log, log + suffix);
    writeFileSync(log, "");
  }
  await until(() => hints.length === 6);
  const [a, b, , c, d] = (hints as NameHint[]).map(({ cookie }) => cookie);
  assert.ok(a === b && c === d && a !== c);
  assert.deepEqual(
    take(),
    [".1", ".ü"].flatMap((suffix) => [
      "moved-from logs/app.log",
      `moved-to logs/app.log${suffix}`,
      "created logs/app.log",
    ]),
  );
});

test("an overflow is reported and ends the file watches, and then events resume [slow]", async (context) => {
  const { folder, log, fd, watcher, take } = await watched(context);
  const onEnd = context.mock.fn();
  watcher.files.add(fd, 0, onEnd);
  const [a, b] = [join(folder, "a"), join(folder, "b")];
  writeFileSync(a, "");
  for (let left = Number(readFileSync("/proc/sys/fs/inotify/max_queued_events")); left >= 0; left -= 4) {
    renameSync(a, b);
    renameSync(b, a);
  }
  appendFileSync(log, "unreported\n");
  assert.deepEqual([take().at(-1), onEnd.mock.callCount()], ["overflow", 1]);
  watcher.files.watchAgain();
  appendFileSync(log, "reported\n");
  rmSync(log);
  assert.deepEqual([take(), onEnd.mock.callCount()], [["deleted logs/app.log"], 2]);
});

test("overflows are all counted, and get one warning a minute", async (context) => {
  const manual = new ManualClock();
  const warn = context.mock.method(logger, "warn");
  const openInotify = async () => ({
    ...(await openKernelInotify()),
    read: () => [{ kind: "overflow" } as const],
  });
  const { watcher } = await watched(context, { clock: manual, openInotify });
  const warningsAfter = (ms: number) => {
    manual.advance(ms);
    watcher.drain();
    return warn.mock.callCount();
  };
  assert.deepEqual([0, 59_000, 1_000].map(warningsAfter), [1, 1, 2]);
  assert.equal(watcher.overflows, 3);
});

test("events still arrive after a flood of wakeups", async (context) => {
  const { log, hints } = await watched(context);
  for (let count = 1; count <= 60; count += 1) {
    writeFileSync(`${log}.${count}`, "");
    while (hints.length < count) await clock.sleep(1);
  }
  assert.equal(hints.length, 60);
});

test("a directory that is replaced is watched again, and the old one is not", async (context) => {
  const { root, folder, log, watcher, target, take } = await watched(context);
  renameSync(folder, join(root, "old"));
  mkdirSync(folder);
  assert.deepEqual([take(), watcher.covers(target, [folder], mounted("ext4"))], [["names logs"], false]);
  watcher.enter(target, folder);
  for (const path of [join(root, "old/other.log"), log]) writeFileSync(path, "");
  assert.deepEqual(
    [take(), watcher.covers(target, [folder], mounted("ext4"))],
    [["created logs/app.log"], true],
  );
});

test("a directory's deletion is reported at once, although one of its deleted files is open", async (context) => {
  const { root, folder, log, watcher, target, take } = await watched(context);
  rmSync(log);
  mkdirSync(join(root, "other"));
  rmSync(join(root, "other"), { recursive: true });
  assert.deepEqual(take(), ["deleted logs/app.log"]);
  rmSync(folder, { recursive: true });
  mkdirSync(folder);
  assert.deepEqual([take(), watcher.covers(target, [folder], mounted("ext4"))], [["names logs"], false]);
});

test("a directory keeps its watch when another path to it is dropped", async (context) => {
  const { root, folder, log, watcher, target, take } = await watched(context);
  const link = join(root, "link");
  symlinkSync(folder, link);
  watcher.watch(target, [new Set([folder, link])]);
  assert.equal(watcher.covers(target, [link], mounted("ext4")), false);
  watcher.watch(target, [new Set([folder])]);
  rmSync(log);
  assert.deepEqual(take(), ["names link", "deleted logs/app.log"]);
});

test("a deleted symlink's path gets no more events of its directory", async (context) => {
  const { root, folder, log, watcher, target, take } = await watched(context);
  const link = join(root, "link");
  symlinkSync(folder, link);
  watcher.watch(target, [new Set([root, folder, link])]);
  take();
  rmSync(link);
  rmSync(log);
  assert.deepEqual(take(), ["deleted link", "names link", "deleted logs/app.log"]);
});

test("a watch does not cover a network mount", async (context) => {
  const { folder, watcher, target } = await watched(context);
  assert.equal(watcher.covers(target, [folder], mounted("nfs4")), false);
});

test("nothing is covered without inotify", async (context) => {
  const { folder, fd, watcher, target } = await watched(context, {
    openInotify: () => Promise.reject(new Error("no addon")),
  });
  assert.equal(watcher.covers(target, [folder], mounted("ext4")), false);
  assert.equal(watcher.files.isGranted(watcher.files.add(fd, 0, () => undefined)), false);
});

test("a bug in a target is not taken for a directory that can't be watched", async (context) => {
  const { root, watcher } = await watched(context);
  const target = { hint: () => assert.fail("a bug") };
  assert.throws(() => watcher.watch(target, [new Set([root])]), /a bug/);
  watcher.forget(target);
});

test("a bug in a target is an uncaught exception, although koffi has made the call", async (context) => {
  const { folder, log, watcher } = await watched(context);
  const target = { hint: ({ kind }: Hint) => assert.notEqual(kind, "name", "a bug") };
  const uncaught: unknown[] = [];
  process.setUncaughtExceptionCaptureCallback((error) => void uncaught.push(error));
  context.after(() => process.setUncaughtExceptionCaptureCallback(null));
  watcher.watch(target, [new Set([folder])]);
  rmSync(log);
  await until(() => uncaught.length > 0);
  watcher.forget(target);
  assert.match(String(uncaught), /a bug/);
});

test("no reference is kept to a forgotten target whose last file watch had ended [slow]", async (context) => {
  const { folder, log, fd, watcher } = await watched(context);
  const watchAndForget = () => {
    const target = { hint: () => undefined };
    watcher.watch(target, [new Set([folder])]);
    const fileWatch = watcher.files.add(fd, 0, () => target.hint());
    appendFileSync(log, "1\n");
    watcher.drain();
    watcher.files.delete(fileWatch);
    watcher.forget(target);
    return new WeakRef(target);
  };
  const forgotten = watchAndForget();
  const collectGarbage = garbageCollector();
  await eventually(() => {
    collectGarbage();
    assert.equal(forgotten.deref(), undefined);
  });
});

test("large targets share one limit on directories, which leaves a small target its own", async (context) => {
  const { root, watcher } = await watched(context, { watchedFoldersMax: 3_000 });
  const [first, second, small] = [1_800, 1_800, 1_000].map((count, at) => {
    const folders = Array.from({ length: count }, (_, i) => join(root, `${at}/${i}`));
    for (const folder of folders) mkdirSync(folder, { recursive: true });
    const target = { hint: () => undefined };
    watcher.watch(target, []);
    /** What a task does after a scan. Returns how many of its directories are watched. */
    const settle = () => {
      const fits = watcher.admits(target, new Set(folders));
      watcher.watch(target, [new Set(fits ? folders : folders.slice(0, OWN_FOLDERS_MAX))]);
      return folders.filter((one) => watcher.covers(target, [one], ext4)).length;
    };
    return { target, folders, settle };
  });
  const ext4 = mounted("ext4");
  // Their scans run at the same time.
  for (let at = 0; at < 1_800; at += 1)
    for (const { target, folders } of [first!, second!]) watcher.enter(target, folders[at]!);
  assert.deepEqual([first!.settle(), second!.settle(), small!.settle()], [OWN_FOLDERS_MAX, 1_800, 1_000]);
  watcher.forget(second!.target);
  assert.equal(first!.settle(), 1_800);
  for (const { target } of [first!, small!]) watcher.forget(target);
});

test("a process that exits with unread events keeps its exit code", async (context) => {
  const { folder } = await watched(context);
  const script = `
    const { openInotify } = await import(process.argv[1]);
    const inotify = await openInotify();
    inotify.watchNames(".");
    inotify.listen(() => undefined);
    process.exitCode = 3;
    process.on("exit", () => process.getBuiltinModule("node:fs").mkdirSync("new"));`;
  const module = resolve("logagent/files/inotify.ts");
  const { status } = spawnSync(process.execPath, ["--input-type=module", "-e", script, module], {
    cwd: folder,
  });
  assert.equal(status, 3);
});

test("the end of more watches than the kernel's default queue holds is no overflow [slow]", async (context) => {
  const count = 17_000;
  const { root, watcher, take } = await watched(context);
  const folders = Array.from({ length: count }, (_, i) => join(root, `tree/${i}`));
  for (const folder of folders) mkdirSync(folder, { recursive: true });
  take();
  const large = { hint: () => undefined };
  watcher.watch(large, [new Set(folders)]);
  watcher.forget(large);
  assert.deepEqual(take(), []);
});
