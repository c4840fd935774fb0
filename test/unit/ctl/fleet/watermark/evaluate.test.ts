import assert from "node:assert/strict";
import { test } from "node:test";
import { rangeEndingAt } from "../../../../../ctl/fleet/queries/time-range.ts";
import { fleetVerdict, hostResult } from "../../../../../ctl/fleet/watermark/evaluate.ts";

const range = { topic: "web", sinceMs: 10_000, untilMs: 50_000, askedAtMs: 60_000, endedAtMs: 61_000 };
const gap = { topic: "w*", fromMs: 40_000, toMs: 55_000, reason: "gone" };
const host = { agent: "a", groups: [], state: "online" } as const;
const online = (throughMs: number, more = {}) =>
  hostResult(host, { nowMs: 60_500, earliest: { topic: "web", throughMs }, gaps: [], ...more }, range);

function offline(
  throughMs: number,
  { topic = "web", newTopics = [], ...more }: Record<string, unknown> = {},
) {
  const stored = { state: "active", topics: [{ topic, throughMs }], gaps: [], ...more };
  return hostResult({ ...host, state: "offline", stored, newTopics } as never, undefined, range);
}

for (const [name, hosts, expected] of [
  ["a host at the end of the range", [online(50_000)], "complete"],
  ["a host just before it", [online(49_999)], "late"],
  ["a host that has passed only by its own clock", [online(70_000, { nowMs: 91_000 })], "late"],
  ["a gap", [online(60_000, { gaps: [gap] })], "lost"],
  ["a gap and a late host", [online(60_000, { gaps: [gap] }), online(0)], "late"],
  ["a silent host", [online(60_000), hostResult(host, "silent", range)], "unknown"],
  ["a host that may not be asked", [online(60_000), hostResult(host, "denied", range)], "unknown"],
  ["no host with the topic", [online(0, { earliest: undefined })], "unknown"],
  ["a host that stopped within the range", [offline(40_000)], "late"],
  ["a host that stopped after it", [offline(55_000)], "complete"],
  ["an offline host with a time in the future", [offline(99_000)], "unknown"],
  ["a finished host", [offline(40_000, { state: "finished" })], "complete"],
  ["a finished host with a gap", [offline(40_000, { state: "finished", gaps: [gap] })], "lost"],
  ["an offline host of another topic", [online(60_000), offline(0, { topic: "db" })], "complete"],
  [
    "such a host whose config has changed",
    [online(60_000), offline(0, { topic: "db", newTopics: ["web"] })],
    "late",
  ],
] as const)
  test(`the watermark's result with ${name} is ${expected}`, () =>
    assert.equal(fleetVerdict(hosts), expected));

test("a clock is reported if it is off by more than the round and the tolerance", () => {
  assert.deepEqual(
    [50_000, 56_000, 65_000, 91_000].map((nowMs) => online(0, { nowMs }).clockAheadMs),
    [-10_000, undefined, undefined, 30_000],
  );
});

test("--until takes the nearest time of day", () => {
  const at = (day: number, hour: number) => new Date(2030, 0, day, hour).getTime();
  assert.deepEqual(rangeEndingAt({ until: "10:00" }, at(2, 10) - 1), {
    sinceMs: at(2, 9),
    untilMs: at(2, 10),
  });
  assert.deepEqual(rangeEndingAt({ since: "20:00", until: "23:00" }, at(2, 1)), {
    sinceMs: at(1, 20),
    untilMs: at(1, 23),
  });
});
