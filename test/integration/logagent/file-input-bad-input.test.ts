import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { chmodSync, linkSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { suite, test } from "node:test";
import { messagesOf } from "../../../conf/diagnostics/problems.ts";
import { watchFs } from "../../simulation/file-input/watched-fs.ts";
import { SourceFixture } from "../../support/source-fixture.ts";

const NOBODY = 65534;

/** Runs as a user to whom file permissions apply. */
async function withoutPrivileges<T>(act: () => Promise<T>): Promise<T> {
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(NOBODY);
  try {
    return await act();
  } finally {
    if (isRoot) process.seteuid?.(0);
  }
}

/** Replaces a path with a symlink. */
function swapFor(path: string, target: string): void {
  rmSync(path, { recursive: true });
  symlinkSync(target, path);
}

suite("TailSource with bad input", () => {
  test("reports permission denied for one file, ships the others, and ships it once it is readable", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("a.log"), "a\n");
    writeFileSync(fixture.path("b.log"), "b\n");
    chmodSync(fixture.folder, 0o755);
    chmodSync(fixture.path("."), 0o755);
    chmodSync(fixture.path("a.log"), 0);
    const running = fixture.start({ path: fixture.path("*.log") });
    // Checkpoints are written by the agent's own user.
    running.context.deps.checkpoints.isDurable = () => true;
    await withoutPrivileges(() => fixture.step(running));
    assert.deepEqual(fixture.sink.lines(), ["b"]);
    assert.deepEqual(messagesOf(running.context.problems.list()), [
      `Cannot open ${fixture.path("a.log")}: permission denied`,
    ]);
    chmodSync(fixture.path("a.log"), 0o644);
    await withoutPrivileges(() => fixture.step(running, 1000));
    assert.deepEqual(fixture.sink.lines(), ["b", "a"]);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("reports that a path is a directory, and suggests a pattern for its files", async () => {
    await using fixture = await SourceFixture.open();
    mkdirSync(fixture.path("app"));
    const running = fixture.start({ path: fixture.path("app") });
    await fixture.step(running);
    const path = fixture.path("app");
    assert.deepEqual(messagesOf(running.context.problems.list()), [
      `Cannot read ${path}: it is a directory, expected a regular file (to ship the files in it, use ${path}/*)`,
    ]);
    await fixture.stop(running);
  });

  test("silently skips folders that match a pattern", async () => {
    await using fixture = await SourceFixture.open();
    mkdirSync(fixture.path("app.log"));
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("reports file and folder names that are not valid UTF-8, but accepts a literal U+FFFD", async () => {
    await using fixture = await SourceFixture.open();
    const latin1 = (name: string) => Buffer.from(fixture.path(name), "latin1");
    writeFileSync(latin1("caf\xe9.log"), "a\n");
    writeFileSync(latin1("caf\xe9.txt"), "not matched\n");
    mkdirSync(latin1("d\xe9"));
    mkdirSync(latin1("e\xe9.log"));
    writeFileSync(Buffer.concat([latin1("d\xe9/"), Buffer.from("b.log")]), "b\n");
    writeFileSync(fixture.path("\ufffd.log"), "c\n");
    const why = "its name is not valid UTF-8";
    const problemsOf = async (pattern: string) => {
      const running = fixture.start({ path: fixture.path(pattern) });
      await fixture.step(running);
      await fixture.stop(running);
      return messagesOf(running.context.problems.list()).filter((problem) => problem.includes(why));
    };
    const file = `Cannot ship ${fixture.path("caf\ufffd.log")}: ${why}`;
    const folder = `Cannot scan ${fixture.path("d\ufffd")}: ${why}`;
    assert.deepEqual(await problemsOf("*.log"), [file]);
    assert.deepEqual(fixture.sink.lines(), ["c"]);
    assert.deepEqual(await problemsOf("d*/*.log"), [folder]);
    const other = `Cannot scan ${fixture.path("e\ufffd.log")}: ${why}`;
    assert.deepEqual(await problemsOf("**/*.log"), [file, folder, other]);
  });

  test("reports a FIFO, socket or device instead of opening it", async () => {
    await using fixture = await SourceFixture.open({ allow: ["/**"] });
    execFileSync("mkfifo", [fixture.path("fifo.log")]);
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(fixture.path("socket.log"), resolve));
    symlinkSync("/dev/zero", fixture.path("device.log"));
    writeFileSync(fixture.path("a.log"), "a\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["a"]);
    assert.deepEqual(messagesOf(running.context.problems.list()), [
      `Cannot read ${fixture.path("device.log")}: it is a device, expected a regular file`,
      `Cannot read ${fixture.path("fifo.log")}: it is a FIFO, expected a regular file`,
      `Cannot read ${fixture.path("socket.log")}: it is a socket, expected a regular file`,
    ]);
    rmSync(fixture.path("fifo.log"));
    rmSync(fixture.path("device.log"));
    writeFileSync(fixture.path("device.log"), "now a file\n");
    await fixture.step(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["a", "now a file"]);
    assert.equal(running.context.problems.list().length, 1);
    await fixture.stop(running);
    server.close();
  });

  test("refuses symlinks that lead outside allow, and follows those that stay inside", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(`${fixture.folder}/secret`, "secret\n");
    writeFileSync(fixture.path("real"), "real\n");
    symlinkSync(`${fixture.folder}/secret`, fixture.path("out.log"));
    symlinkSync(fixture.path("real"), fixture.path("in.log"));
    mkdirSync(`${fixture.folder}/elsewhere`);
    writeFileSync(`${fixture.folder}/elsewhere/x.log`, "elsewhere\n");
    symlinkSync(`${fixture.folder}/elsewhere`, fixture.path("folder"));
    const running = fixture.start({ path: fixture.path("{*,folder/*}.log") });
    await fixture.step(running);
    assert.deepEqual(fixture.sink.lines(), ["real"]);
    const allow = `it is outside every path that "allow" names: ${fixture.folder}/logs/**`;
    assert.deepEqual(messagesOf(running.context.problems.list()), [
      `Cannot read ${fixture.path("out.log")} (resolves to ${fixture.folder}/secret): ${allow}`,
      `Cannot read ${fixture.path("folder/x.log")} (resolves to ${fixture.folder}/elsewhere/x.log): ${allow}`,
    ]);
    await fixture.stop(running);
  });

  for (const [what, swap] of [
    [
      "a path",
      (fixture: SourceFixture) => swapFor(fixture.path("app/a.log"), `${fixture.folder}/secret/a.log`),
    ],
    [
      "a folder of a path",
      (fixture: SourceFixture) => swapFor(fixture.path("app"), `${fixture.folder}/secret`),
    ],
  ] as const) {
    test(`reads nothing outside allow when ${what} is swapped between stat and open`, async () => {
      await using fixture = await SourceFixture.open();
      mkdirSync(fixture.path("app"));
      mkdirSync(`${fixture.folder}/secret`);
      writeFileSync(fixture.path("app/a.log"), "a\n");
      linkSync(fixture.path("app/a.log"), fixture.path("b.log"));
      // Both paths have the same inode, so only the resolved path reveals the swap.
      linkSync(fixture.path("app/a.log"), `${fixture.folder}/secret/a.log`);
      const running = fixture.start({ path: fixture.path("app/*.log") });
      let swaps = 0;
      watchFs({
        looked: (_stats, path) => {
          if (path !== fixture.path("app/a.log") || swaps > 0) return;
          swaps += 1;
          swap(fixture);
        },
        read: () => assert.fail("nothing is read"),
      });
      try {
        await fixture.step(running);
      } finally {
        watchFs(undefined);
      }
      assert.equal(swaps, 1);
      assert.deepEqual(messagesOf(running.context.problems.list()), [
        `Cannot read ${fixture.path("app/a.log")} (resolves to ${fixture.folder}/secret/a.log): ` +
          `it is outside every path that "allow" names: ${fixture.folder}/logs/**`,
      ]);
      const other = fixture.start({ path: fixture.path("b.log") });
      await fixture.step(other);
      assert.deepEqual(fixture.sink.lines(), ["a"]);
      await fixture.stop(running);
      await fixture.stop(other);
    });
  }

  test("waits for a missing folder, and is not trapped by symlink loops", async () => {
    await using fixture = await SourceFixture.open();
    const running = fixture.start({ path: fixture.path("app/**/*.log") });
    await fixture.step(running);
    assert.deepEqual(running.context.problems.list(), []);
    mkdirSync(fixture.path("app/deep"), { recursive: true });
    symlinkSync(fixture.path("app"), fixture.path("app/deep/loop"));
    symlinkSync(fixture.path("app/ring.log"), fixture.path("app/ring.log"));
    writeFileSync(fixture.path("app/deep/a.log"), "a\n");
    await fixture.step(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["a"]);
    await fixture.stop(running);
  });

  test("clears a problem when its path is gone", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(`${fixture.folder}/secret`, "secret\n");
    symlinkSync(`${fixture.folder}/secret`, fixture.path("out.log"));
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.equal(running.context.problems.list().length, 1);
    renameSync(fixture.path("out.log"), fixture.path("out"));
    await fixture.step(running, 1000);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });
});
