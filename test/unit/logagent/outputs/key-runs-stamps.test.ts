import assert from "node:assert/strict";
import { test } from "node:test";
import { keyRuns } from "../../../../logagent/outputs/batching/partitioner.ts";
import { spansOf } from "./recorded-file.ts";

test("keyRuns() preserves each record's container stream and timestamp", () => {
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
  const found = keyRuns(spans).flatMap(({ spans: { count, stamps } }) =>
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
