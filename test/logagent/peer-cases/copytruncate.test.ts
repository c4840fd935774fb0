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
import { SEARCH_MS } from "../../../logagent/inputs/file/context/scan-timing.ts";
import { Origins } from "../../../logagent/inputs/file/copies/origins.ts";
import type { Running, SourceBed } from "../../support/source-bed.ts";
import { copyTruncate, kernelTick, losses, numbered, openCase, SETTLED_MS, text } from "./tail-case.ts";

/** A file of which ten lines are shipped, ten wait for their topic, and ten were only seen. */
async function openBehind(bed: SourceBed): Promise<Running> {
  writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
  const running = bed.start({ path: bed.path("app.log") });
  await bed.run(running, 1000);
  bed.sink.closeTopic("t");
  appendFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
  await look(bed, running);
  await nextTurn();
  appendFileSync(bed.path("app.log"), text(numbered("app", 20, 10)));
  await look(bed, running);
  return running;
}

async function look(bed: SourceBed, running: Running): Promise<void> {
  bed.clock.advance(250);
  await running.source.poll();
}

/** Of those of known extent; what came after the last look nobody knows. */
function known(bed: SourceBed) {
  return losses(bed).filter(([, to]) => to !== "unknown");
}

suite("a file that is copied and truncated before it was read to its end", () => {
  test("is read on in the copy, before what is written next", async () => {
    await using bed = await openCase();
    const running = await openBehind(bed);
    appendFileSync(bed.path("app.log"), text(numbered("app", 30, 10)));
    copyTruncate(bed.path("app.log"), bed.path("app.log-20261219"));
    appendFileSync(bed.path("app.log"), text(numbered("app", 40, 10)));
    await look(bed, running);
    bed.sink.openTopic("t");
    await bed.run(running, SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
    assert.deepEqual(known(bed), []);
    const ids = new Set(bed.sink.arrived.slice(0, 40).map(({ fileId }) => fileId));
    assert.equal(ids.size, 1, "the lines of the old content keep its id");
    await bed.stop(running);
  });

  test("has lost what was written after the copy was made", async () => {
    await using bed = await openCase();
    const running = await openBehind(bed);
    copyFileSync(bed.path("app.log"), bed.path("app.log.1"));
    const { length } = readFileSync(bed.path("app.log.1"));
    appendFileSync(bed.path("app.log"), "late\n");
    await look(bed, running);
    truncateSync(bed.path("app.log"), 0);
    await look(bed, running);
    bed.sink.openTopic("t");
    await bed.run(running, SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 30));
    assert.deepEqual(known(bed), [[length, length + "late\n".length, "truncated below what was read"]]);
    await bed.stop(running);
  });

  test("is read on in the copy that is moved on while its topic takes nothing", async () => {
    await using bed = await openCase();
    const running = await openBehind(bed);
    copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
    await look(bed, running);
    renameSync(bed.path("app.log.1"), bed.path("app.log.2"));
    appendFileSync(bed.path("app.log"), text(numbered("app", 30, 10)));
    copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
    appendFileSync(bed.path("app.log"), text(numbered("app", 40, 10)));
    await look(bed, running);
    bed.sink.openTopic("t");
    await bed.run(running, SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 0, 50));
    await bed.stop(running);
  });

  test("is not read on in a file of another content", async () => {
    await using bed = await openCase();
    const running = await openBehind(bed);
    const { length } = readFileSync(bed.path("app.log"));
    writeFileSync(bed.path("app.log.1"), text(numbered("other", 0, 100)));
    truncateSync(bed.path("app.log"), 0);
    await look(bed, running);
    bed.sink.openTopic("t");
    await bed.run(running, SETTLED_MS);
    // By its name and birth it is the copy of a later content.
    assert.deepEqual(bed.sink.lines(), [...numbered("app", 0, 20), ...numbered("other", 0, 100)]);
    assert.notEqual(bed.sink.arrived[20]?.fileId, bed.sink.arrived[0]?.fileId);
    assert.deepEqual(known(bed), [
      [text(numbered("app", 0, 20)).length, length, "truncated below what was read"],
    ]);
    await bed.stop(running);
  });
});

for (const entry of ["app.log", "app.log*"]) {
  test(`${entry} is copied into the same file again and again: each line comes once, in order`, async () => {
    await using bed = await openCase();
    const running = bed.start({ path: bed.path(entry) });
    for (const from of [10, 30, 50]) {
      appendFileSync(bed.path("app.log"), text(numbered("app", from, 10)));
      await bed.run(running, 2 * SETTLED_MS);
      await kernelTick();
      appendFileSync(bed.path("app.log"), text(numbered("app", from + 10, 10)));
      copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
    }
    await bed.run(running, SETTLED_MS);
    assert.deepEqual(bed.sink.lines(), numbered("app", 10, 60));
    assert.deepEqual(losses(bed), []);
    await bed.stop(running);
  });
}

test("an empty log is filled, copied and truncated between two looks: the copy is shipped", async () => {
  await using bed = await openCase();
  writeFileSync(bed.path("app.log"), "");
  const running = bed.start({ path: bed.path("app.log") });
  await bed.step(running);
  await kernelTick();
  appendFileSync(bed.path("app.log"), "1\n");
  copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
  appendFileSync(bed.path("app.log"), "2\n");
  await bed.run(running, SEARCH_MS + SETTLED_MS);
  assert.deepEqual(bed.sink.lines().toSorted(), ["1", "2"]);
  await bed.stop(running);
});

test("a copy that is compressed while the search compares it comes once", async (t) => {
  await using bed = await openCase();
  writeFileSync(bed.path("app.log"), text(numbered("app", 0, 10)));
  const running = bed.start({ path: bed.path("app.log") });
  await bed.step(running);
  appendFileSync(bed.path("app.log"), text(numbered("app", 10, 10)));
  copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
  await kernelTick();
  writeFileSync(bed.path("app.log.1.gz"), gzipSync(readFileSync(bed.path("app.log.1"))));
  const { of } = Origins.prototype;
  t.mock.method(Origins.prototype, "of", function (this: Origins, question: Parameters<typeof of>[0]) {
    if (question.path.endsWith(".gz")) rmSync(bed.path("app.log.1"), { force: true });
    return of.call(this, question);
  });
  await bed.run(running, SETTLED_MS);
  assert.deepEqual(bed.sink.lines(), numbered("app", 0, 20));
  assert.deepEqual(losses(bed), []);
  await bed.stop(running);
});
