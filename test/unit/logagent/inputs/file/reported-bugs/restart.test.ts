import assert from "node:assert/strict";
import { appendFileSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import {
  copyTruncate,
  kernelTick,
  losses,
  numbered,
  openCase,
  rotate,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

suite("while the agent is down", () => {
  test("a file with unread lines is renamed, and another is created: both are read in order", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      appendFileSync(fixture.path("app.log"), text(numbered("app", 100, 100)));
      rotate(fixture, "app.log", 3);
      appendFileSync(fixture.path("app.log"), text(numbered("app", 200, 100)));
    });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 300));
    await fixture.stop(running);
  });

  test("a file is rotated three times: the missed files are found under their rotated names", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "0\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      for (let turn = 1; turn <= 3; turn++) {
        await kernelTick();
        rotate(fixture, "app.log", 5);
        appendFileSync(fixture.path("app.log"), `${turn}\n`);
      }
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["0", "1", "2", "3"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("a file with a one-kilobyte banner is renamed within the glob: only its rest is read", async () => {
    await using fixture = await openCase();
    const banner = "x".repeat(1500);
    writeFileSync(fixture.path("a.log"), `${banner}\n`);
    let running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      renameSync(fixture.path("a.log"), fixture.path("b.log"));
      writeFileSync(fixture.path("a.log"), `${banner}\nother\n`);
      appendFileSync(fixture.path("b.log"), "rest\n");
    });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines().sort(), ["other", "rest", banner, banner].sort());
    await fixture.stop(running);
  });

  test("a file with unread lines is rotated and deleted: the loss is reported", async () => {
    await using fixture = await openCase({ autoAck: false });
    writeFileSync(fixture.path("app.log"), "1\n2\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    fixture.sink.ackAll();
    appendFileSync(fixture.path("app.log"), "3\n");
    await fixture.step(running, 250);
    running = await whileDown(fixture, running, () => {
      unlinkSync(fixture.path("app.log"));
      writeFileSync(fixture.path("app.log"), "4\n");
    });
    await fixture.run(running, SETTLED_MS);
    assert.equal(fixture.sink.lines().at(-1), "4");
    assert.deepEqual(losses(fixture), [
      [4, 6, "gone while nobody held it"],
      [6, "unknown", "gone while nobody held it"],
    ]);
    await fixture.stop(running);
  });

  test("a half-written line is completed: it is read once, complete", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "partial");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), []);
    running = await whileDown(fixture, running, () =>
      appendFileSync(fixture.path("app.log"), " line\nnext\n"),
    );
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["partial line", "next"]);
    await fixture.stop(running);
  });

  test("nothing happens: nothing is read again", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    writeFileSync(fixture.path("app.log.1"), "0\n");
    let running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    for (let turn = 0; turn < 5; turn++) {
      running = await whileDown(fixture, running);
      await fixture.run(running, 1000);
    }
    assert.deepEqual(fixture.sink.lines().sort(), ["0", "1"]);
    await fixture.stop(running);
  });

  test("a file grows from a few bytes past the fingerprint length: it resumes at its offset each time", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (const [from, count] of [
      [1, 1],
      [2, 998],
      [1000, 1000],
    ] as const) {
      running = await whileDown(fixture, running, () =>
        appendFileSync(fixture.path("app.log"), text(numbered("app", from, count))),
      );
      await fixture.run(running, 1000);
    }
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 2000));
    await fixture.stop(running);
  });

  test("a file is copied and truncated: only its new content is read", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "before\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
      appendFileSync(fixture.path("app.log"), "after, and longer than before\n");
    });
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["before", "after, and longer than before"]);
    assert.deepEqual(losses(fixture), []);
    assert.equal(
      running.context.totals.lossesUnknown,
      1,
      "nobody sees what came between copy and truncation",
    );
    await fixture.stop(running);
  });

  test("the checkpoints are damaged: the previous ones are used, and nothing is lost", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 5)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () =>
      writeFileSync(join(fixture.folder, "checkpoints", "checkpoints"), '{"curr_offs":\n'),
    );
    await fixture.run(running, 1000);
    assert.deepEqual([...new Set(fixture.sink.lines())], numbered("app", 0, 5));
    assert.ok(
      fixture.logged.some(({ level }) => level >= 40),
      "it says so",
    );
    await fixture.stop(running);
  });

  test("a rotation in progress completes: old lines still arrive before new ones", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), "2\n");
    rotate(fixture, "app.log", 3);
    appendFileSync(fixture.path("app.log"), "4\n");
    await fixture.run(running, 1000);
    running = await whileDown(fixture, running, () => appendFileSync(fixture.path("app.log.1"), "3\n"));
    await fixture.run(running, 1000);
    running = await whileDown(fixture, running, async () => {
      await kernelTick();
      rotate(fixture, "app.log", 3);
      appendFileSync(fixture.path("app.log"), "5\n");
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4", "5"]);
    await fixture.stop(running);
  });
});

suite("when the agent stops before the destination has acknowledged", () => {
  test("unacknowledged lines are sent again, whether or not they arrived", async () => {
    await using fixture = await openCase({ autoAck: false });
    writeFileSync(fixture.path("app.log"), "1\n2\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    fixture.sink.ackAll();
    appendFileSync(fixture.path("app.log"), "3\n4\n");
    await fixture.step(running, 250);
    fixture.sink.forget(() => true);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    running = await whileDown(fixture, running, () => rotate(fixture, "app.log", 1));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4"]);
    await fixture.stop(running);
  });

  test("repeatedly, with a rotation each time, nothing is missed and the order is kept", async () => {
    await using fixture = await openCase({ autoAck: false });
    writeFileSync(fixture.path("app.log"), "1\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (let turn = 2; turn <= 5; turn++) {
      fixture.sink.forget(() => true);
      running = await whileDown(fixture, running, async () => {
        await kernelTick();
        rotate(fixture, "app.log", 9);
        appendFileSync(fixture.path("app.log"), `${turn}\n`);
      });
      await fixture.run(running, 500);
    }
    fixture.sink.forget(() => true);
    fixture.sink.autoAck = true;
    running = await whileDown(fixture, running);
    await fixture.run(running, 6 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "4", "5"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });
});
