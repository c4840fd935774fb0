import assert from "node:assert/strict";
import { describe, it, test } from "node:test";
import * as fc from "fast-check";
import kafkajs from "kafkajs";
import { partitionRuns } from "../../../../../logagent/outputs/batching/partitioner.ts";
import type { LineSpans, PartMark } from "../../../../../logagent/pipeline/framing/types.ts";
import { RecordedFile, spansOf } from "../recorded-file.ts";
import { partitionFor } from "./partition-for.ts";

interface Line {
  readonly text: string;
  readonly key: string | undefined;
  readonly isPart: boolean;
}

const KEYS = ["a", "b", undefined];
const line: fc.Arbitrary<Line> = fc.record({
  text: fc.string({ maxLength: 5 }),
  key: fc.constantFrom(...KEYS),
  isPart: fc.boolean(),
});

const linesOf = ({ bytes, starts, ends, count, base, parts = [], positions = starts }: LineSpans) =>
  Array.from({ length: count }, (_, i) => ({
    value: bytes.subarray(starts[i], ends[i]).toString(),
    at: base + (positions[i] ?? 0),
    part: parts.find(({ record }) => record === i)?.part,
  }));

test("partitionRuns() returns each line once, with its key, and accounts for each byte once", async () => {
  const property = fc.property(
    fc.array(line, { minLength: 1, maxLength: 12 }),
    fc.boolean(),
    (lines, isCopy) => {
      const plain = spansOf(
        lines.map(({ text }) => text),
        1_000,
      );
      const parts: PartMark[] = lines.flatMap(({ isPart }, record) =>
        isPart ? [{ record, part: record + 1, isLast: false, of: "line" }] : [],
      );
      const spans: LineSpans = {
        ...plain,
        parts,
        keys: lines.map(({ key }) => (key === undefined ? key : Buffer.from(key))),
        ...(isCopy ? { positions: plain.starts.slice() } : {}),
        from: plain.from - 7,
        to: plain.to + 7,
      };
      const runs = partitionRuns(spans);
      assert.deepEqual(
        runs.flatMap((run) => linesOf(run.spans)),
        linesOf(spans),
      );
      const keys = runs.flatMap(({ key, spans: { count } }) =>
        Array.from({ length: count }, () => key?.toString()),
      );
      assert.deepEqual(
        keys,
        lines.map(({ key }) => key),
      );
      let end = spans.from;
      for (const run of runs) {
        assert.equal(run.spans.from, end);
        assert.deepEqual(run.spans.keys, run.key);
        end = run.spans.to;
      }
      assert.equal(end, spans.to);
    },
  );
  await fc.assert(property);
});

test("partitionRuns() returns the spans unchanged if they have one key or none", () => {
  const spans = spansOf(["a", "b"]);
  assert.deepEqual(partitionRuns(spans), [{ spans, key: undefined, route: 0 }]);
  const keyed = { ...spans, keys: Buffer.from("k") };
  assert.deepEqual(partitionRuns(keyed), [{ spans: keyed, key: keyed.keys, route: 0 }]);
});

test("partitionRuns() scans the part marks once, however many runs there are", () => {
  const count = 1_000;
  const plain = spansOf(Array.from({ length: count }, () => "x"));
  let reads = 0;
  const parts = Array.from({ length: count }, (_, record) => ({
    get record() {
      reads += 1;
      return record;
    },
    part: 2,
    isLast: false,
    of: "line" as const,
  }));
  const keys = Array.from({ length: count }, (_, i) => Buffer.from(i % 2 === 0 ? "a" : "b"));
  assert.equal(partitionRuns({ ...plain, parts, keys }).length, count);
  assert.ok(reads <= 5 * count, `${reads} looks at ${count} marks`);
});

test("partitionRuns() preserves each record's container stream and timestamp", () => {
  const spans = {
    ...spansOf(["1", "2", "3"]),
    keys: ["a", "b", "b"].map((key) => Buffer.from(key)),
    stamps: {
      bytes: Buffer.from("0123456789"),
      streams: Uint8Array.of(1, 2, 0),
      timeStarts: Uint32Array.of(4, 5, 6),
      timeLengths: Uint8Array.of(1, 1, 0),
    },
  };
  const found = partitionRuns(spans).flatMap(({ spans: { count, stamps } }) =>
    Array.from({ length: count }, (_, i) => [
      stamps?.streams[i],
      stamps?.timeStarts[i],
      stamps?.timeLengths[i],
    ]),
  );
  assert.deepEqual(found, [
    [1, 4, 1],
    [2, 5, 1],
    [0, 6, 0],
  ]);
});

describe("partitionHash()", () => {
  it("matches the default partitioner for the key, or for ip + path without one", () => {
    const partitioner = kafkajs.Partitioners.DefaultPartitioner();
    const used = new Set<number>();
    for (let i = 0; i < 200; i++) {
      const file = new RecordedFile(`${"日".repeat(i % 4)}${i}`, `10.0.${i}.1`);
      for (const partitions of [1, 2, 7, 100]) {
        const partitionMetadata = Array.from({ length: partitions }, (_, partitionId) => ({
          partitionId,
          partitionErrorCode: 0,
          leader: 1,
          replicas: [1],
          isr: [1],
        }));
        const message = { key: file.ip + file.path, value: "" };
        const expected = partitioner({ topic: "t", partitionMetadata, message });
        assert.equal(partitionFor(file, undefined, partitions), expected);
        assert.equal(partitionFor(new RecordedFile("other"), Buffer.from(message.key), partitions), expected);
        if (partitions === 7) used.add(expected);
      }
    }
    assert.equal(used.size, 7);
  });
});
