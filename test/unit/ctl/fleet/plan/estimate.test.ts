import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VOLUME_FEATURE } from "../../../../../conf/diagnostics/agent-status.ts";
import {
  type EstimateResponse,
  NO_VOLUME,
  type PeriodVolume,
} from "../../../../../conf/fleet/estimate-query.ts";
import { DEFAULT_SAMPLE } from "../../../../../ctl/fleet/plan/choose-queries.ts";
import { chooseEstimates } from "../../../../../ctl/fleet/plan/estimate/changed-entries.ts";
import { estimateLines } from "../../../../../ctl/fleet/plan/estimate/estimate-text.ts";
import {
  type EstimateOptions,
  estimateVolume,
} from "../../../../../ctl/fleet/plan/estimate/estimate-volume.ts";
import { extrapolate } from "../../../../../ctl/fleet/plan/estimate/extrapolate.ts";
import type { Transaction } from "../../../../../store/client/types.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { statusOf } from "../status-fixture.ts";
import { alive, entry, type Keys, planOf } from "./plan-fixture.ts";

const hosts = (count: number): Keys =>
  Object.assign(
    {},
    ...Array.from({ length: count }, (_, n) => alive(`h${n}`, { features: [VOLUME_FEATURE] })),
  );

function chosen(before: readonly object[], collect: readonly object[], keys: Keys) {
  const plan = planOf(JSON.stringify({ groups: { all: { collect } } }), {
    ...keys,
    "groups/all/collect_config": before,
  });
  return chooseEstimates(plan.affected, DEFAULT_SAMPLE);
}

function result(bytes: number, more: Partial<PeriodVolume> = {}): EstimateResponse {
  const after = {
    ...NO_VOLUME,
    readBytes: bytes,
    readLines: 1000,
    topics: [{ topic: "a", bytes, records: 1000 }],
    ...more,
  };
  return { result: [{ files: 1, sampledBytes: 10, before: NO_VOLUME, after, notes: [] }] };
}

/** Adds one entry. The hosts that are asked respond in order. */
function estimateOf(keys: Keys, ...responses: EstimateResponse[]) {
  const queries = chosen([], [entry("a")], keys);
  const asked = [...queries.byHost.keys()];
  const byIp = new Map(responses.map((response, index) => [asked[index]?.ip ?? "", response]));
  const estimate = extrapolate(queries, { periodMs: 3_600_000, responses: byIp });
  const [first] = estimate.entries;
  return {
    ...estimate,
    asked,
    first,
    codes: first?.notes.map(({ code }) => code),
    text: estimateLines(estimate).join("\n"),
  };
}

suite("chooseEstimates()", () => {
  test("finds added, changed, removed and reordered entries, and asks three hosts", () => {
    const before = ["a", "b", "c", "d", "same"].map((name) => entry(name));
    const after = [entry("b"), entry("a"), entry("c", { topic: "x" }), entry("same"), entry("e")];
    const { entries, byHost } = chosen(before, after, hosts(10));
    assert.deepEqual(
      entries.map(({ action, path, hosts }) => `${action} ${path} ${hosts.length}`),
      [
        "change /var/log/c.log 10",
        "remove /var/log/d.log 10",
        "add /var/log/e.log 10",
        "move /var/log/a.log 10",
        "move /var/log/b.log 10",
      ],
    );
    assert.equal(byHost.size, 3);
  });

  test("spreads more entries than one host estimates over more hosts", () => {
    const { entries } = chosen(
      [],
      Array.from({ length: 50 }, (_, n) => entry(`e${n}`)),
      hosts(20),
    );
    assert.ok(entries.every(({ asked }) => asked.length >= 3));
  });

  test("leaves out a host that overrides the entry", () => {
    const { entries } = chosen([], [entry("a")], {
      ...hosts(2),
      "h0/collect_config": [entry("a", { topic: "own" })],
    });
    assert.deepEqual(
      entries.map(({ asked }) => asked),
      [["h1"]],
    );
  });
});

