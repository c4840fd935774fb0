import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { LINGER_MS } from "../../../../../logagent/inputs/file/reader/tailer.ts";
import { MISSING_AFTER_MS, tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

suite("tailStatus()", () => {
  test('reports "waiting for file" after a minute without one, until it appears', async () => {
    await using fixture = await SourceFixture.open();
    const running = fixture.start({ path: fixture.path("typo.log") });
    const state = () => tailStatus("running", running.context, running.source).state;
    await fixture.step(running);
    assert.equal(state(), "running");
    await fixture.run(running, MISSING_AFTER_MS + 1_000);
    assert.equal(state(), "waiting for file");
    assert.deepEqual(tailStatus("running", running.context, running.source).problems, []);
    writeFileSync(fixture.path("typo.log"), "1\n");
    await fixture.run(running, 1_500);
    assert.equal(state(), "running");
    rmSync(fixture.path("typo.log"));
    await fixture.run(running, LINGER_MS + 5_000);
    assert.equal(state(), "running");
    await fixture.run(running, MISSING_AFTER_MS + 1_000);
    assert.equal(state(), "waiting for file");
    await fixture.stop(running);
  });

  test("gives the age of unacknowledged data in whole milliseconds", async () => {
    await using fixture = await SourceFixture.open({ autoAck: false });
    writeFileSync(fixture.path("a.log"), "1\n");
    const running = fixture.start({ path: fixture.path("a.log") });
    await fixture.step(running);
    fixture.clock.advance(12.75);
    assert.equal(tailStatus("running", running.context, running.source).oldestUnackedAgeMs, 13);
    await fixture.stop(running);
  });
});
