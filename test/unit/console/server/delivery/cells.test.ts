import assert from "node:assert/strict";
import { test } from "node:test";
import type { Gap } from "../../../../../conf/fleet/watermark.ts";
import {
  cellMessage,
  type FleetLedgers,
  gridRow,
  hourStarts,
  listedTopics,
} from "../../../../../console/server/delivery/cells.ts";
import { ledgersIn } from "../../../../../console/server/fleet/ledgers.ts";
import { byKey } from "../../../../../ctl/fleet/fleet-keys.ts";
import { type Published, publishedKeys } from "./fixture.ts";

const at = (time: string) => Date.parse(`2026-10-25T${time}Z`);
const NOW_MS = at("12:05");
const HOURS = ["09:00", "10:00", "11:00", "12:00"].map(at);
const CURRENT = { asOfMs: NOW_MS, throughMs: at("12:04:30") };
/** It has not written its key for hours. */
const IDLE = { topics: { app: at("01:00"), web: at("01:00") }, status: CURRENT };
const STUCK = { ...IDLE, status: { asOfMs: NOW_MS, throughMs: at("10:30") } };
const OF_0_5: Gap = { topic: "app", fromMs: at("10:10"), toMs: at("10:11"), reason: "deleted" };
const LOST: Gap = { ...OF_0_5, fate: "lost" };
const ACKNOWLEDGED: Gap = { ...LOST, acknowledged: { by: "ann", atMs: NOW_MS, reason: "a test host" } };
const withGaps = (...gaps: Gap[]): Published => ({ ...IDLE, stored: { gaps } });
const HEALTHY = "complete complete complete pending";
const LATE = "complete late late pending";

/** The hosts, and the row of the topic `app`. */
const CASES: Readonly<Record<string, readonly [readonly Published[], string]>> = {
  "an idle host": [[IDLE], HEALTHY],
  "a status from before the end of the hour": [
    [{ ...IDLE, status: { asOfMs: at("11:56"), throughMs: at("11:55:30") } }],
    "complete complete pending pending",
  ],
  "a status that is no longer renewed": [
    [{ topics: { app: 1 }, status: { asOfMs: at("10:30"), throughMs: at("10:30") } }],
    LATE,
  ],
  "an offline host": [[IDLE, { topics: { app: at("10:30") } }], LATE],
  "an offline host with other topics": [[IDLE, { topics: { web: at("10:30") } }], HEALTHY],
  "a host after a final stop": [
    [IDLE, { topics: { app: at("10:30") }, stored: { state: "finished" } }],
    HEALTHY,
  ],
  "a host that is behind in this topic": [
    [{ ...STUCK, topics: { app: at("10:30"), web: at("12:01") } }],
    LATE,
  ],
  "a host that is behind in another topic": [
    [{ ...STUCK, topics: { app: at("12:01"), web: at("10:30") } }],
    HEALTHY,
  ],
  "a host that is behind in some topic": [[STUCK], "complete unknown unknown pending"],
  "a watermark that has moved back": [[{ ...STUCK, topics: { app: at("12:01") } }], LATE],
  "a new entry without a watermark": [
    [{ topics: { web: NOW_MS }, stored: { digest: "earlier" }, status: { ...CURRENT, throughMs: 0 } }],
    "pending pending pending pending",
  ],
  "a clock that is an hour ahead": [
    [{ topics: { app: at("11:30") }, status: { asOfMs: at("13:05"), throughMs: at("11:30") } }],
    LATE,
  ],
  "the key of an earlier process": [
    [{ ...IDLE, stored: { instance: "other" } }],
    "unknown unknown unknown unknown",
  ],
  "a loss that has reached the status, but not the key": [
    [
      {
        topics: { app: at("10:05") },
        status: {
          ...CURRENT,
          losses: [{ path: "/a", from: 0, to: 1, reason: "", at: "2026-10-25T10:11:00Z" }],
        },
      },
    ],
    "complete late late pending",
  ],
  "a certain loss": [[withGaps(LOST)], "complete lost complete pending"],
  "a possible loss": [
    [withGaps({ ...LOST, fate: "possibly-lost" })],
    "complete possibly-lost complete pending",
  ],
  "a gap of 0.5.0": [[withGaps(OF_0_5)], "complete lost complete pending"],
  "a loss in another topic": [[withGaps({ ...LOST, topic: "web" })], HEALTHY],
  "a loss up to the running hour": [[withGaps({ ...LOST, toMs: at("12:01") })], "complete lost lost lost"],
  "an acknowledged loss": [
    [{ ...IDLE, stored: { acknowledged: [{ ...ACKNOWLEDGED, toMs: at("12:01") }] } }],
    "complete acknowledged acknowledged pending",
  ],
  "a loss beside an agent without watermarks": [
    [withGaps(LOST), { status: { ...CURRENT, features: [] } }],
    "unknown unknown+lost unknown unknown",
  ],
  "a topic that no host has": [[{ ...IDLE, topics: { web: NOW_MS } }], "unknown unknown unknown unknown"],
};

