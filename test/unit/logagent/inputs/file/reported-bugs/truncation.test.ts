import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  copyFileSync,
  openSync,
  truncateSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { copyTruncate, losses, numbered, openCase, SETTLED_MS, text } from "./tail-case.ts";

suite("a file that is copied and truncated", () => {
  test("loses nothing if it was read to its end", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (let turn = 1; turn <= 3; turn++) {
      copyTruncate(fixture.path("app.log"), fixture.path(`app.log.${turn}`));
      appendFileSync(fixture.path("app.log"), text(numbered("app", turn * 100, 100)));
      await fixture.run(running, 1000);
    }
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 400));
    await fixture.stop(running);
  });

  test("reports exactly the seen but unread bytes that no copy has", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    fixture.sink.closeTopic("t");
    appendFileSync(fixture.path("app.log"), "22\n");
    fixture.clock.advance(250);
    await running.source.poll();
    // The current lines are read and wait for the topic. The next ones are only seen.
    await nextTurn();
    appendFileSync(fixture.path("app.log"), "333\n");
    fixture.clock.advance(250);
    await running.source.poll();
    truncateSync(fixture.path("app.log"), 0);
    fixture.clock.advance(250);
    await running.source.poll();
    fixture.sink.openTopic("t");
    appendFileSync(fixture.path("app.log"), "4\n");
    await fixture.run(running, 1000);
    assert.equal(fixture.sink.lines().at(-1), "4");
    const shippedBytes = text(fixture.sink.lines().slice(0, -1)).length;
    const lostBytes = losses(fixture).reduce(
      (sum, [from, to]) => sum + (to === "unknown" ? 0 : to - from),
      0,
    );
    assert.equal(shippedBytes + lostBytes, "1\n22\n333\n".length);
    assert.equal(lostBytes, "333\n".length);
    await fixture.stop(running);
  });

  test("by a writer that keeps its position leaves a hole, which is shipped as it is", async () => {
    await using fixture = await openCase();
    const writer = openSync(fixture.path("app.log"), "w");
    writeSync(writer, "before\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    writeSync(writer, "after\n");
    closeSync(writer);
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["before", `${"\0".repeat(7)}after`]);
    await fixture.stop(running);
  });

  test("to a name that the glob matches: each line arrives once, in order", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), "unread\n");
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), "3\n");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "unread", "3"]);
    await fixture.stop(running);
  });
});

suite("a file that is truncated", () => {
  test("fifty times, with shorter and longer content in turn, loses nothing [slow]", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1000)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    let next = 1000;
    for (let turn = 0; turn <= 50; turn++) {
      writeFileSync(fixture.path("app.log"), text(numbered("app", next, turn * 50)));
      next += turn * 50;
      await fixture.run(running, 500);
    }
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, next));
    await fixture.stop(running);
  });

  test("and left empty is not read again", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n2\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    copyFileSync("/dev/null", fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    appendFileSync(fixture.path("app.log"), "3\n");
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3"]);
    await fixture.stop(running);
  });

  test("and grows past its old size before the next poll is read from its start", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1 old\n2 old\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), text(numbered("new", 0, 20)));
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["1 old", "2 old", ...numbered("new", 0, 20)]);
    await fixture.stop(running);
  });

  test("and grows past its old size with the same first lines is read from its start", async () => {
    await using fixture = await openCase();
    const banner = "service starts\nversion 1\n";
    writeFileSync(fixture.path("app.log"), `${banner}a\nb\n`);
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    writeFileSync(fixture.path("app.log"), `${banner}c\nd\ne\nf\n`);
    await fixture.run(running, 1000);
    const again = banner.trimEnd().split("\n");
    assert.deepEqual(fixture.sink.lines(), [...again, "a", "b", ...again, "c", "d", "e", "f"]);
    await fixture.stop(running);
  });

  test("in the middle ships its remaining lines again, and skips nothing", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n2\n3\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    truncateSync(fixture.path("app.log"), 2);
    appendFileSync(fixture.path("app.log"), "4\n");
    await fixture.run(running, 1000);
    assert.deepEqual(fixture.sink.lines(), ["1", "2", "3", "1", "4"]);
    await fixture.stop(running);
  });
});
