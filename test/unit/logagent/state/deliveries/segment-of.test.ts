import assert from "node:assert/strict";
import { test } from "node:test";
import { addToChecksum } from "../../../../../conf/fleet/segment.ts";
import { segmentOf } from "../../../../../logagent/state/deliveries/segment-of.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

test("a segment's checksum is that of its records' offsets, for any number of records and any offset", () => {
  const random = seededRandom(1);
  const file = { id: "f", ip: "10.0.0.7", path: "/a.log", acked: () => undefined, rejected: () => undefined };
  for (const count of [1, 63, 64, 4096, 4097, 10_000]) {
    for (const base of [0, 2 ** 31 - 500, 2 ** 32 - 500, 2 ** 50 + 7]) {
      const starts = Uint32Array.from(
        { length: count + 5 },
        (_, line) => line * 100 + Math.floor(random.next() * 99),
      );
      const spans = {
        bytes: Buffer.alloc(0),
        base,
        count,
        starts,
        ends: starts,
        from: base,
        to: base + count * 100,
      };
      for (const loggedTo of [0, base + 100]) {
        const offsets = Array.from(starts.subarray(0, count), (start) => base + start).filter(
          (one) => one >= loggedTo,
        );
        assert.equal(
          segmentOf({ topic: "t", file, spans, readAtMs: 0, headers: true }, { filtered: 0 }, { loggedTo })
            .checksum,
          offsets.reduce((sum, offset) => addToChecksum(sum, offset, 0), 0),
        );
      }
    }
  }
});
