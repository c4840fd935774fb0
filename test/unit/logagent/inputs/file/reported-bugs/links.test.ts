import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, symlinkSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";
import { openCase, SETTLED_MS } from "./tail-case.ts";

/** Repoints the link atomically. */
function switchLink(fixture: SourceFixture, name: string, target: string): void {
  symlinkSync(fixture.path(target), fixture.path(`${name}.next`));
  renameSync(fixture.path(`${name}.next`), fixture.path(name));
}

suite("a symbolic link", () => {
  test("that is switched to another file: the first is read to its end, then the second", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("one.txt"), "1\n");
    symlinkSync(fixture.path("one.txt"), fixture.path("current.log"));
    const running = fixture.start({ path: fixture.path("current.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("two.txt"), "3\n");
    switchLink(fixture, "current.log", "two.txt");
    appendFileSync(fixture.path("one.txt"), "2\n");
    appendFileSync(fixture.path("two.txt"), "4\n");
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4"]);
    await fixture.stop(running);
  });

  test("that is switched back and forth: no line is missed or duplicated", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("one.txt"), "1\n");
    writeFileSync(fixture.path("two.txt"), "2\n");
    symlinkSync(fixture.path("one.txt"), fixture.path("current.log"));
    const running = fixture.start({ path: fixture.path("current.log") });
    await fixture.step(running);
    for (const [target, line] of [
      ["two.txt", "3"],
      ["one.txt", "4"],
      ["two.txt", "5"],
    ] as const) {
      switchLink(fixture, "current.log", target);
      appendFileSync(fixture.path(target), `${line}\n`);
      await fixture.run(running, 2 * SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4", "5"]);
    await fixture.stop(running);
  });

  test("to a link whose target is rotated, as with container runtimes, is followed", async () => {
    await using fixture = await openCase();
    for (const folder of ["containers", "pods", "docker"]) mkdirSync(fixture.path(folder));
    const file = fixture.path("docker/c1-json.log");
    writeFileSync(file, "1\n");
    symlinkSync(file, fixture.path("pods/0.log"));
    symlinkSync(fixture.path("pods/0.log"), fixture.path("containers/web.log"));
    const running = fixture.start({ path: fixture.path("containers/*.log") });
    await fixture.step(running);
    for (let turn = 1; turn <= 3; turn++) {
      appendFileSync(file, `${turn} last\n`);
      renameSync(file, `${file}.${turn}`);
      writeFileSync(file, `${turn} first\n`);
      await fixture.run(running, 2 * SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), [
      "1",
      "1 last",
      "1 first",
      "2 last",
      "2 first",
      "3 last",
      "3 first",
    ]);
    await fixture.stop(running);
  });

  test("and nine more to the same file: the file is read once", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("target.txt"), "1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    for (let i = 0; i < 10; i++) {
      symlinkSync(fixture.path("target.txt"), fixture.path(`${i}.log`));
      await fixture.run(running, 1000);
    }
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    await fixture.stop(running);
  });

  test("that is dangling is followed once its target exists", async () => {
    await using fixture = await openCase();
    symlinkSync(fixture.path("late.txt"), fixture.path("app.log"));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, SETTLED_MS);
    writeFileSync(fixture.path("late.txt"), "1\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    await fixture.stop(running);
  });

  test("that is deleted: its file is read to its end", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("target.txt"), "1\n");
    symlinkSync(fixture.path("target.txt"), fixture.path("app.log"));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("target.txt"), "2\n");
    unlinkSync(fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    await fixture.stop(running);
  });
});
