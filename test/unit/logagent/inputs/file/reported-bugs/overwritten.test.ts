import assert from "node:assert/strict";
import {
  appendFileSync,
  closeSync,
  openSync,
  renameSync,
  statSync,
  truncateSync,
  unlinkSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { seededRandom } from "../../../../../support/simulation/seeded-random.ts";
import { linesAt, losses, numbered, openCase, rotate, SETTLED_MS, text } from "./tail-case.ts";

const random = seededRandom(7);
const BLOCK_BYTES = 4096;

/** One pass of `shred`: random bytes up to the end of the file's last block. */
function shredPass(path: string): void {
  const noise = Buffer.alloc(Math.ceil(statSync(path).size / BLOCK_BYTES) * BLOCK_BYTES);
  for (let i = 0; i < noise.byteLength; i++) noise[i] = Math.floor(random.next() * 256);
  const fd = openSync(path, "r+");
  writeSync(fd, noise);
  closeSync(fd);
}

suite("a rotated file that is overwritten in place", () => {
  test("by shred ships no new lines, and loses nothing", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1000)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    rotate(fixture, "app.log", 1);
    appendFileSync(fixture.path("app.log"), text(numbered("app", 1000, 10)));
    await fixture.run(running, SETTLED_MS);
    for (let pass = 0; pass < 3; pass++) {
      shredPass(fixture.path("app.log.1"));
      await fixture.run(running, 500);
    }
    truncateSync(fixture.path("app.log.1"), 0);
    await fixture.run(running, 500);
    unlinkSync(fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), text(numbered("app", 1010, 10)));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1020));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("by shred right after its rotation does not ship the random bytes", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1000)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    rotate(fixture, "app.log", 1);
    shredPass(fixture.path("app.log.1"));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1000));
    await fixture.stop(running);
  });

  test("by shred and deleted between two polls loses nothing, if it was idle before", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1000)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    rotate(fixture, "app.log", 1);
    await fixture.run(running, SETTLED_MS);
    shredPass(fixture.path("app.log.1"));
    truncateSync(fixture.path("app.log.1"), 0);
    unlinkSync(fixture.path("app.log.1"));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1000));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("by a job that redacts it is not shipped again", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 1000)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    rotate(fixture, "app.log", 1);
    await fixture.run(running, SETTLED_MS);
    writeFileSync(fixture.path("app.log.1"), text(numbered("***", 0, 1000)), { flag: "r+" });
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 1000));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("loses its unshipped lines, and no others", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    // Its topic accepts nothing, so the next read waits, and later bytes are only seen.
    fixture.sink.closeTopic("t");
    appendFileSync(fixture.path("app.log"), "waits\n");
    fixture.clock.advance(250);
    await running.source.poll();
    await nextTurn();
    rotate(fixture, "app.log", 1);
    appendFileSync(fixture.path("app.log.1"), "unread\n");
    for (let passed = 0; passed < SETTLED_MS; passed += 250) {
      fixture.clock.advance(250);
      await running.source.poll();
    }
    const { size } = statSync(fixture.path("app.log.1"));
    shredPass(fixture.path("app.log.1"));
    fixture.clock.advance(1000);
    await running.source.poll();
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 10), "waits"]);
    assert.deepEqual(losses(fixture), [[size - "unread\n".length, size, "rewritten in place"]]);
    await fixture.stop(running);
  });

  test("and moved back to its path is followed again", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    renameSync(fixture.path("app.log"), fixture.path("app.log.1"));
    await fixture.run(running, SETTLED_MS);
    writeFileSync(fixture.path("app.log.1"), text(numbered("***", 0, 10)), { flag: "r+" });
    await fixture.run(running, 1000);
    renameSync(fixture.path("app.log.1"), fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
    await fixture.run(running, 1000);
    assert.deepEqual(linesAt(fixture, "app.log"), numbered("app", 0, 20));
    await fixture.stop(running);
  });
});
