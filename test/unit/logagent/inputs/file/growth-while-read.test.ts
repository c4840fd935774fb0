import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("growth that a poll sees during a read is not mistaken for a truncation", async () => {
  await using fixture = await SourceFixture.open();
  const line = `${"x".repeat(99)}\n`;
  const lines = Math.ceil(SMALL_CHUNK_BYTES / line.length) * 2;
  writeFileSync(fixture.path("a.log"), line.repeat(lines));
  const running = fixture.start({ path: fixture.path("a.log") });
  let reads = 0;
  const look = () => {
    reads += 1;
    if (reads > 1) return;
    // The read has completed, but its result is not delivered yet.
    appendFileSync(fixture.path("a.log"), line);
    running.source.hint({ kind: "content", path: fixture.path("a.log") });
    void running.source.poll();
  };
  watchFs({
    read: (_fd, _position, bytes) => (bytes > SMALL_CHUNK_BYTES ? look() : undefined),
  });
  try {
    await fixture.run(running, 1_000);
  } finally {
    watchFs(undefined);
  }
  assert.ok(reads > 0, "a large read was under way");
  assert.equal(fixture.sink.lines().length, lines + 1);
  assert.deepEqual(running.context.totals.lossesUnknown, 0);
  assert.deepEqual(running.context.totals.bytesLost, 0);
  await fixture.stop(running);
});
