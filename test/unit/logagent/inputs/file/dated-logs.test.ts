import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { LARGE_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { openCase, whileDown } from "./reported-bugs/tail-case.ts";

const DAYS = ["app-2026-12-30.log", "app-2026-12-31.log", "app-2027-01-01.log"];
/** Concurrent files take turns of one chunk each. These files need several chunks. */
const LINE_BYTES = 1_000;
const LINES = Math.ceil((2.5 * LARGE_CHUNK_BYTES) / LINE_BYTES);

function day(at: number): string[] {
  return Array.from({ length: LINES }, (_, line) => `${at} ${line} `.padEnd(LINE_BYTES - 1, "."));
}

suite("a log with a date in its name", () => {
  test("is shipped in date order after a pause, and concurrently afterwards", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path(DAYS[0] ?? ""), "first\n");
    let running = fixture.start({ path: fixture.path("app-*.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      for (const [at, name] of DAYS.entries()) appendFileSync(fixture.path(name), `${day(at).join("\n")}\n`);
    });
    await fixture.step(running);
    const lines = fixture.sink.lines();
    assert.equal(lines.length, 1 + 3 * LINES);
    assert.deepEqual(lines, ["first", ...day(0), ...day(1), ...day(2)]);
    for (const name of DAYS) appendFileSync(fixture.path(name), "late\n");
    await fixture.step(running, 250);
    assert.deepEqual(fixture.sink.lines().slice(lines.length), ["late", "late", "late"]);
    await fixture.stop(running);
  });

  test("does not wait for another program's dated log", async () => {
    await using fixture = await openCase({ autoAck: false });
    for (const name of ["api-2026-12-30.log", "app-2026-12-31.log"])
      writeFileSync(fixture.path(name), `${name}\n`);
    const running = fixture.start({ path: fixture.path("*.log") });
    await fixture.step(running);
    assert.equal(fixture.sink.arrived.length, 2);
    await fixture.stop(running);
  });
});