for (const [name, [hosts, expected]] of Object.entries(CASES))
  test(`gridRow() and cellMessage() show ${name}`, () => {
    const fleet = fleetOf(hosts);
    assert.equal(rowText(fleet, "app"), expected);
    const states = HOURS.map(
      (sinceMs) => cellMessage(fleet, { topic: "app", sinceMs, untilMs: sinceMs + 3_600_000 }).state,
    );
    assert.equal(states.join(" "), expected.replace("+lost", ""));
  });

test("gridRow() calls a host that is behind late in all topics together, and in one topic once it was asked", () => {
  const fleet = fleetOf([STUCK]);
  assert.equal(rowText(fleet, undefined), LATE);
  assert.equal(rowText({ ...fleet, refreshes: new Map([["web0", { askedAtMs: NOW_MS }]]) }, "app"), LATE);
});

test("cellMessage() lists a loss before late hosts, and counts the hosts that don't fit", () => {
  const fleet = fleetOf([...Array(60).fill({ topics: { app: 1 } }), withGaps(LOST), IDLE]);
  const cell = cellMessage(fleet, { topic: "app", sinceMs: at("10:00"), untilMs: at("11:00") });
  assert.deepEqual(cell.counts, { late: 60, lost: 1, complete: 1 });
  assert.deepEqual([cell.hosts[0]?.agent, cell.moreHosts, cell.agentsWithLoss], ["web60", 11, ["web60"]]);
});

test("listedTopics() keeps a removed topic with a loss above its limit, and finds the others", () => {
  const topics = Object.fromEntries(Array.from({ length: 120 }, (_, index) => [`t${100 + index}`, 1]));
  const fleet = fleetOf([{ ...withGaps({ ...LOST, topic: "zoo" }), topics }]);
  const all = listedTopics(fleet, { search: "", sinceMs: 0 });
  assert.deepEqual([all.topics.at(-1), all.moreTopics], ["zoo", 21]);
  assert.deepEqual(listedTopics(fleet, { search: "T219", sinceMs: 0 }).topics, ["t219"]);
});

test("hourStarts() follows a time zone with a half-hour offset", () => {
  assert.deepEqual(hourStarts(NOW_MS, 30).slice(23), [at("10:30"), at("11:30")]);
});

function fleetOf(hosts: readonly Published[]): FleetLedgers {
  const revisions = { createRevision: 1, modRevision: 1, version: 1, lease: 0n };
  const kvs = hosts
    .flatMap((host, index) => publishedKeys(`web${index}`, host))
    .map(([key, value]) => ({ key: Buffer.from(key), value: Buffer.from(value), ...revisions }));
  const ledgers = ledgersIn({ prefix: "/logagent", keys: byKey(kvs) }, NOW_MS);
  return { ledgers, refreshes: new Map(), nowMs: NOW_MS };
}

function rowText(fleet: FleetLedgers, topic: string | undefined): string {
  return gridRow(fleet, topic, HOURS)
    .cells.map(({ state, alsoLoss }) => (alsoLoss ? `${state}+${alsoLoss}` : state))
    .join(" ");
}