suite("extrapolate()", () => {
  test("scales the mean of the responses to all hosts", () => {
    const { first, codes } = estimateOf(hosts(30), result(990), result(1000), result(1010));
    assert.deepEqual(first?.after?.topics, [{ topic: "a", bytes: 30_000, records: 30_000 }]);
    assert.deepEqual(codes, []);
  });

  test("counts each flooding host once, whether it keeps up or is behind", () => {
    const features = [VOLUME_FEATURE];
    for (let n = 0; n < 19; n++) {
      const [fast, behind] = [`h${n}`, `h${n + 1}`];
      const queries = chosen([], [entry("a")], {
        ...hosts(20),
        ...alive(fast, { features, bytesReadPerSecond: 1e6 }),
        ...alive(behind, { features, totals: { ...statusOf().totals, bytesBehind: 1e8 } }),
      });
      const responses = new Map(
        queries.byHost.keys().map(({ ip }) => [ip, result(ip === fast || ip === behind ? 1e6 : 1000)]),
      );
      const [first] = extrapolate(queries, { periodMs: 60_000, responses }).entries;
      assert.deepEqual([first?.after?.readBytes, first?.notes, responses.size], [2_018_000, [], 5]);
    }
  });

  test("says so if the busiest host, or every other one, gives no estimate", () => {
    const keys = { ...hosts(20), ...alive("h7", { features: [VOLUME_FEATURE], bytesReadPerSecond: 1e6 }) };
    assert.deepEqual(estimateOf(keys, { error: "it is busy" }, result(10), result(10)).codes, ["no-busiest"]);
    assert.deepEqual(estimateOf(keys, result(1e6)).codes, ["only-busiest"]);
  });

  test("says that the hosts differ, unless all of them were asked", () => {
    const responses = [result(100), result(1000), result(5000)];
    assert.deepEqual(estimateOf(hosts(30), ...responses).codes, ["hosts-differ"]);
    assert.deepEqual(estimateOf(hosts(3), ...responses).codes, []);
  });

  test("doesn't count a host that fails or is silent as one without logs", () => {
    const { first, codes, failed } = estimateOf(hosts(10), result(1000), { error: "it is busy" });
    assert.equal(first?.after?.readBytes, 10_000);
    assert.deepEqual(codes, ["one-host"]);
    assert.deepEqual(failed.map(({ reason }) => reason).sort(), ["it did not respond in time", "it is busy"]);
  });

  test("includes old and offline hosts without asking them", () => {
    const keys = { ...hosts(1), ...alive("old"), "offline/collect_config": [] };
    const { asked, first, tooOld, codes } = estimateOf(keys, result(1000));
    assert.deepEqual([asked.map(({ ip }) => ip), tooOld, codes], [["h0"], ["old"], ["one-host", "offline"]]);
    assert.equal(first?.after?.readBytes, 3000);
    assert.match(
      estimateOf(alive("old")).text,
      /Not estimated: its hosts are offline or too old.*Too old.*\(old\)/s,
    );
  });

  test("says that the backlog would grow under a limit that only delays", () => {
    assert.match(
      estimateOf(hosts(1), result(9000, { delayedBytes: 4000 })).text,
      /backlog would grow by 4\.0 kB per 1h/,
    );
  });

  test("survives the largest counts that an agent can send [slow]", () => {
    const largest = result(Number.MAX_SAFE_INTEGER);
    assert.match(estimateOf(hosts(2000), largest, largest, result(1)).text, /topic a/);
  });
});

test("estimateVolume() writes at most 16 MiB of drafts, and names the hosts that it leaves out [slow]", async () => {
  const collect = Array.from({ length: 200 }, (_, n) => entry(`e${n}`.padEnd(200, "x")));
  const { affected } = planOf(JSON.stringify({ groups: { all: { collect } } }), hosts(300));
  const drafts: number[] = [];
  const client = {
    leaseGrant: async () => ({ id: 7n, header: { revision: 1 } }),
    leaseRevoke: async () => undefined,
    watch: () => [],
    txn: async ({ success = [] }: Transaction) => {
      for (const one of success)
        if (one.kind === "put" && String(one.key).includes("drafts")) drafts.push(one.value.length);
    },
  } as unknown as EstimateOptions["client"];
  const { failed } = await estimateVolume(affected, {
    client,
    prefix: "/logagent",
    timeoutMs: 1000,
    periodMs: 60_000,
    sample: { hostsPerEntry: 300, hostsMax: 300 },
    clock: new ManualClock(),
    signal: new AbortController().signal,
  });
  assert.equal(Math.ceil(drafts.reduce((sum, bytes) => sum + bytes) / 2 ** 20), 16);
  assert.equal(failed.filter(({ reason }) => reason.includes("not asked")).length, 300 - drafts.length);
});
