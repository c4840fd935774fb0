import assert from "node:assert/strict";
import { suite, test } from "node:test";
import * as fc from "fast-check";
import { flushDue, timeoutsOfFile } from "../../../../../logagent/pipeline/rules/flush-timeouts.ts";
import { isIgnoredByAge } from "../../../../../logagent/pipeline/rules/ignore-older.ts";
import { RateLimit, TokenBucket } from "../../../../../logagent/pipeline/rules/rate-limit.ts";
import { entryOf } from "./pipeline-fixture.ts";

suite("TokenBucket", () => {
  test("allowance() starts with one second of tokens, and reports the wait for more", () => {
    const bucket = new TokenBucket(10);
    assert.deepEqual(bucket.allowance(1000), { tokens: 10, waitMs: 0 });
    bucket.take(10, 1000);
    assert.deepEqual(bucket.allowance(1000), { tokens: 0, waitMs: 250 });
    assert.deepEqual(bucket.allowance(1100), { tokens: 0, waitMs: 150 });
    assert.deepEqual(bucket.allowance(1250), { tokens: 2, waitMs: 0 });
    assert.deepEqual(bucket.allowance(1_000_000), { tokens: 10, waitMs: 0 });
  });

  test("take() may leave a debt, which is repaid first", () => {
    const bucket = new TokenBucket(10);
    bucket.take(30, 0);
    assert.deepEqual(bucket.allowance(0), { tokens: 0, waitMs: 2250 });
    assert.deepEqual(bucket.allowance(2250), { tokens: 2, waitMs: 0 });
  });

  test("holds its rate for any call pattern, even if the clock stalls or goes back", async () => {
    const steps = fc.array(fc.tuple(fc.integer({ min: -50, max: 2000 }), fc.nat(40)), { maxLength: 60 });
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 50 }), steps, (perSecond, all) => {
        const bucket = new TokenBucket(perSecond);
        let nowMs = 0;
        let latestMs = 0;
        let taken = 0;
        let largest = 0;
        for (const [passedMs, wanted] of all) {
          nowMs += passedMs;
          latestMs = Math.max(latestMs, nowMs);
          const { tokens, waitMs } = bucket.allowance(nowMs);
          assert.equal(tokens === 0, waitMs > 0);
          if (tokens === 0) continue;
          bucket.take(wanted, nowMs);
          taken += wanted;
          largest = Math.max(largest, wanted);
        }
        assert.ok(taken <= perSecond + (perSecond * latestMs) / 1000 + largest);
      }),
    );
  });

  test("reports a wait that is long enough but not excessive", async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 10_000_000 }), fc.nat(100_000_000), (perSecond, debt) => {
        const bucket = new TokenBucket(perSecond);
        bucket.take(debt, 0);
        const { tokens, waitMs } = bucket.allowance(0);
        if (tokens > 0) return;
        assert.ok(bucket.allowance(waitMs + 1).tokens >= 1);
        assert.ok(waitMs <= Math.ceil((debt / perSecond) * 1000) + 1000);
      }),
    );
  });
});

suite("RateLimit", () => {
  test("allowance() applies both the byte and the line limit", () => {
    const limit = new RateLimit({ bytesPerSecond: 2000, linesPerSecond: 4 });
    assert.deepEqual(limit.allowance(0), { bytes: 2000, lines: 4, waitMs: 0 });
    limit.consume({ bytes: 100, lines: 4 }, 0);
    assert.deepEqual(limit.allowance(0), { bytes: 0, lines: 0, waitMs: 250 });
    assert.deepEqual(limit.allowance(250), { bytes: 2000, lines: 1, waitMs: 0 });
    limit.consume({ bytes: 6000, lines: 1 }, 250);
    assert.equal(limit.allowance(250).waitMs, 2250);
    assert.equal(new RateLimit({ linesPerSecond: 1 }).allowance(0).bytes, Number.POSITIVE_INFINITY);
  });
});

suite("flushDue()", () => {
  test("reports which timeouts have expired", () => {
    const entry = entryOf({ partialLineTimeoutMs: 3000, multiline: { preset: "go", timeoutMs: 1000 } });
    assert.deepEqual(flushDue(entry, 999), { final: false, partialLine: false, group: false });
    assert.deepEqual(flushDue(entry, 1000), { final: false, partialLine: false, group: true });
    assert.deepEqual(flushDue(entry, 3000), { final: false, partialLine: true, group: true });
    assert.deepEqual(flushDue(entryOf(), 1e12), { final: false, partialLine: false, group: false });
  });
});

suite("timeoutsOfFile()", () => {
  test("applies a default partial line timeout to container logs only, even if an entry has other files", () => {
    const entry = entryOf({ path: "/var/log/**" });
    const waits = (path: string, fields = {}) =>
      timeoutsOfFile({ ...entry, ...fields }, path).partialLineTimeoutMs;
    assert.equal(waits("/var/log/pods/shop_web_u1/web/0.log"), 5000);
    assert.equal(waits("/var/log/syslog"), undefined);
    assert.equal(waits("/var/log/syslog", { container: "cri" }), 5000);
    assert.equal(waits("/var/log/pods/shop_web_u1/web/0.log", { container: "none" }), undefined);
    assert.equal(waits("/var/log/pods/shop_web_u1/web/0.log", { partialLineTimeoutMs: 100 }), 100);
  });
});

suite("isIgnoredByAge()", () => {
  test("ignores only files that are older than the limit", () => {
    const entry = entryOf({ ignoreOlderThanSeconds: 60 });
    const file = { mtimeMs: 1000, atMs: 61_000 };
    assert.equal(isIgnoredByAge(entry, file), false);
    assert.equal(isIgnoredByAge(entry, { ...file, atMs: 61_001 }), true);
    assert.equal(isIgnoredByAge(entryOf(), { ...file, atMs: 1e15 }), false);
  });
});
