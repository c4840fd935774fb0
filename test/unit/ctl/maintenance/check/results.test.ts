import assert from "node:assert/strict";
import { test } from "node:test";
import { RateLimiter } from "../../../../../ctl/maintenance/check/perf.ts";
import { datascaleVerdict, PutStats, perfVerdict } from "../../../../../ctl/maintenance/check/results.ts";

function statsOf(timesMs: readonly number[], errors: readonly string[] = []): PutStats {
  const stats = new PutStats();
  for (const ms of timesMs) stats.succeeded(ms);
  for (const text of errors) stats.failed(text);
  return stats;
}

const verdictLines = (stats: PutStats, writesPerSecond: number) =>
  perfVerdict(stats, { tookMs: 1000, writesPerSecond }).lines;

test("perfVerdict() passes at etcdctl's thresholds", () => {
  assert.deepEqual(verdictLines(statsOf([300, 500]), 2), [
    "PASS: Throughput is 3 writes/s",
    "PASS: Slowest request took 0.500000s",
    "PASS: Stddev is 0.100000s",
    "PASS",
  ]);
});

test("perfVerdict() fails on any single threshold, and on any error", () => {
  for (const [stats, writesPerSecond, failures] of [
    [statsOf(Array(9).fill(1)), 10, ["FAIL: Throughput too low: 10 writes/s"]],
    [statsOf([]), 10, ["FAIL: Throughput too low: 1 writes/s"]],
    [statsOf([501]), 1, ["Slowest request took too long: 0.501000s"]],
    [statsOf([1, 203]), 2, ["Stddev too high: 0.101000s"]],
    [statsOf([1], ["no", "no"]), 1, ["FAIL: too many errors", "FAIL: ERROR(no) -> 2"]],
  ] as const) {
    assert.deepEqual(
      verdictLines(stats, writesPerSecond).filter((line) => !line.startsWith("PASS: ")),
      [...failures, "FAIL"],
    );
  }
});

test("datascaleVerdict() reports MB as 1024 × 1024 bytes, and no size after an error", () => {
  assert.deepEqual(datascaleVerdict(statsOf([1]), 1.5 * 2 ** 20).lines, [
    "PASS: Approximate system memory used : 1.50 MB.",
  ]);
  assert.deepEqual(datascaleVerdict(statsOf([1], ["no"]), 1), {
    passes: false,
    lines: ["FAIL: too many errors", "FAIL: ERROR(no) -> 1"],
  });
});

test("PutStats.failed() keeps a limited number of distinct messages, and counts all errors", () => {
  const { errors } = statsOf(
    [],
    Array.from({ length: 500 }, (_, index) => `error ${index}`),
  );
  assert.deepEqual([errors.size, errors.get("other errors")], [101, 400]);
});

test("RateLimiter.take() holds its rate, and catches up by at most its backlog after a stall", () => {
  const limiter = new RateLimiter({ startMs: 0, perSecond: 100, backlog: 2 });
  const due = [0, 0, 25, 1000, 1000, 1000, 1000].map((nowMs) => limiter.take(nowMs));
  assert.deepEqual(due, [0, 10, 20, 980, 990, 1000, 1010]);
});
