import assert from "node:assert/strict";
import { test } from "node:test";
import {
  encodeStatsRequest,
  requestedStatsIntervalMs,
  statsIntervalMs,
} from "../../../../../conf/fleet/stats-request.ts";
import { CounterRate, RequestedSchedule } from "../../../../../logagent/control/status/status-writer.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

test("CounterRate.sample() reports the recent rate, forgets a burst, and ignores the drop when a task ends", () => {
  const rate = new CounterRate();
  const counts = [0, 500, 1_000, 1_000, 1_000, 200, 200, 700];
  assert.deepEqual(
    counts.map((count, index) => rate.sample(count, index * 5_000)),
    [undefined, 100, 100, 66.7, 0, 0, 0, 33.3],
  );
});

test("RequestedSchedule spreads 10,000 agents evenly, at 20 statuses a second", () => {
  const [random, everyMs] = [seededRandom(1), statsIntervalMs(10_000)];
  const writes = Array.from({ length: (2 * everyMs) / 1000 }, () => 0);
  for (let agent = 0; agent < 10_000; agent += 1) {
    const schedule = new RequestedSchedule(random);
    schedule.setInterval(everyMs, 0);
    for (let atMs = schedule.dueAtMs; atMs < 2 * everyMs; atMs = schedule.dueAtMs) {
      assert.ok(schedule.take(atMs) && !schedule.take(atMs));
      writes[Math.floor(atMs / 1000)]! += 1;
    }
  }
  assert.equal(
    writes.reduce((sum, count) => sum + count),
    20 * writes.length,
  );
  assert.ok(Math.max(...writes) < 45, `${Math.max(...writes)} in one second`);
});

test("requestedStatsIntervalMs() ignores a key that has no lease or is unreadable", () => {
  const kv = (value: string, lease: bigint) => ({ value: Buffer.from(value), lease });
  assert.equal(requestedStatsIntervalMs(kv(encodeStatsRequest(20_000), 1n)), 20_000);
  assert.equal(requestedStatsIntervalMs(kv(encodeStatsRequest(20_000), 0n)), undefined);
  assert.equal(requestedStatsIntervalMs(kv("soon", 1n)), undefined);
});
