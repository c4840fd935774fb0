import assert from "node:assert/strict";
import { test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";

test("callWithRetries() keeps each endpoint's error if the deadline interrupts the last attempt", async () => {
  let nowMs = 0;
  const reasons = ["the first reason", "the second reason", "cut short"];
  using client = StoreClient.create({
    endpoints: ["https://127.0.0.1:1", "https://127.0.0.1:2"],
    limits: { callTimeoutMs: 3_000 },
    clock: { monotonicMs: () => nowMs, wallMs: () => nowMs, sleep: () => Promise.resolve() },
    random: { next: () => 0, uint64: () => 0n },
    // Each attempt takes a third of the call's timeout, and fails before it dials.
    tls: () => {
      nowMs += 1_000;
      return Promise.reject(new Error(reasons.shift()));
    },
  });
  await assert.rejects(client.get("a", { signal: AbortSignal.timeout(60_000) }), {
    message: /tried \S+:1 \(the first reason\), \S+:2 \(the second reason\)$/,
  });
  assert.deepEqual(reasons, []);
});
