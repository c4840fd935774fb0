import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { REFUSED_SHOWN_MS, REFUSED_TELL_MS } from "../../../../../logagent/inputs/shared/refused-lines.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("RefusedLines.add() logs refused lines at once and then once a minute, with their count", async () => {
  await using fixture = await SourceFixture.open();
  writeFileSync(fixture.path("app.log"), "a\n");
  const running = fixture.start({ path: fixture.path("app.log") });
  await fixture.step(running);
  const [file] = running.source.files;
  assert.ok(file);
  for (let from = 0; from < 200; from += 2) {
    // Each has a different reason.
    file.cursor.acks.rejected(from, from + 2, 1, {
      code: "MESSAGE_TOO_LARGE",
      message: `too large: ${from}`,
    });
    fixture.clock.advance(REFUSED_TELL_MS / 60);
  }
  const errors = fixture.logged.filter(({ level }) => level >= 50);
  const range = { file: file.checkpoint.id, path: fixture.path("app.log") };
  assert.deepEqual(
    errors.map(({ file, path, from, to, lines }) => ({ file, path, from, to, lines })),
    [
      { ...range, from: 0, to: 2, lines: 1 },
      { ...range, from: 120, to: 122, lines: 60 },
    ],
  );
  assert.equal(fixture.logged.filter(({ about }) => about === "rejected").length, 2);
  assert.equal(running.context.totals.linesRejected, 100);
  fixture.clock.advance(REFUSED_SHOWN_MS);
  await fixture.step(running);
  assert.deepEqual(running.context.problems.list(), []);
  await fixture.stop(running);
});
