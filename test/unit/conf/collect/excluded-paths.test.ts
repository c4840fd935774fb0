import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { excludedPaths } from "../../../../conf/collect/excluded-paths.ts";
import { followPaths } from "../../../../logagent/inputs/file/follow-paths.ts";
import { type Running, SourceFixture } from "../../../support/source-fixture.ts";
import {
  compress,
  kernelTick,
  openCase,
  rotate,
} from "../../logagent/inputs/file/reported-bugs/tail-case.ts";

type Fields = Partial<FileEntry> & { readonly path: string };

/** Applies entries as the agent applies a config: assigns files to entries, then starts the tasks. */
async function apply(fixture: SourceFixture, ...entries: readonly Fields[]): Promise<Running[]> {
  await followPaths(
    entries.map((entry) => ({ topic: "t", ...entry })),
    fixture.deps,
  );
  return entries.map((entry) => fixture.start(entry));
}

suite("excludedPaths()", () => {
  const has = (pattern: string, path: string) => excludedPaths({ excludePaths: [pattern] })?.has(path);

  test("follows a named log into an olddir, but excludes no log of that directory", () => {
    const paths = [
      "/x/old/debug.log.1",
      "/x/archive/debug.log.2.gz",
      "/x/old/debug.log",
      "/x/web/debug.log.1",
    ];
    assert.deepEqual(
      paths.map((path) => has("/x/debug.log", path)),
      [true, true, false, false],
    );
    for (const [pattern, path] of [
      ["/x/*.log", "/x/old/debug.log.1"],
      ["/x/app.log", "/x/db-backup/app.log.1"],
      ["/x/app.log", "/x/backup/app-2027-01-08.log"],
      ["/x/mysql", "/x/backup/mysql-20270108"],
    ] as const)
      assert.equal(has(pattern, path), false, path);
  });

  test("excludes matching paths, including dot files and rotated names", () => {
    const yes: [string, string][] = [
      ["/x/debug.log", "/x/debug.log"],
      ["/x/debug.log", "/x/debug.log.1"],
      ["/x/debug.log", "/x/debug.log.2.gz"],
      ["/x/debug.log", "/x/debug.log.gz"],
      ["/x/debug.log", "/x/debug.log-20261121.zst"],
      ["/x/debug.log", "/x/debug-2026-11-21.log"],
      ["/x/*.log", "/x/.hidden.log"],
      ["/**/*.gz", "/x/y/a.gz"],
      ["/x/{a,b}/*", "/x/b/c"],
      ["/x/cache/**", "/x/cache/a/b"],
      ["/x/cache", "/x/cache/a/b"],
      ["/x/kube-*/", "/x/kube-system/a/b"],
    ];
    for (const [pattern, path] of yes) assert.ok(has(pattern, path), `${pattern} leaves out ${path}`);
  });

  test("excludes nothing else", () => {
    const no: [string, string][] = [
      ["/x/debug.log", "/x/a.log"],
      ["/x/debug.log", "/y/debug.log"],
      ["/x/debug.log", "/x/debug-2.log"],
      ["/x/app", "/x/app-1.log"],
      ["/x/*", "/x/y/a.log"],
      ["/x/*.gz", "/x/a.log"],
    ];
    for (const [pattern, path] of no) assert.ok(!has(pattern, path), `${pattern} leaves ${path} in`);
  });
});

