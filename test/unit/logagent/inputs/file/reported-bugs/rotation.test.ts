import assert from "node:assert/strict";
import { appendFileSync, linkSync, mkdirSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { LINGER_MS } from "../../../../../../logagent/inputs/file/reader/tailer.ts";
import { kernelTick, linesAt, losses, numbered, openCase, rotate, SETTLED_MS, text } from "./tail-case.ts";

suite("a file that is rotated by renaming", () => {
  test("ships what its writer appends before reopening ahead of the successor", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "4\n");
    appendFileSync(fixture.path("app.log.1"), "2\n");
    await fixture.run(running, 1000);
    appendFileSync(fixture.path("app.log.1"), "3\n");
    appendFileSync(fixture.path("app.log"), "5\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4", "5"]);
    await fixture.stop(running);
  });

  test("is not read again under its new name, which the glob also matches", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    rotate(fixture, "app.log", 1);
    await fixture.run(running, LINGER_MS + SETTLED_MS);
    appendFileSync(fixture.path("app.log"), "3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    await fixture.stop(running);
  });

  test("three times between two polls, for three logs at once: all lines arrive, each path in order", async () => {
    await using fixture = await openCase();
    const names = ["a.log", "b.log", "c.log"];
    const running = fixture.start({ path: fixture.path("*.log") });
    for (const name of names) writeFileSync(fixture.path(name), "");
    await fixture.step(running);
    for (let turn = 0; turn < 3; turn++) {
      for (const name of names) {
        appendFileSync(fixture.path(name), text(numbered(name, turn * 3, 3)));
        rotate(fixture, name, 3);
      }
      await kernelTick();
    }
    await fixture.run(running, 20_000);
    for (const name of names) assert.deepEqual(linesAt(fixture, name), numbered(name, 0, 9));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("ten times, with the oldest deleted and time to read in between: all lines arrive in order", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "");
    const running = fixture.start({ path: fixture.path("app.log") });
    for (let turn = 0; turn < 10; turn++) {
      appendFileSync(fixture.path("app.log"), text(numbered("app", turn * 100, 100)));
      await fixture.run(running, SETTLED_MS);
      rotate(fixture, "app.log", 4);
    }
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1000));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("to a dated name is followed", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), "2\n");
    renameSync(fixture.path("app.log"), fixture.path("app.log-20261120"));
    await kernelTick();
    writeFileSync(fixture.path("app.log"), "3\n");
    await kernelTick();
    renameSync(fixture.path("app.log"), fixture.path("app.log-20261121"));
    writeFileSync(fixture.path("app.log"), "4\n");
    await fixture.run(running, 3 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4"]);
    await fixture.stop(running);
  });

  test("into a directory that no glob matches is still read there", async () => {
    await using fixture = await openCase();
    mkdirSync(fixture.path("live"));
    mkdirSync(fixture.path("old"));
    writeFileSync(fixture.path("live/app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("live/*.log") });
    await fixture.step(running);
    renameSync(fixture.path("live/app.log"), fixture.path("old/app-1.log"));
    appendFileSync(fixture.path("old/app-1.log"), "2\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    await fixture.stop(running);
  });

  test("is followed by its successor even an hour later", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log.1"), "2\n");
    await fixture.run(running, SETTLED_MS);
    for (let minute = 0; minute < 60; minute++) await fixture.step(running, 60_000);
    writeFileSync(fixture.path("app.log"), "3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    await fixture.stop(running);
  });

  test("and written to long after it was closed is still found under its unmatched name", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "2\n");
    await fixture.run(running, 30_000);
    appendFileSync(fixture.path("app.log.1"), "late\n");
    await fixture.run(running, SETTLED_MS);
    await fixture.run(running, LINGER_MS + SETTLED_MS);
    appendFileSync(fixture.path("app.log.1"), "much later\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "late", "much later"]);
    await fixture.stop(running);
  });

  test("repeatedly while the destination accepts nothing: nothing is dropped", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    const running = fixture.start({ path: fixture.path("app.log") });
    fixture.sink.closeTopic("t");
    for (let turn = 1; turn <= 8; turn++) {
      fixture.clock.advance(1000);
      await running.source.poll();
      await kernelTick();
      rotate(fixture, "app.log", 9);
      appendFileSync(fixture.path("app.log"), text(numbered("app", turn * 10, 10)));
    }
    fixture.clock.advance(1000);
    await running.source.poll();
    fixture.sink.openTopic("t");
    await fixture.run(running, 40_000);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 90));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("and deleted with unread lines while the destination accepts nothing loses nothing", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    fixture.sink.closeTopic("t");
    appendFileSync(fixture.path("app.log"), "2\n");
    rotate(fixture, "app.log", 1);
    fixture.clock.advance(1000);
    await running.source.poll();
    unlinkSync(fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), "3\n");
    for (let second = 0; second < 120; second++) {
      fixture.clock.advance(1000);
      await running.source.poll();
    }
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("in the middle of a line: neither half is mistaken for a whole line", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\nbegin");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    writeFileSync(fixture.path("app.log"), "3\n");
    await fixture.run(running, 1000);
    appendFileSync(fixture.path("app.log.1"), "ning and end\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "beginning and end", "3"]);
    await fixture.stop(running);
  });

  test("four times without a write: the empty rotated files block nothing", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (let turn = 0; turn < 4; turn++) {
      await kernelTick();
      rotate(fixture, "app.log", 6);
    }
    appendFileSync(fixture.path("app.log"), "2\n");
    await fixture.run(running, 6 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    await fixture.stop(running);
  });

  test("and renamed back resumes at its offset", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (const turn of [2, 3, 4]) {
      renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
      await fixture.run(running, turn * 1000);
      renameSync(fixture.path("app.log.1"), fixture.path("app.log"));
      appendFileSync(fixture.path("app.log"), `${turn}\n`);
      await fixture.run(running, SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4"]);
    await fixture.stop(running);
  });

  test("by creating a hard link and then removing the old name is followed", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    linkSync(fixture.path("app.log"), fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), "2\n");
    await fixture.run(running, 1500);
    unlinkSync(fixture.path("app.log"));
    writeFileSync(fixture.path("app.log"), "4\n");
    appendFileSync(fixture.path("app.log.1"), "3\n");
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4"]);
    await fixture.stop(running);
  });
});

suite("a file that is replaced by another", () => {
  test("by a rename, as editors do: both are read, the old one to its end", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), "2\n");
    writeFileSync(fixture.path("app.new"), "1\n2\n3\n");
    renameSync(fixture.path("app.new"), fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "1", "2", "3"]);
    await fixture.stop(running);
  });

  test("that is also being read: both are read to their ends", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("a.log"), "a1\n");
    writeFileSync(fixture.path("b.log"), "b1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("a.log"), "a2\n");
    appendFileSync(fixture.path("b.log"), "b2\n");
    renameSync(fixture.path("a.log"), fixture.path("b.log"));
    await fixture.run(running, SETTLED_MS);
    appendFileSync(fixture.path("b.log"), "a3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines().sort(), ["a1", "a2", "a3", "b1", "b2"]);
    await fixture.stop(running);
  });

  test("by swapping names: each resumes at its offset", async () => {
    await using fixture = await openCase();
    for (const name of ["a", "b"]) writeFileSync(fixture.path(`${name}.log`), `${name}1\n`);
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    renameSync(fixture.path("a.log"), fixture.path("between"));
    renameSync(fixture.path("b.log"), fixture.path("a.log"));
    renameSync(fixture.path("between"), fixture.path("b.log"));
    for (const turn of [2, 3]) {
      appendFileSync(fixture.path("a.log"), `b${turn}\n`);
      appendFileSync(fixture.path("b.log"), `a${turn}\n`);
      await fixture.run(running, 2 * SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines().sort(), ["a1", "a2", "a3", "b1", "b2", "b3"]);
    await fixture.stop(running);
  });
});
