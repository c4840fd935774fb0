import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { HELD_LINE_BYTES_PER_SECOND } from "../../../../../logagent/inputs/file/stream/stream.ts";
import { LARGE_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { SourceFixture } from "../../../../support/source-fixture.ts";

test("TailSource does not reread a very long line after every small append [slow]", async () => {
  await using fixture = await SourceFixture.open();
  const path = fixture.path("a.log");
  const bytes = 10_000_000;
  writeFileSync(path, "x".repeat(bytes));
  const running = fixture.start({ path, maxLineBytes: 16 * 1024 * 1024 });
  let readBytes = 0;
  const read = (_fd: number, _position: number, got: number) => {
    readBytes += got;
  };
  const seconds = 10;
  const appends = (seconds * 1000) / 250;
  watchFs({ read });
  try {
    for (let i = 0; i < appends; i += 1) {
      appendFileSync(path, "y");
      await fixture.step(running, 250);
    }
  } finally {
    watchFs(undefined);
  }
  // One read of the line, after one into a chunk that was too small.
  const oneRead = bytes + 2 * LARGE_CHUNK_BYTES;
  const reads = 1 + (seconds * HELD_LINE_BYTES_PER_SECOND) / bytes;
  assert.ok(readBytes > bytes && readBytes <= oneRead * reads, `${readBytes} bytes`);
  appendFileSync(path, "\n");
  await fixture.run(running, 2_000);
  const lengths = fixture.sink.lines().map(({ length }) => length);
  assert.deepEqual(lengths, [bytes + appends]);
  await fixture.stop(running);
});