suite("an entry with excludePaths", () => {
  test("ships a whole folder except one file and its rotated names", async () => {
    await using fixture = await SourceFixture.open();
    for (const name of ["app.log", "debug.log", "debug.log.1", "debug.log.2"])
      writeFileSync(fixture.path(name), `${name}\n`);
    compress(fixture.path("debug.log.2"), "gz");
    const [all] = await apply(fixture, {
      path: fixture.path("*"),
      excludePaths: [fixture.path("debug.log")],
    });
    assert.ok(all);
    await fixture.step(all);
    renameSync(fixture.path("debug.log.1"), fixture.path("debug.log.3"));
    renameSync(fixture.path("debug.log"), fixture.path("debug.log.1"));
    writeFileSync(fixture.path("debug.log"), "next\n");
    await fixture.run(all, 20_000);
    assert.deepEqual(fixture.sink.lines("t"), ["app.log"]);
    assert.deepEqual(all.context.problems.list(), []);
    await fixture.stop(all);
  });

  test("does not claim excluded files, so the next matching entry ships them", async () => {
    await using fixture = await SourceFixture.open();
    for (const name of ["app.log", "debug.log"]) writeFileSync(fixture.path(name), `${name}\n`);
    const running = await apply(
      fixture,
      { path: fixture.path("*.log"), excludePaths: [fixture.path("debug.log")] },
      { path: fixture.path("d*"), topic: "debug" },
    );
    for (const one of running) await fixture.step(one);
    assert.deepEqual(fixture.sink.lines("t"), ["app.log"]);
    assert.deepEqual(fixture.sink.lines("debug"), ["debug.log"]);
    assert.deepEqual(
      running.flatMap(({ context }) => context.problems.list()),
      [],
    );
    for (const one of running) await fixture.stop(one);
  });

  test("stops shipping a newly excluded file, and resumes at the same offset when it is included again", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("*.log");
    writeFileSync(fixture.path("a.log"), "a1\n");
    writeFileSync(fixture.path("b.log"), "b1\n");
    const change = async (excludePaths: readonly string[], before?: Running) => {
      if (before !== undefined) await fixture.stop(before);
      const [running] = await apply(fixture, { path, excludePaths: excludePaths.map(fixture.path, fixture) });
      assert.ok(running);
      await fixture.run(running, 20_000);
      return running;
    };
    let running = await change([]);
    running = await change(["b.log"], running);
    appendFileSync(fixture.path("a.log"), "a2\n");
    appendFileSync(fixture.path("b.log"), "b2\n");
    await fixture.run(running, 20_000);
    assert.deepEqual(fixture.sink.lines("t"), ["a1", "b1", "a2"]);
    // The file stays excluded under its rotated name.
    renameSync(fixture.path("b.log"), fixture.path("b.log.1"));
    writeFileSync(fixture.path("b.log"), "b3\n");
    await fixture.run(running, 20_000);
    assert.deepEqual(fixture.sink.lines("t"), ["a1", "b1", "a2"]);
    running = await change([], running);
    assert.deepEqual(fixture.sink.lines("t"), ["a1", "b1", "a2", "b2", "b3"]);
    await fixture.stop(running);
    assert.deepEqual(
      fixture.logged.filter(({ loss }) => loss !== undefined),
      [],
    );
  });

  test("does not backfill files that were rotated while excluded", async () => {
    await using fixture = await openCase();
    const path = fixture.path("*.log");
    const excludePaths = [fixture.path("new.log"), fixture.path("known.log")];
    const names = ["new.log", "known.log"];
    writeFileSync(fixture.path("known.log"), "known 0\n");
    const [first] = await apply(fixture, { path });
    assert.ok(first);
    await fixture.run(first, 1_000);
    await fixture.stop(first);
    const [second] = await apply(fixture, { path, excludePaths });
    assert.ok(second);
    await fixture.run(second, 1_000);
    for (const turn of [1, 2, 3]) {
      for (const name of names) {
        await kernelTick();
        rotate(fixture, name, 5);
        appendFileSync(fixture.path(name), `${name} ${turn}\n`);
      }
    }
    await kernelTick();
    await fixture.run(second, 20_000);
    await fixture.stop(second);
    await kernelTick();
    const [third] = await apply(fixture, { path });
    assert.ok(third);
    await fixture.run(third, 30_000);
    assert.deepEqual([...fixture.sink.lines()].sort(), ["known 0", "known.log 3", "new.log 3"]);
    await fixture.stop(third);
  });

  test("ships a file that was rotated while the agent was offline, even if rotated names are excluded", async () => {
    await using fixture = await SourceFixture.open();
    const entry = { path: fixture.path("app.log*"), excludePaths: [fixture.path("app.log.*")] };
    writeFileSync(fixture.path("app.log"), "1\n");
    const [first] = await apply(fixture, entry);
    assert.ok(first);
    await fixture.step(first);
    await fixture.stop(first);
    appendFileSync(fixture.path("app.log"), "2\n");
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "3\n");
    const [second] = await apply(fixture, entry);
    assert.ok(second);
    await fixture.run(second, 20_000);
    assert.deepEqual(fixture.sink.lines("t"), ["1", "2", "3"]);
    await fixture.stop(second);
  });

  test("excludes a folder's own files but not its subfolders, even symlinked ones", async () => {
    await using fixture = await SourceFixture.open();
    mkdirSync(fixture.path("real"));
    symlinkSync("real", fixture.path("link"));
    writeFileSync(fixture.path("real/a.log"), "a\n");
    writeFileSync(fixture.path("top.log"), "top\n");
    const [below] = await apply(fixture, { path: fixture.path("l*/*"), excludePaths: [fixture.path("*")] });
    assert.ok(below);
    await fixture.step(below);
    assert.deepEqual(fixture.sink.lines(), ["a"]);
    await fixture.stop(below);
  });

  test("does not scan a folder that is excluded entirely", async () => {
    await using fixture = await SourceFixture.open();
    for (const folder of ["cache/1", "app"]) mkdirSync(fixture.path(folder), { recursive: true });
    writeFileSync(fixture.path("cache/1/a.log"), "cached\n");
    writeFileSync(fixture.path("app/a.log"), "app\n");
    const [all] = await apply(fixture, { path: fixture.path("**"), excludePaths: [fixture.path("cache")] });
    assert.ok(all);
    await fixture.step(all);
    assert.deepEqual(fixture.sink.lines("t"), ["app"]);
    assert.deepEqual(
      all.source.folders.flatMap((set) => [...set]),
      [fixture.path("").replace(/\/$/, ""), fixture.path("app")],
    );
    await fixture.stop(all);
  });
});
