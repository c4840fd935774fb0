import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { suite, test } from "node:test";
import { pino } from "pino";
import { systemClock as clock } from "../../../../../base/async/clock.ts";
import { garbageCollector } from "../../../../../base/runtime/v8.ts";
import {
  DirectoryWatcher,
  type Hint,
  STAND_IN_WRITES_MAX,
} from "../../../../../logagent/inputs/file/discovery/watcher.ts";
import { eventually, until } from "../../../../support/process.ts";

const logger = pino({ level: "silent" });

/** A watched directory with one file, and the hints so far. */
async function watched(
  run: (fixture: { folder: string; hints: DirectoryWatcher; told: Hint[] }) => Promise<void>,
) {
  const folder = mkdtempSync(join(tmpdir(), "logagent-hints-"));
  writeFileSync(join(folder, "app.log"), "");
  // An old mtime, so that the kernel's coarse clock causes no hint.
  utimesSync(folder, 1_000_000_000, 1_000_000_000);
  const hints = new DirectoryWatcher({ clock, logger });
  const told: Hint[] = [];
  const target = { hint: (hint: Hint) => told.push(hint) > 0 };
  hints.watch(target, [folder]);
  told.length = 0;
  try {
    await run({ folder, hints, told });
  } finally {
    hints.forget(target);
    rmSync(folder, { recursive: true });
  }
}

suite("DirectoryWatcher", () => {
  test("an event in another directory ends the silence, because the kernel's queue may have overflowed", async () => {
    await watched(async ({ folder, hints, told }) => {
      await watched(async ({ folder: calm }) => {
        const target = { hint: () => true };
        hints.watch(target, [calm]);
        const sinceMs = hints.silentSinceMs([calm]) ?? Number.NaN;
        appendFileSync(join(folder, "app.log"), "1\n");
        await until(() => told.length > 0);
        assert.ok((hints.silentSinceMs([calm]) ?? 0) > sinceMs);
        hints.forget(target);
      });
    });
  });

  test("a directory is silent only while it is watched, and until its first event", async () => {
    await watched(async ({ folder, hints, told }) => {
      const sinceMs = hints.silentSinceMs([folder]) ?? Number.NaN;
      assert.equal(hints.silentSinceMs([folder, tmpdir()]), undefined);
      appendFileSync(join(folder, "app.log"), "1\n");
      await until(() => told.length > 0);
      assert.equal(hints.silentSinceMs([folder]), undefined);
      hints.watchAgain();
      assert.ok((hints.silentSinceMs([folder]) ?? 0) > sinceMs);
    });
  });

  test("reports a rotation right after a write, although the write ended the watch", async () => {
    await watched(async ({ folder, hints, told }) => {
      appendFileSync(join(folder, "app.log"), "1\n");
      await until(() => told.length > 0);
      assert.deepEqual(told.splice(0), [{ kind: "content", path: join(folder, "app.log") }]);
      renameSync(join(folder, "app.log"), join(folder, "app.log.1"));
      assert.deepEqual(told, []);
      hints.watchAgain();
      assert.deepEqual(told, [{ kind: "names", path: folder }]);
    });
  });

  test("writes never cause a hint about names", async () => {
    await watched(async ({ folder, hints, told }) => {
      for (let i = 0; i < 3; i++) {
        appendFileSync(join(folder, "app.log"), "1\n");
        await until(() => told.length > 0);
        hints.watchAgain();
        assert.deepEqual(told.splice(0), [{ kind: "content", path: join(folder, "app.log") }]);
      }
    });
  });

  test("keeps a directory's watch open for a file without one, until there are too many writes", async () => {
    await watched(async ({ folder }) => {
      const stopped = Object.create(clock, { monotonicMs: { value: () => 0 } }) as typeof clock;
      const hints = new DirectoryWatcher({ clock: stopped, logger, watchedFilesMax: 0 });
      const log = join(folder, "app.log");
      const told: Hint[] = [];
      const target = { followsWrites: false, hint: (hint: Hint) => told.push(hint) < 0 };
      hints.watch(target, [folder]);
      hints.files.add(log, 0, () => assert.fail("the file has no watch"));
      try {
        for (let writes = 0; writes <= STAND_IN_WRITES_MAX; writes += 1) {
          assert.notEqual(hints.silentSinceMs([folder]), undefined);
          told.length = 0;
          appendFileSync(log, "1\n");
          await until(() => told.length > 0);
        }
        assert.equal(hints.silentSinceMs([folder]), undefined);
      } finally {
        hints.forget(target);
      }
    });
  });

  test("does not take a bug in a target for a directory that can't be watched", async () => {
    await watched(async ({ folder }) => {
      const hints = new DirectoryWatcher({ clock, logger });
      const target = { hint: () => assert.fail("a bug") };
      assert.throws(() => hints.watch(target, [folder]), /a bug/);
      hints.forget(target);
    });
  });

  test("keeps no reference to a forgotten target whose last file watch had ended [slow]", async () => {
    await watched(async ({ folder }) => {
      const hints = new DirectoryWatcher({ clock, logger });
      const log = join(folder, "app.log");
      const watchAndForget = async () => {
        const told: Hint[] = [];
        const target = { followsWrites: false, hint: (hint: Hint) => told.push(hint) < 0 };
        const write = () => {
          told.length = 0;
          appendFileSync(log, "1\n");
          return until(() => told.length > 0);
        };
        hints.watch(target, [folder]);
        await write();
        const fileWatch = hints.files.add(log, 0, () => target.hint({ kind: "content", path: log }));
        await write();
        hints.files.delete(fileWatch);
        hints.watch(target, []);
        hints.forget(target);
        return new WeakRef(target);
      };
      const forgotten = await watchAndForget();
      const collectGarbage = garbageCollector();
      await eventually(() => {
        collectGarbage();
        assert.equal(forgotten.deref(), undefined);
      });
      // The watcher itself is still in use.
      hints.watchAgain();
    });
  });
});
