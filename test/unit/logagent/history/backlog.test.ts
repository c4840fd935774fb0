import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock as clock } from "../../../../base/async/clock.ts";
import { whyNotDrained } from "../../../../logagent/history/backlog.ts";
import type { SinkRuntime } from "../../../../logagent/runtime/sink-runtime.ts";
import { Ledger } from "../../../../logagent/state/losses/ledger.ts";

for (const [fate, closesBy, reasons] of [
  ["deselected", "return", 1],
  ["deselected", undefined, 1],
  ["lost", undefined, 0],
] as const)
  test(`a ${fate} gap that ${closesBy ? "can" : "can't"} close ${reasons ? "blocks" : "allows"} a drain`, async (t) => {
    const ledger = new Ledger();
    const source = { sink: "default", entry: "/a.log", path: "/a.log", ranges: [] };
    ledger.add({ fate, closesBy, source, topic: "t", reason: fate, fromMs: 1, toMs: 2, noticedAtMs: 2 });
    const sinks = [{ ledger, supervisor: { statuses: [] } } as unknown as SinkRuntime];
    const watermarks = {
      hurry: () => ({ wallMs: 3, monotonicMs: 0, isUrgent: true }),
      measure: () => [],
      unscannedSince: () => [],
    };
    assert.equal((await whyNotDrained({ sinks, watermarks, clock, signal: t.signal })).length, reasons);
  });
