import assert from "node:assert/strict";
import { test } from "node:test";
import { allGaps, verdictOf } from "../../../../../conf/fleet/verdict.ts";
import { readStoredWatermarks } from "../../../../../conf/fleet/watermark.ts";
import { limitedTopics, publishedGaps } from "../../../../../logagent/control/watermark/summary.ts";
import { ITEMS_MAX, Ledger, type NewItem } from "../../../../../logagent/state/losses/ledger.ts";

const HOUR = 3_600_000;
const ANN = { by: "ann", atMs: 1, reason: "known" };
const SOURCE = { sink: "default", entry: "/*", path: "/a", stream: "s", ranges: [[0, 10]] } as const;

function lossAt(atMs: number, fields: Partial<NewItem> = {}): NewItem {
  return {
    topic: "t",
    fate: "lost",
    reason: "gone",
    fromMs: atMs - 10,
    toMs: atMs,
    noticedAtMs: atMs,
    source: SOURCE,
    ...fields,
  };
}

function verdict(ledger: Ledger, range = {}) {
  const gaps = allGaps(publishedGaps(ledger.gaps), []);
  return verdictOf({ throughMs: Infinity, gaps }, { sinceMs: 0, untilMs: Infinity, ...range });
}

test("bytes that are reported again after a crash count once", () => {
  const ledger = new Ledger();
  ledger.add(lossAt(100));
  ledger.add(lossAt(105, { source: { ...SOURCE, ranges: [[5, 12]] } }));
  assert.deepEqual(
    ledger.gaps.map(({ files }) => files),
    [[{ path: "/a", bytes: 12 }]],
  );
});

test("a gap closes only with its last byte", () => {
  const ledger = new Ledger();
  ledger.add(lossAt(100, { fate: "rejected" }));
  ledger.settle(ledger.items[0]!, [[0, 9]]);
  assert.equal(verdict(ledger), "lost");
  ledger.settle(ledger.items[0]!, [[9, 10]]);
  assert.equal(verdict(ledger), "complete");
});

for (const [when, atMs] of [
  ["later", 101],
  ["after the clock was set back", 100],
] as const)
  test(`an acknowledgment does not cover a loss ${when}`, () => {
    const ledger = new Ledger();
    ledger.add(lossAt(100));
    const key = publishedGaps(ledger.gaps).gaps.map((gap) => ({ ...gap, acknowledged: ANN }));
    ledger.applyAcknowledged(key);
    assert.deepEqual(
      [verdict(ledger), ledger.isOpen({ path: "/a", noticedAtMs: 100 })],
      ["acknowledged", false],
    );
    ledger.add(lossAt(atMs));
    ledger.applyAcknowledged(key);
    assert.equal(verdict(ledger), "lost");
    assert.deepEqual(publishedGaps(ledger.gaps).acknowledged, key);
  });

test("months of gaps stay bounded, keep their topics and fates, and spare the latest clean hour", () => {
  const ledger = new Ledger();
  const hours = Array.from({ length: 1_200 }, (_, n) => 2 * (n + 1));
  for (const hour of hours)
    ledger.add(lossAt(hour * HOUR, { topic: `job${hour % 3}`, fate: "possibly-lost" }));
  ledger.add(lossAt(HOUR));
  assert.ok(ledger.items.length <= 3 * ITEMS_MAX.final);
  assert.deepEqual(
    ["job0", "t", "orders"].map((topic) => verdict(ledger, { topic })),
    ["possibly-lost", "lost", "complete"],
  );
  assert.equal(verdict(ledger, { sinceMs: 2_398 * HOUR + 1, untilMs: 2_399 * HOUR }), "complete");
  for (const hour of hours) assert.ok(ledger.isOpen({ path: "/a", noticedAtMs: hour * HOUR }));
});

test("the gaps of a thousand long topics fit in a key, and none of those topics passes", () => {
  const ledger = new Ledger();
  const names = Array.from({ length: 1_000 }, (_, n) => `${n}`.padEnd(249, "x"));
  for (const topic of names) ledger.add(lossAt(100, { topic, source: { ...SOURCE, path: `/${topic}ü` } }));
  const topics = limitedTopics(names.map((topic) => ({ topic, throughMs: Date.now() })));
  const value = JSON.stringify({
    state: "active",
    instance: "i",
    groups: [],
    topics,
    ...publishedGaps(ledger.gaps),
  });
  const { gaps } = readStoredWatermarks(Buffer.from(value)) ?? assert.fail("too large");
  for (const topic of names)
    assert.equal(verdictOf({ throughMs: 200, gaps }, { topic, sinceMs: 0, untilMs: 200 }), "lost");
});

test("a loss between a query and its acknowledgment leaves only itself open", () => {
  const ledger = new Ledger();
  ledger.add(lossAt(100));
  const key = publishedGaps(ledger.gaps).gaps.map((gap) => ({ ...gap, acknowledged: ANN }));
  ledger.seal(ledger.gaps);
  ledger.add(lossAt(108));
  ledger.applyAcknowledged(key);
  assert.deepEqual([verdict(ledger, { untilMs: 95 }), verdict(ledger)], ["acknowledged", "lost"]);
});

test("deselected backlogs keep their files beyond the limit, and a day of skips takes a few items", () => {
  const ledger = new Ledger();
  const backlog = { ...lossAt(100), fate: "deselected", closesBy: "return" } as const;
  ledger.restore(Array(ITEMS_MAX.closable + 2).fill(backlog));
  ledger.add(lossAt(200));
  assert.ok(ledger.items.every(({ source }) => source !== undefined));
  const flood = new Ledger();
  for (let n = 1; n <= 1_440; n += 1)
    flood.add(lossAt(n * 60_000, { fate: "skipped", source: { ...SOURCE, ranges: [[2 * n, 2 * n + 1]] } }));
  assert.equal(flood.items.length, 6);
});
