import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { splitByPartition } from "../../../../../logagent/outputs/batching/partitioner.ts";
import type { Delivery } from "../../../../../logagent/outputs/output.ts";
import { until } from "../../../../support/process.ts";
import { RecordedFile, spansOf } from "../recorded-file.ts";
import { SinkFixture, within } from "./sink-fixture.ts";

/** Ten bytes each, with the newline. */
const linesOf = (count: number) => Array.from({ length: count }, (_, n) => String(n).padStart(9, "0"));

suite("round-robin", () => {
  /** The distance of each line's partition from that of the file. */
  function stripesOf(delivery: Delivery): number[] {
    const destination = { lineOverheadBytes: () => 0 };
    const home = splitByPartition({ ...delivery, spans: spansOf(["x"]) }, destination)[0]?.hash ?? 0;
    return splitByPartition({ ...delivery, stripeSize: 20 }, destination).flatMap((slice) =>
      Array<number>(slice.delivery.spans.count).fill(slice.hash - home),
    );
  }

  test("gives a line the same partition however the file is read", () => {
    const file = new RecordedFile("f");
    const inPieces = [3, 1, 3].flatMap((count) => stripesOf(file.next("t", linesOf(count))));
    assert.deepEqual(inPieces, [0, 0, 1, 1, 2, 2, 3]);
    assert.deepEqual(stripesOf(new RecordedFile("f").next("t", linesOf(7))), inPieces);
  });

  test("keeps the parts of a split line in one partition", () => {
    const delivery = new RecordedFile("f").next("t", linesOf(7));
    const parts = [3, 4, 5].map((record) => ({
      record,
      part: record - 2,
      isLast: record === 5,
      of: "line" as const,
    }));
    assert.deepEqual(stripesOf({ ...delivery, spans: { ...delivery.spans, parts } }), [0, 0, 1, 0, 0, 0, 3]);
  });

  test("leaves a record with a key in the partition of that key", () => {
    const delivery = new RecordedFile("f").next("t", linesOf(6));
    const key = Buffer.from("k");
    const keyed = {
      ...delivery,
      spans: { ...delivery.spans, keys: [key, undefined, undefined, undefined, undefined, key] },
    };
    const [first, ...rest] = stripesOf(keyed);
    assert.deepEqual(rest, [0, 1, 1, 2, first]);
  });

  test("acknowledges only the ranges of the partitions that have responded", async () => {
    await using fixture = await SinkFixture.start({}, { nodes: 2 });
    const { cluster, file, sink } = fixture;
    cluster.createTopic("two", 2);
    for (const partition of [0, 1]) cluster.lead("two", partition, partition);
    const lines = linesOf(8);
    const held = Promise.withResolvers<undefined>();
    cluster.script = (call) => (call.lines[0] === lines[0] ? held.promise : undefined);
    await sink.deliver({ ...file.next("two", lines), stripeSize: 20 }, { signal: within(20_000) });
    await until(() => file.settledLines === 4);
    assert.deepEqual(
      file.settled.map(({ from, to }) => [from, to]),
      [
        [20, 40],
        [60, 80],
      ],
    );
    held.resolve(undefined);
    await fixture.flush();
    file.assertComplete();
  });
});

test("no request exceeds sink.maxRequestBytes, unless it has a single larger line [slow]", async () => {
  const maxRequestBytes = 40_000;
  await using fixture = await SinkFixture.start({ maxRequestBytes, clientId: "ü".repeat(255) });
  const { cluster, sink } = fixture;
  cluster.maxMessageBytes = 1_000_000;
  cluster.requestBytesMax = maxRequestBytes;
  cluster.createTopic("wide", 8);
  const file = new RecordedFile("wide");
  await sink.deliver({ ...file.next("wide", linesOf(20_000)), stripeSize: 1000 }, { signal: within(20_000) });
  await fixture.flush();
  file.assertComplete();
  cluster.requestBytesMax = Number.POSITIVE_INFINITY;
  await fixture.deliver(2, "x".repeat(50_000));
  await fixture.flush();
  fixture.assertExactlyOnce();
  assert.deepEqual(fixture.codes, []);
});
