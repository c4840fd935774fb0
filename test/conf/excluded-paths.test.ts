import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import type { FileEntry } from "../../conf/collect-config.ts";
import { excludedPaths } from "../../conf/excluded-paths.ts";
import { followPaths } from "../../logagent/inputs/file/follow-paths.ts";
import { compress, kernelTick, openCase, rotate } from "../logagent/peer-cases/tail-case.ts";
import { type Running, SourceBed } from "../support/source-bed.ts";

type Fields = Partial<FileEntry> & { readonly path: string };

/** As a config is applied: first whose files are whose, then its tasks. */
async function apply(bed: SourceBed, ...entries: readonly Fields[]): Promise<Running[]> {
  await followPaths(
    entries.map((entry) => ({ topic: "t", ...entry })),
    bed.deps,
  );
  return entries.map((entry) => bed.start(entry));
}

suite("excludedPaths()", () => {
  const has = (pattern: string, path: string) => excludedPaths({ excludePaths: [pattern] })?.has(path);

  test("leaves out what a pattern matches, dot files included, and what rotation has made of it", () => {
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

  test("leaves out no more than that", () => {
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
  test("ships all of a folder but one file, under whatever name that is rotated", async () => {
    await using bed = await SourceBed.open();
    for (const name of ["app.log", "debug.log", "debug.log.1", "debug.log.2"])
      writeFileSync(bed.path(name), `${name}\n`);
    compress(bed.path("debug.log.2"), "gz");
    const [all] = await apply(bed, { path: bed.path("*"), excludePaths: [bed.path("debug.log")] });
    assert.ok(all);
    await bed.step(all);
    renameSync(bed.path("debug.log.1"), bed.path("debug.log.3"));
    renameSync(bed.path("debug.log"), bed.path("debug.log.1"));
    writeFileSync(bed.path("debug.log"), "next\n");
    await bed.run(all, 20_000);
    assert.deepEqual(bed.sink.lines("t"), ["app.log"]);
    assert.deepEqual(all.context.problems.list(), []);
    await bed.stop(all);
  });

  test("claims nothing that it leaves out: the next entry that matches ships it", async () => {
    await using bed = await SourceBed.open();
    for (const name of ["app.log", "debug.log"]) writeFileSync(bed.path(name), `${name}\n`);
    const running = await apply(
      bed,
      { path: bed.path("*.log"), excludePaths: [bed.path("debug.log")] },
      { path: bed.path("d*"), topic: "debug" },
    );
    for (const one of running) await bed.step(one);
    assert.deepEqual(bed.sink.lines("t"), ["app.log"]);
    assert.deepEqual(bed.sink.lines("debug"), ["debug.log"]);
    assert.deepEqual(
      running.flatMap(({ context }) => context.problems.list()),
      [],
    );
    for (const one of running) await bed.stop(one);
  });

  test("stops at a file that it leaves out from now on, and goes on where it stopped when it no longer does", async () => {
    await using bed = await SourceBed.open();
    const path = bed.path("*.log");
    writeFileSync(bed.path("a.log"), "a1\n");
    writeFileSync(bed.path("b.log"), "b1\n");
    const change = async (excludePaths: readonly string[], before?: Running) => {
      if (before !== undefined) await bed.stop(before);
      const [running] = await apply(bed, { path, excludePaths: excludePaths.map(bed.path, bed) });
      assert.ok(running);
      await bed.run(running, 20_000);
      return running;
    };
    let running = await change([]);
    running = await change(["b.log"], running);
    appendFileSync(bed.path("a.log"), "a2\n");
    appendFileSync(bed.path("b.log"), "b2\n");
    await bed.run(running, 20_000);
    assert.deepEqual(bed.sink.lines("t"), ["a1", "b1", "a2"]);
    // Also under the name that rotation gives it.
    renameSync(bed.path("b.log"), bed.path("b.log.1"));
    writeFileSync(bed.path("b.log"), "b3\n");
    await bed.run(running, 20_000);
    assert.deepEqual(bed.sink.lines("t"), ["a1", "b1", "a2"]);
    running = await change([], running);
    assert.deepEqual(bed.sink.lines("t"), ["a1", "b1", "a2", "b2", "b3"]);
    await bed.stop(running);
    assert.deepEqual(
      bed.logged.filter(({ loss }) => loss !== undefined),
      [],
    );
  });

  test("does not go after what was rotated while it was left out", async () => {
    await using bed = await openCase();
    const path = bed.path("*.log");
    const excludePaths = [bed.path("new.log"), bed.path("known.log")];
    const names = ["new.log", "known.log"];
    writeFileSync(bed.path("known.log"), "known 0\n");
    const [first] = await apply(bed, { path });
    assert.ok(first);
    await bed.run(first, 1_000);
    await bed.stop(first);
    const [second] = await apply(bed, { path, excludePaths });
    assert.ok(second);
    await bed.run(second, 1_000);
    for (const turn of [1, 2, 3]) {
      for (const name of names) {
        await kernelTick();
        rotate(bed, name, 5);
        appendFileSync(bed.path(name), `${name} ${turn}\n`);
      }
    }
    await kernelTick();
    await bed.run(second, 20_000);
    await bed.stop(second);
    await kernelTick();
    const [third] = await apply(bed, { path });
    assert.ok(third);
    await bed.run(third, 30_000);
    assert.deepEqual([...bed.sink.lines()].sort(), ["known 0", "known.log 3", "new.log 3"]);
    await bed.stop(third);
  });

  test("ships what was rotated while no agent ran, though rotated names are left out", async () => {
    await using bed = await SourceBed.open();
    const entry = { path: bed.path("app.log*"), excludePaths: [bed.path("app.log.*")] };
    writeFileSync(bed.path("app.log"), "1\n");
    const [first] = await apply(bed, entry);
    assert.ok(first);
    await bed.step(first);
    await bed.stop(first);
    appendFileSync(bed.path("app.log"), "2\n");
    renameSync(bed.path("app.log"), bed.path("app.log.1"));
    writeFileSync(bed.path("app.log"), "3\n");
    const [second] = await apply(bed, entry);
    assert.ok(second);
    await bed.run(second, 20_000);
    assert.deepEqual(bed.sink.lines("t"), ["1", "2", "3"]);
    await bed.stop(second);
  });

  test("leaves out files of a folder, and not what is in folders below, be they links", async () => {
    await using bed = await SourceBed.open();
    mkdirSync(bed.path("real"));
    symlinkSync("real", bed.path("link"));
    writeFileSync(bed.path("real/a.log"), "a\n");
    writeFileSync(bed.path("top.log"), "top\n");
    const [below] = await apply(bed, { path: bed.path("l*/*"), excludePaths: [bed.path("*")] });
    assert.ok(below);
    await bed.step(below);
    assert.deepEqual(bed.sink.lines(), ["a"]);
    await bed.stop(below);
  });

  test("reads no folder of which all is left out", async () => {
    await using bed = await SourceBed.open();
    for (const folder of ["cache/1", "app"]) mkdirSync(bed.path(folder), { recursive: true });
    writeFileSync(bed.path("cache/1/a.log"), "cached\n");
    writeFileSync(bed.path("app/a.log"), "app\n");
    const [all] = await apply(bed, { path: bed.path("**"), excludePaths: [bed.path("cache")] });
    assert.ok(all);
    await bed.step(all);
    assert.deepEqual(bed.sink.lines("t"), ["app"]);
    assert.deepEqual(all.source.folders, [bed.path("").replace(/\/$/, ""), bed.path("app")]);
    await bed.stop(all);
  });
});
