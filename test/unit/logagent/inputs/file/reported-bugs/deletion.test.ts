import assert from "node:assert/strict";
import { appendFileSync, closeSync, openSync, unlinkSync, writeFileSync, writeSync } from "node:fs";
import { suite, test } from "node:test";
import { SEARCH_MS } from "../../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { LINGER_MS } from "../../../../../../logagent/inputs/file/reader/tailer.ts";
import { losses, numbered, openCase, SETTLED_MS, text } from "./tail-case.ts";

suite("a file that is deleted", () => {
  test("is read to its end if it is open, including a last line without a newline", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("app.log"), `${text(numbered("app", 0, 100))}the end`);
    unlinkSync(fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["1", ...numbered("app", 0, 100), "the end"]);
    assert.deepEqual(losses(fixture), []);
    await fixture.stop(running);
  });

  test("is still read while its writer has it open", async () => {
    await using fixture = await openCase();
    const writer = openSync(fixture.path("app.log"), "a");
    writeSync(writer, "1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    unlinkSync(fixture.path("app.log"));
    await fixture.run(running, SETTLED_MS);
    writeSync(writer, "2\n");
    await fixture.run(running, SETTLED_MS);
    closeSync(writer);
    assert.deepEqual(fixture.sink.lines(), ["1", "2"]);
    await fixture.stop(running);
  });

  test("is closed without any further event, and leaves no checkpoint", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "1\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    unlinkSync(fixture.path("app.log"));
    await fixture.run(running, LINGER_MS + SETTLED_MS);
    assert.equal(running.source.openFiles, 0);
    await fixture.run(running, SEARCH_MS);
    assert.deepEqual([...fixture.checkpoints.all()], []);
    await fixture.stop(running);
  });

  test("and recreated is read from its start, even if it is longer and starts alike", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "start\n1\n");
    const running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    for (const content of ["start\n2\n3\n", "start\n4\n5\n6\n"]) {
      unlinkSync(fixture.path("app.log"));
      writeFileSync(fixture.path("app.log"), content);
      await fixture.run(running, SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), ["start", "1", "start", "2", "3", "start", "4", "5", "6"]);
    await fixture.stop(running);
  });

  test("stays open for as long as the destination accepts nothing", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 5000)));
    const running = fixture.start({ path: fixture.path("*.log") });
    fixture.sink.closeTopic("t");
    await running.source.poll();
    unlinkSync(fixture.path("app.log"));
    for (let minute = 0; minute < 30; minute++) {
      fixture.clock.advance(60_000);
      await running.source.poll();
    }
    fixture.sink.openTopic("t");
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 5000));
    await fixture.stop(running);
  });

  test("and recreated with the same content by each run of a job is read each time", async () => {
    await using fixture = await openCase();
    const running = fixture.start({ path: fixture.path("*.log") });
    for (let turn = 0; turn < 4; turn++) {
      writeFileSync(fixture.path("job.log"), "job done\n");
      await fixture.run(running, SETTLED_MS);
      unlinkSync(fixture.path("job.log"));
      await fixture.run(running, LINGER_MS + SETTLED_MS);
    }
    assert.deepEqual(fixture.sink.lines(), Array(4).fill("job done"));
    await fixture.stop(running);
  });
});
