import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { BatchedSink } from "../../../../logagent/outputs/batching/batched-sink.ts";
import { LineBatch, newlineBytes } from "../../../../logagent/outputs/batching/line-batch.ts";
import { FlushSchedule } from "../../../../logagent/outputs/flush-schedule.ts";
import { SettlingClock } from "../../../support/fakes/settling-clock.ts";
import { RecordedFile, testDeps } from "./recorded-file.ts";
import { FakePositionedFile, Fixture, LINGER_MS, NEVER } from "./transactions/fixture.ts";

const INTERVAL_MS = 1_000;
/** Longer than a sink waits for the reads in progress. */
const SOON_MS = 50;

/** A sink that has just sent its first line, at time 0, and so is not idle. */
async function busySink({ batchBytesMax = 1_000_000, maxInFlightBytes = 1_000_000, ackMs = 0 } = {}) {
  const clock = new SettlingClock();
  const flush = new FlushSchedule(clock, INTERVAL_MS);
  const sent: string[] = [];
  const sink = new BatchedSink({
    destination: {
      describe: async (name) => ({ name, partitions: 1, batchBytesMax, warnings: [] }),
      newBatch: () => new LineBatch(batchBytesMax),
      lineOverheadBytes: newlineBytes,
      send: async (_, batch) => {
        sent.push((await batch.lines()).join());
        await clock.sleep(ackMs);
      },
      close: async () => undefined,
    },
    deps: { ...testDeps({ clock }), flush },
    maxInFlightBytes,
  });
  const file = new RecordedFile("a");
  const deliver = async (lines: readonly string[], writtenAfterMs = clock.monotonicMs()) => {
    await sink.deliver(file.next("t", lines), NEVER);
    flush.delivered(writtenAfterMs);
  };
  await deliver(["first"]);
  await clock.advance(SOON_MS);
  assert.deepEqual(sent.splice(0), ["first"]);
  return { clock, flush, sent, deliver, [Symbol.asyncDispose]: () => sink.close() };
}

suite("a batched sink with a flush interval", () => {
  test("sends a steady trickle in one batch for each interval", async () => {
    await using sink = await busySink();
    for (let line = 0; line < 30; line++) {
      await sink.deliver([`${line}`]);
      await sink.clock.advance(100);
    }
    assert.deepEqual(
      sink.sent.map((batch) => batch.split(",").length),
      [10, 10, 10],
    );
  });

  test("sends the first line after an idle time at once", async () => {
    await using sink = await busySink();
    await sink.clock.advance(1.3 * INTERVAL_MS);
    await sink.deliver(["again"]);
    await sink.clock.advance(SOON_MS);
    assert.deepEqual(sink.sent, ["again"]);
  });

  test("does not let lines linger that have waited in their file", async () => {
    await using sink = await busySink();
    await sink.clock.advance(INTERVAL_MS);
    await sink.deliver(["late"], INTERVAL_MS - 1);
    await sink.clock.advance(SOON_MS);
    assert.deepEqual(sink.sent, ["late"]);
  });

  test("sends a single late delivery after one timer", async (t) => {
    await using sink = await busySink();
    const sleep = t.mock.method(sink.clock, "sleep");
    {
      using _reading = sink.flush.reading();
      await sink.deliver(["deleted"], Number.NEGATIVE_INFINITY);
    }
    await sink.clock.advance(SOON_MS);
    assert.deepEqual(sink.sent, ["deleted"]);
    assert.equal(sleep.mock.calls.filter(({ arguments: [ms] }) => ms > 0).length, 1);
  });

  test("does not let lines linger again after they have waited for an acknowledgment", async () => {
    await using sink = await busySink({ ackMs: 1.2 * INTERVAL_MS });
    await sink.deliver(["second"]);
    await sink.clock.advance(1.2 * INTERVAL_MS);
    assert.deepEqual(sink.sent, ["second"]);
  });

  test("sends a full batch at once", async () => {
    await using sink = await busySink({ batchBytesMax: 10 });
    await sink.deliver(["1234", "5678", "9"]);
    await sink.clock.advance(SOON_MS);
    assert.deepEqual(sink.sent, ["1234,5678"]);
  });

  test("sends what lingers when a delivery needs its memory", async () => {
    await using sink = await busySink({ maxInFlightBytes: 1_000 });
    await sink.deliver(["a".repeat(600)]);
    await sink.clock.advance(SOON_MS);
    assert.equal(sink.sent.length, 0);
    const second = sink.deliver(["b".repeat(600)]);
    await sink.clock.advance(SOON_MS);
    await second;
    assert.deepEqual(sink.sent, ["a".repeat(600)]);
  });

  test("waits for an input that is still reading, but only for a part of the interval", async () => {
    await using sink = await busySink();
    using _reading = sink.flush.reading();
    await sink.deliver(["late"], -1);
    await sink.clock.advance(2 * SOON_MS);
    assert.deepEqual(sink.sent, []);
    await sink.clock.advance(INTERVAL_MS / 5);
    assert.deepEqual(sink.sent, ["late"]);
  });
});

suite("a transactional sink with a flush interval", () => {
  async function open() {
    const fixture = new Fixture();
    const flush = new FlushSchedule(fixture.clock, INTERVAL_MS);
    const { sink } = await fixture.opened({ deps: { ...fixture.deps, flush } });
    const file = new FakePositionedFile("a");
    await sink.deliver(file.next("t", ["first"]), NEVER);
    await fixture.clock.advance(SOON_MS);
    return { clock: fixture.clock, flush, sink, file };
  }

  test("commits a steady trickle once in each interval", async () => {
    const { clock, sink, file } = await open();
    await using _sink = sink;
    const before = sink.counts.committed;
    for (let line = 0; line < 31; line++) {
      await sink.deliver(file.next("t", [`${line}`]), NEVER);
      await clock.advance(100);
    }
    assert.equal(sink.counts.committed - before, 3);
  });

  test("commits early when an input hurries it", async () => {
    const { clock, flush, sink, file } = await open();
    await using _sink = sink;
    const before = sink.counts.committed;
    await sink.deliver(file.next("t", ["line"]), NEVER);
    await clock.advance(100);
    assert.equal(sink.counts.committed, before);
    flush.hurry();
    await clock.advance(LINGER_MS);
    assert.equal(sink.counts.committed, before + 1);
  });
});
