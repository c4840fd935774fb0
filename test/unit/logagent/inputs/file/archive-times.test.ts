import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  type FileTimes,
  lastWriteNs,
  timesFitCheckpoint,
  timesFitFile,
} from "../../../../../logagent/files/times.ts";

const SECOND_NS = 1_000_000_000n;
const HOUR_NS = 3600n * SECOND_NS;
/** The log is last written at one o'clock, rotated at two, and compressed at three. */
const [ONE, TWO, THREE] = [1n, 2n, 3n].map((hours) => hours * HOUR_NS) as [bigint, bigint, bigint];
const BY_GZIP: FileTimes = { birthtimeNs: THREE, mtimeNs: ONE };
const BY_LIBRARY: FileTimes = { birthtimeNs: THREE, mtimeNs: THREE + SECOND_NS };

suite("the times of a compressed file", () => {
  test("lastWriteNs() is the best estimate of the last write to the original", () => {
    assert.equal(lastWriteNs(BY_GZIP), ONE);
    assert.equal(lastWriteNs(BY_LIBRARY), THREE);
    assert.equal(lastWriteNs({ birthtimeNs: 0n, mtimeNs: ONE }), ONE);
  });

  for (const [what, packed, file, isMade] of [
    ["written last at the same time", BY_GZIP, { mtimeNs: ONE }, true],
    [
      "a second apart, as with compressors that round to seconds",
      BY_GZIP,
      { mtimeNs: ONE + SECOND_NS },
      true,
    ],
    ["written between logrotate's stat and the compression", BY_GZIP, { mtimeNs: TWO }, true],
    ["written then, but deleted before the compression", BY_GZIP, { mtimeNs: TWO, nlink: 0n }, false],
    ["written after the compression", BY_GZIP, { mtimeNs: THREE + SECOND_NS }, false],
    ["written later, and longer as a result", BY_GZIP, { mtimeNs: TWO, hasGrown: true }, true],
    ["written earlier", BY_GZIP, { mtimeNs: ONE - HOUR_NS, hasGrown: true }, false],
    ["that still exists, if the mtime is not preserved", BY_LIBRARY, { mtimeNs: ONE }, true],
    ["deleted after that", BY_LIBRARY, { mtimeNs: ONE, nlink: 0n, ctimeNs: THREE + SECOND_NS }, true],
    ["deleted before the archive was created", BY_LIBRARY, { mtimeNs: ONE, nlink: 0n, ctimeNs: TWO }, false],
  ] as const) {
    test(`timesFitFile() for a file ${what}: ${isMade}`, () => {
      const { hasGrown, ...times } = { hasGrown: false, nlink: 1n, ctimeNs: TWO, ...file };
      assert.equal(timesFitFile(packed, times, { hasGrown }), isMade);
    });
  }

  for (const [what, packed, seenNs, hasMore, isMade] of [
    ["fully seen after its last write", BY_GZIP, TWO, false, true],
    ["fully seen long before that", BY_GZIP, ONE - HOUR_NS / 2n, false, false],
    ["seen long before, and grown since", BY_GZIP, ONE - HOUR_NS / 2n, true, true],
    ["fully seen at any time, if the mtime is not preserved", BY_LIBRARY, ONE, false, true],
  ] as const) {
    test(`timesFitCheckpoint() for a file ${what}: ${isMade}`, () => {
      const record = { writes: "expected" as const, birthtimeNs: 0n, seenAtMs: Number(seenNs / 1_000_000n) };
      assert.equal(timesFitCheckpoint(packed, record, { hasMore }), isMade);
    });
  }

  test("timesFitCheckpoint() accepts a copy that was made long after the last write to its log", () => {
    const record = { writes: "expected" as const, birthtimeNs: TWO, seenAtMs: Number(TWO / 1_000_000n) };
    assert.equal(timesFitCheckpoint(BY_GZIP, record, { hasMore: false, mayBeCopy: true }), true);
  });

  test("timesFitCheckpoint() rejects a log that was created later", () => {
    const record = { writes: "expected" as const, birthtimeNs: TWO, seenAtMs: Number(THREE / 1_000_000n) };
    assert.equal(timesFitCheckpoint(BY_GZIP, record, { hasMore: true }), false);
  });
});
