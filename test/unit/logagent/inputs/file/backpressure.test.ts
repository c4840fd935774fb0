import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { mock, suite, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { SMALL_CHUNK_BYTES } from "../../../../../logagent/inputs/shared/chunk-pool.ts";
import { type Running, SourceFixture } from "../../../../support/source-fixture.ts";

const FILES = 50;

/** Creates files that each hold a chunk and wait for a topic that accepts nothing, until no chunk is left. */
async function deliveringToClosedTopic(): Promise<{ fixture: SourceFixture; running: Running }> {
  const fixture = await SourceFixture.open({ chunkPoolBytes: FILES * SMALL_CHUNK_BYTES });
  for (let i = 0; i < FILES; i += 1) writeFileSync(fixture.path(`service${i}-0.log`), `line of ${i}\n`);
  fixture.sink.closeTopic("t");
  const running = fixture.start({ path: fixture.path("*.log") });
  await running.source.poll();
  const isDelivering = () =>
    [...running.source.files].every((file) => file.stream.shipment?.deliveringSinceMs !== undefined);
  while (!isDelivering()) await nextTurn();
  return { fixture, running };
}

suite("TopicBackpressure", () => {
  test("aborts each shipment once, however many are waiting", async () => {
    const { fixture, running } = await deliveringToClosedTopic();
    await using _ = fixture;
    const chunk = fixture.chunks.acquire(1, { signal: new AbortController().signal });
    const aborts = mock.method(AbortController.prototype, "abort");
    try {
      fixture.clock.advance(250);
      await running.source.poll();
      assert.equal(aborts.mock.callCount(), FILES);
      assert.equal(new Set(aborts.mock.calls.map((call) => call.arguments[0])).size, 1, "one error for all");
    } finally {
      aborts.mock.restore();
    }
    fixture.chunks.release(await chunk);
    await fixture.stop(running);
  });

  test("lets one file at a time retry, and release its chunk again, until the topic accepts lines [slow]", async () => {
    const { fixture, running } = await deliveringToClosedTopic();
    await using _ = fixture;
    const files = [...running.source.files];
    const shipping = () => files.filter((file) => file.stream.shipment !== undefined).length;
    const { signal } = new AbortController();
    // A request for the whole pool waits for every chunk.
    const whole = () => fixture.chunks.acquire(FILES * SMALL_CHUNK_BYTES, { signal });
    const first = whole();
    fixture.clock.advance(250);
    await running.source.poll();
    fixture.chunks.release(await first);
    await running.source.idle();
    fixture.clock.advance(250);
    await running.source.poll();
    assert.equal(shipping(), 1);
    while (files.every(({ stream: { shipment } }) => shipment?.deliveringSinceMs === undefined))
      await nextTurn();
    const second = whole();
    fixture.clock.advance(250);
    await running.source.poll();
    fixture.chunks.release(await second);
    await running.source.idle();
    fixture.sink.openTopic("t");
    await fixture.run(running, 1_000);
    assert.equal(fixture.sink.lines().length, FILES);
    await fixture.stop(running);
  });

  test("does not make a poll iterate over all files for each stuck file", async () => {
    const { fixture, running } = await deliveringToClosedTopic();
    await using _ = fixture;
    const chunk = fixture.chunks.acquire(1, { signal: new AbortController().signal });
    fixture.clock.advance(250);
    await running.source.poll();
    fixture.chunks.release(await chunk);
    await running.source.idle();
    fixture.clock.advance(250);
    const passes = mock.method(Map.prototype, "values");
    try {
      await running.source.poll();
      assert.ok(passes.mock.callCount() < FILES / 2, `${passes.mock.callCount()} times through all files`);
    } finally {
      passes.mock.restore();
    }
    await fixture.stop(running);
  });
});
