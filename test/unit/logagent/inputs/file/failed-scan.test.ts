import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { CodedError } from "../../../../../base/errors.ts";
import { messagesOf } from "../../../../../conf/diagnostics/problems.ts";
import { SCAN_MS } from "../../../../../logagent/inputs/file/discovery/scan-schedule.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

/** Counts the scans that begin from now on. */
function countScans(fixture: SourceFixture): { count: number } {
  const scans = { count: 0 };
  const run = fixture.scans.run.bind(fixture.scans);
  fixture.scans.run = (scan, options) => {
    scans.count += 1;
    return run(scan, options);
  };
  return scans;
}

/** Writes a line every 250 ms, and polls without a pause. */
async function growFor(fixture: SourceFixture, running: Running, ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 25) {
    if (passed % 250 === 0) appendFileSync(fixture.path("live.log"), `live ${passed}\n`);
    await fixture.step(running, 25);
  }
}

const liveLines = (fixture: SourceFixture) => fixture.sink.lines().filter((line) => line.startsWith("live"));

suite("a scan that throws", () => {
  test("does not block open files, is not retried at every tick, and is reported until a scan succeeds", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("live.log"), "first\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    const scans = countScans(fixture);
    fixture.owners.ownerOf = () => {
      throw new CodedError("EMFILE", "EMFILE: too many open files");
    };
    await growFor(fixture, running, 20_000);
    await fixture.step(running, 250);
    assert.equal(liveLines(fixture).length, 80);
    assert.ok(scans.count >= 10 && scans.count <= 20_250 / SCAN_MS + 1, `${scans.count} scans`);
    assert.deepEqual(messagesOf(running.context.problems.list()), [
      "Cannot scan for files: EMFILE: too many open files",
    ]);
    assert.ok(running.source.dueMs > fixture.clock.monotonicMs(), "no poll is due at once");
    Reflect.deleteProperty(fixture.owners, "ownerOf");
    await fixture.run(running, 2 * SCAN_MS);
    assert.deepEqual(running.context.problems.list(), []);
    await fixture.stop(running);
  });

  test("rejects the poll if the cause is a bug, after the open files were polled", async () => {
    await using fixture = await SourceFixture.open();
    writeFileSync(fixture.path("live.log"), "first\n");
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    appendFileSync(fixture.path("live.log"), "live\n");
    fixture.owners.ownerOf = () => {
      throw new Error("a bug");
    };
    fixture.clock.advance(SCAN_MS);
    await assert.rejects(running.source.poll(), /a bug/);
    await running.source.idle();
    assert.equal(liveLines(fixture).length, 1);
    Reflect.deleteProperty(fixture.owners, "ownerOf");
    await fixture.stop(running);
  });
});
