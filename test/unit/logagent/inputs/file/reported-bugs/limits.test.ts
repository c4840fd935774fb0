import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, renameSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { copyTruncate, losses, openCase, SETTLED_MS, whileDown } from "./tail-case.ts";

suite("a loss record is written for", () => {
  test("lines that were written after the last poll, and then truncated", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), "nobody saw it\n");
    copyTruncate(fixture.path("app.log"), fixture.path("copy.txt"));
    await fixture.run(running, 1000);
    assert.deepEqual(losses(fixture), [[2, "unknown", "truncated below what was read"]]);
    await fixture.stop(running);
  });

  test("the rest of a file that was moved out of the searched directories while the agent was down", async () => {
    await using fixture = await openCase();
    mkdirSync(fixture.path("live"));
    mkdirSync(fixture.path("archive/2026/11"), { recursive: true });
    writeFileSync(fixture.path("live/app.log"), "1\n");
    let running = fixture.start({ path: fixture.path("live/*.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      appendFileSync(fixture.path("live/app.log"), "2\n");
      renameSync(fixture.path("live/app.log"), fixture.path("archive/2026/11/app.log"));
    });
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1"]);
    assert.deepEqual(losses(fixture), [[2, "unknown", "gone while nobody held it"]]);
    await fixture.stop(running);
  });

  test("an unfinished line in a file that was deleted while the agent was down", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n2\npart");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.run(running, 1000);
    running = await whileDown(fixture, running, () => unlinkSync(fixture.path("app.log")));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    assert.deepEqual(losses(fixture)[0], [4, 8, "gone while nobody held it"]);
    await fixture.stop(running);
  });
});
