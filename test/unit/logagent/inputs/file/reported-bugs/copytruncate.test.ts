import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { SEARCH_MS } from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { Origins } from "../../../../../../logagent/inputs/file/rotation/origins.ts";
import type { Running, SourceFixture } from "../../../../../support/source-fixture.ts";
import { copyTruncate, kernelTick, losses, numbered, openCase, SETTLED_MS, text } from "./tail-case.ts";

/** A file with ten lines shipped, ten waiting for their topic, and ten only seen. */
async function openBehind(fixture: SourceFixture): Promise<Running> {
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.run(running, 1000);
  fixture.sink.closeTopic("t");
  appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
  await look(fixture, running);
  await nextTurn();
  appendFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
  await look(fixture, running);
  return running;
}

async function look(fixture: SourceFixture, running: Running): Promise<void> {
  fixture.clock.advance(250);
  await running.source.poll();
}

/** Only losses of known size. What was written after the last poll is unknown. */
function known(fixture: SourceFixture) {
  return losses(fixture).filter(([, to]) => to !== "unknown");
}

suite("a file that is copied and truncated before it was read to its end", () => {
  test("resumes in the copy before the new content is read", async () => {
    await using fixture = await openCase();
    const running = await openBehind(fixture);
    appendFileSync(fixture.path("app.log"), text(numbered("app", 30, 10)));
    copyTruncate(fixture.path("app.log"), fixture.path("app.log-20261219"));
    appendFileSync(fixture.path("app.log"), text(numbered("app", 40, 10)));
    await look(fixture, running);
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
    assert.deepEqual(known(fixture), []);
    const ids = new Set(fixture.sink.arrived.slice(0, 40).map(({ fileId }) => fileId));
    assert.equal(ids.size, 1, "the lines of the old content keep its id");
    await fixture.stop(running);
  });

  test("loses the lines that were written after the copy was made", async () => {
    await using fixture = await openCase();
    const running = await openBehind(fixture);
    copyFileSync(fixture.path("app.log"), fixture.path("app.log.1"));
    const { length } = readFileSync(fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), "late\n");
    await look(fixture, running);
    truncateSync(fixture.path("app.log"), 0);
    await look(fixture, running);
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 30));
    assert.deepEqual(known(fixture), [[length, length + "late\n".length, "truncated below what was read"]]);
    await fixture.stop(running);
  });

  test("resumes in a copy that is renamed while its topic accepts nothing", async () => {
    await using fixture = await openCase();
    const running = await openBehind(fixture);
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    await look(fixture, running);
    renameSync(fixture.path("app.log.1"), fixture.path("app.log.2"));
    appendFileSync(fixture.path("app.log"), text(numbered("app", 30, 10)));
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    appendFileSync(fixture.path("app.log"), text(numbered("app", 40, 10)));
    await look(fixture, running);
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 50));
    await fixture.stop(running);
  });

  test("does not resume in a file with different content", async () => {
    await using fixture = await openCase();
    const running = await openBehind(fixture);
    const { length } = readFileSync(fixture.path("app.log"));
    writeFileSync(fixture.path("app.log.1"), text(numbered("other", 0, 100)));
    truncateSync(fixture.path("app.log"), 0);
    await look(fixture, running);
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    // Its name and creation time make it the copy of a later stream.
    assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 20), ...numbered("other", 0, 100)]);
    assert.notEqual(fixture.sink.arrived[20]?.fileId, fixture.sink.arrived[0]?.fileId);
    assert.deepEqual(known(fixture), [
      [text(numbered("app", 0, 20)).length, length, "truncated below what was read"],
    ]);
    await fixture.stop(running);
  });
});

for (const entry of ["app.log", "app.log*"]) {
  test(`${entry} is repeatedly copied over the same file: each line arrives once, in order`, async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path(entry) });
    for (const from of [10, 30, 50]) {
      appendFileSync(fixture.path("app.log"), text(numbered("app", from, 10)));
      await fixture.run(running, 2 * SETTLED_MS);
      await kernelTick();
      appendFileSync(fixture.path("app.log"), text(numbered("app", from + 10, 10)));
      copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    }
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 10, 60));
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });
}

test("an empty log is filled, copied and truncated between two polls: the copy is shipped", async () => {
  await using fixture = await openCase();
  writeFileSync(fixture.path("app.log"), "");
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  await kernelTick();
  appendFileSync(fixture.path("app.log"), "1\n");
  copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
  appendFileSync(fixture.path("app.log"), "2\n");
  await fixture.run(running, SEARCH_MS + SETTLED_MS);
  assert.deepEqual(fixture.sink.lines().toSorted(), ["1", "2"]);
  await fixture.stop(running);
});

test("a copy that is compressed while the search compares it is shipped once", async (t) => {
  await using fixture = await openCase();
  writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
  copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
  await kernelTick();
  writeFileSync(fixture.path("app.log.1.gz"), gzipSync(readFileSync(fixture.path("app.log.1"))));
  const { of } = Origins.prototype;
  t.mock.method(Origins.prototype, "of", function (this: Origins, question: Parameters<typeof of>[0]) {
    if (question.path.endsWith(".gz")) rmSync(fixture.path("app.log.1"), { force: true });
    return of.call(this, question);
  });
  await fixture.run(running, SETTLED_MS);
  assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 20));
  assert.deepEqual(losses(fixture), []);
  await fixture.stop(running);
});
