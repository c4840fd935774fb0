import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../../base/random.ts";
import {
  encodeStatsRequest,
  requestedStatsIntervalMs,
  statsIntervalMs,
} from "../../../../../conf/fleet/stats-request.ts";
import { LineRate, RequestedSchedule } from "../../../../../logagent/control/status/status-writer.ts";

test("LineRate.sample() reports the recent rate, forgets a burst, and ignores the drop when a task ends", () => {
  const rate = new LineRate();
  const counts = [0, 500, 1_000, 1_000, 1_000, 200, 200, 700];
  assert.deepEqual(
    counts.map((count, look) => rate.sample(count, look * 5_000)),
    [undefined, 100, 100, 66.7, 0, 0, 0, 33.3],
  );
});

test("RequestedSchedule spreads 10,000 agents evenly, at 20 statuses a second", () => {
  const [random, everyMs] = [seededRandom(1), statsIntervalMs(10_000)];
  const writes = Array.from({ length: (2 * everyMs) / 1000 }, () => 0);
  for (let agent = 0; agent < 10_000; agent += 1) {
    const turns = new RequestedSchedule(random);
    turns.setInterval(everyMs, 0);
    for (let atMs = turns.dueAtMs; atMs < 2 * everyMs; atMs = turns.dueAtMs) {
      assert.ok(turns.take(atMs) && !turns.take(atMs));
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
