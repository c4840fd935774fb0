import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { RateLimitOptions } from "../../../../conf/collect/volume-fields.ts";
import { NO_VOLUME } from "../../../../conf/fleet/estimate-query.ts";
import { limitedVolume } from "../../../../logagent/history/estimate/limited-volume.ts";
import {
  type Coverage,
  periodFactor,
  spreadIndexes,
} from "../../../../logagent/history/estimate/sampling.ts";

suite("limitedVolume()", () => {
  /** Bytes per second, in lines of 100 bytes. Each log has its own topic. */
  const LOGS = [
    { logPath: "flood", bytes: 9000, pod: { namespace: "shop", pod: "a" } },
    { logPath: "sidecar", bytes: 1000, pod: { namespace: "shop", pod: "a" } },
    { logPath: "neighbour", bytes: 1000, pod: { namespace: "shop", pod: "b" } },
    { logPath: "other", bytes: 500, pod: { namespace: "bank", pod: "a" } },
  ];

  function limited(rateLimit: RateLimitOptions, weight = 1) {
    const logs = LOGS.map(({ bytes, ...log }) => {
      const topics = [{ topic: log.logPath, bytes, records: bytes / 100 }];
      return {
        ...log,
        weight,
        entry: { path: "/*", rateLimit },
        volume: { ...NO_VOLUME, readBytes: bytes, readLines: bytes / 100, topics },
      };
    });
    const { topics, skippedBytes, delayedBytes } = limitedVolume(logs, 1000);
    const shipped = LOGS.map(({ logPath }) => topics.find(({ topic }) => topic === logPath)?.bytes ?? 0);
    return {
      shipped: shipped.map(Math.round),
      skipped: Math.round(skippedBytes),
      delayed: Math.round(delayedBytes),
    };
  }

  const maxBacklogBytes = 65_536;

  test("takes the excess from the noisiest log of each entry, namespace, pod or file", () => {
    for (const [per, flood] of [
      ["entry", 1500],
      ["namespace", 2000],
      ["pod", 3000],
      ["file", 4000],
    ] as const)
      assert.deepEqual(limited({ bytesPerSecond: 4000, per, maxBacklogBytes }), {
        shipped: [flood, 1000, 1000, 500],
        skipped: 9000 - flood,
        delayed: 0,
      });
  });

  test("applies the stricter of the two rates", () => {
    assert.deepEqual(
      limited({ bytesPerSecond: 4000, linesPerSecond: 20, maxBacklogBytes }).shipped,
      [500, 500, 500, 500],
    );
  });

  test("only delays lines without maxBacklogBytes", () => {
    assert.deepEqual(limited({ bytesPerSecond: 4000 }), {
      shipped: [9000, 1000, 1000, 500],
      skipped: 0,
      delayed: 7500,
    });
  });

  test("counts the logs that were not read against an entry's limit, but not against a file's", () => {
    assert.deepEqual(limited({ bytesPerSecond: 4000, maxBacklogBytes }, 2).shipped, [1000, 1000, 1000, 1000]);
    assert.deepEqual(
      limited({ bytesPerSecond: 4000, per: "file", maxBacklogBytes }, 2).shipped,
      [8000, 2000, 2000, 1000],
    );
  });
});

test("spreadIndexes() yields each index once, and its first ones reach every part of the range", () => {
  for (let count = 0; count < 50; count++)
    assert.deepEqual(
      [...spreadIndexes(count)].sort((a, b) => a - b),
      [...Array(count).keys()],
    );
  assert.equal(
    new Set(
      spreadIndexes(10_000)
        .take(20)
        .map((index) => Math.floor(index / 1000)),
    ).size,
    10,
  );
});

test("periodFactor() scales a young log only if no other log accounts for the rest of the period", () => {
  const young = { fromMs: 2_700_000, lastWriteMs: 3_599_000, isRotated: false };
  const earlier = { ...young, fromMs: 0, lastWriteMs: 2_700_000 };
  const factor = (log: Coverage, ...others: Coverage[]) =>
    periodFactor(log, { all: [log, ...others], periodMs: 3_600_000, nowMs: 3_600_000 });
  assert.equal(factor(young), 4);
  assert.equal(factor(young, earlier), 1);
  assert.equal(factor({ ...young, isRotated: true }, earlier), 4);
  assert.equal(factor({ ...young, lastWriteMs: 2_760_000 }), 1);
  assert.equal(factor({ ...young, fromMs: 3_595_000 }, young), 4);
  assert.equal(factor(young, { ...young, isRotated: true }), 1);
});
