import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { newPeerCounters } from "../../../../../store/peer/peer-context.ts";
import { sampleRoundTrips } from "../../../../../store/server/metrics/round-trips.ts";

test("sampleRoundTrips() counts each ping once, even between scrapes, and drops a removed member", async () => {
  const counters = newPeerCounters();
  const peers = new Map([[0xb2n, counters]]);
  const registry = new Registry();
  const stop = new AbortController();
  const pingsMs = [0, 250, 250, 500];
  const sleep = async () => {
    counters.roundTripMs = pingsMs.shift() ?? counters.roundTripMs;
    if (pingsMs.length === 0) stop.abort();
  };
  await sampleRoundTrips(registry, {
    transport: { counters: () => peers },
    clock: { sleep },
    signal: stop.signal,
  });
  const totals = async () => (await registry.metrics()).match(/_(?:sum|count)\{.*/g);
  assert.deepEqual(await totals(), ['_sum{To="b2"} 0.75', '_count{To="b2"} 2']);
  peers.clear();
  assert.equal(await totals(), null);
});
