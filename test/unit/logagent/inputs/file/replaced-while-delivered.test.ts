import assert from "node:assert/strict";
import { appendFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import type { FileEntry } from "../../../../../conf/collect/entry.ts";
import { tailStatus } from "../../../../../logagent/inputs/file/status.ts";
import { LARGE_CHUNK_BYTES, SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import type { LossRecord } from "../../../../../logagent/state/losses/loss.ts";
import { watchFs } from "../../../../simulation/file-input/watched-fs.ts";
import { checkWritten } from "../../../../simulation/file-input/written-accounts.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const LINE = `${"x".repeat(149)}\n`;
const NEW_LINE = "new\n";

/** A file of three chunks. The first waits for a topic that accepts nothing. */
async function waitingForTopic(fields: Partial<FileEntry> = {}) {
  const fixture = await SourceFixture.open();
  const path = fixture.path("a.log");
  writeFileSync(path, LINE.repeat((3 * LARGE_CHUNK_BYTES) / LINE.length));
  fixture.sink.closeTopic("t");
  const running = fixture.start({ path, ...fields });
  await running.source.poll();
  const [file] = running.source.files;
  assert.ok(file !== undefined, "it is held");
  while (file.stream.shipment?.deliveringSinceMs === undefined) await nextTurn();
  return { fixture, running, file, path, seen: statSync(path).size };
}

function copytruncate(path: string): void {
  truncateSync(path);
  appendFileSync(path, NEW_LINE);
}

async function look(fixture: SourceFixture, { source }: Running): Promise<void> {
  fixture.clock.advance(250);
  await source.poll();
}

/** The lost ranges, in the order in which they were reported. */
function said(fixture: SourceFixture): readonly (readonly [number, number | "unknown"])[] {
  return fixture.logged.flatMap(({ loss }) => {
    if (loss === undefined) return [];
    const { from, to } = loss as LossRecord;
    return [[from, to] as const];
  });
}

async function assertAddsUp(fixture: SourceFixture): Promise<void> {
  await fixture.checkpoints.persisted();
  await checkWritten(nodeDisk, join(fixture.folder, "checkpoints"));
}

suite("a file that is replaced while one of its deliveries waits", () => {
  test("immediately loses the bytes after the chunk in flight, and that chunk arrives", async () => {
    const { fixture, running, file, path, seen } = await waitingForTopic();
    await using _ = fixture;
    const before = file.checkpoint;
    copytruncate(path);
    await look(fixture, running);
    assert.deepEqual(said(fixture), [
      [LARGE_CHUNK_BYTES, seen],
      [seen, "unknown"],
    ]);
    const { bytesLost, lossesUnknown, bytesBehind } = tailStatus("running", running.context, running.source);
    assert.deepEqual([bytesLost, lossesUnknown], [seen - LARGE_CHUNK_BYTES, 1]);
    assert.equal(bytesBehind, LARGE_CHUNK_BYTES + NEW_LINE.length);
    assert.equal(before.seen - before.offset, LARGE_CHUNK_BYTES, "held");
    await assertAddsUp(fixture);

    fixture.sink.openTopic("t");
    await running.source.idle();
    await fixture.run(running, 1_000);
    const whole = Math.floor(LARGE_CHUNK_BYTES / LINE.length);
    assert.deepEqual(fixture.sink.lines(), [
      ...Array.from({ length: whole }, () => LINE.trimEnd()),
      NEW_LINE.trimEnd(),
    ]);
    // The line that starts in the chunk.
    assert.deepEqual(said(fixture).slice(2), [[whole * LINE.length, LARGE_CHUNK_BYTES]]);
    assert.equal(tailStatus("running", running.context, running.source).bytesBehind, 0);
    await assertAddsUp(fixture);
    await fixture.stop(running);
  });

  test("also loses the chunk if its delivery is aborted before the destination accepts it", async () => {
    const { fixture, running, path, seen } = await waitingForTopic();
    await using _ = fixture;
    copytruncate(path);
    await look(fixture, running);
    await fixture.stop(running);
    assert.deepEqual(said(fixture), [
      [LARGE_CHUNK_BYTES, seen],
      [seen, "unknown"],
      [0, LARGE_CHUNK_BYTES],
    ]);
    await assertAddsUp(fixture);
  });

  test("also loses the chunk if the agent crashes, and the next run reports it", async () => {
    const { fixture, running, path, seen } = await waitingForTopic();
    await using _ = fixture;
    copytruncate(path);
    await look(fixture, running);
    await fixture.checkpoints.persisted();
    await fixture.openCheckpoints();
    await fixture.stop(running);
    fixture.logged.length = 0;
    const next = fixture.start({ path });
    await next.source.poll();
    // The first run has already reported the loss of unknown size.
    assert.deepEqual(said(fixture), [[0, LARGE_CHUNK_BYTES]]);
    assert.ok(seen > LARGE_CHUNK_BYTES);
    await assertAddsUp(fixture);
    await fixture.stop(next);
  });

  test("loses the bytes that its rate limit has held back", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("a.log");
    writeFileSync(path, LINE.repeat(1_000));
    const running = fixture.start({ path, rateLimit: { linesPerSecond: 1 } });
    await running.source.poll();
    while (fixture.sink.lines().length === 0) await nextTurn();
    const shipped = fixture.sink.lines().length;
    copytruncate(path);
    await look(fixture, running);
    assert.deepEqual(said(fixture), [
      [shipped * LINE.length, 1_000 * LINE.length],
      [1_000 * LINE.length, "unknown"],
    ]);
    assert.equal(tailStatus("running", running.context, running.source).bytesBehind, NEW_LINE.length);
    await assertAddsUp(fixture);
    await fixture.stop(running);
  });

  test("sends nothing from a read in progress, because it may have read the new content", async () => {
    await using fixture = await SourceFixture.open();
    const path = fixture.path("a.log");
    const lines = Math.ceil(SMALL_CHUNK_BYTES / LINE.length) * 2;
    writeFileSync(path, LINE.repeat(lines));
    const running = fixture.start({ path });
    let reads = 0;
    const rewrite = () => {
      reads += 1;
      if (reads > 1) return;
      // It starts with the same bytes, so only its size shows that it is new.
      writeFileSync(path, LINE);
      fixture.clock.advance(250);
      void running.source.poll();
    };
    watchFs({
      read: (_fd, _position, bytes) => (bytes > SMALL_CHUNK_BYTES ? rewrite() : undefined),
    });
    try {
      await fixture.run(running, 1_000);
    } finally {
      watchFs(undefined);
    }
    assert.ok(reads > 0, "a large read was under way");
    assert.deepEqual(said(fixture)[0], [0, lines * LINE.length]);
    assert.deepEqual(fixture.sink.lines(), [LINE.trimEnd()]);
    await assertAddsUp(fixture);
    await fixture.stop(running);
  });
});
