// Evaluates etcd's unmodified alert rules and dashboard with promtool, over real scrapes of three members.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { etcdMixin, type Mixin, promtoolProgram } from "../../support/etcd/monitoring.ts";
import { Scrape } from "../../support/etcd/scrape.ts";
import { eventually, type RunningProcess, run, temporaryFolder } from "../../support/process.ts";
import { initialClusterFlag, launchAll, type MemberSlot, newSlot, type Program } from "./member-slots.ts";

/** Longer than any rule's `for` duration. */
const MINUTES = 25;
const PATIENCE = { timeoutMs: 60_000, intervalMs: 300 };
/** These alerts may fire on a busy machine. Each is tolerated if its histogram has an observation above `le`. */
const SLOWNESS = [
  {
    alert: "etcdGRPCRequestsSlow",
    metric: "grpc_server_handling_seconds",
    le: "0.1",
    labels: { grpc_type: "unary" },
  },
  {
    alert: "etcdMemberCommunicationSlow",
    metric: "etcd_network_peer_round_trip_time_seconds",
    le: "0.1024",
    labels: {},
  },
  {
    alert: "etcdHighFsyncDurations",
    metric: "etcd_disk_wal_fsync_duration_seconds",
    le: "0.256",
    labels: {},
  },
  {
    alert: "etcdHighCommitDurations",
    metric: "etcd_disk_backend_commit_duration_seconds",
    le: "0.128",
    labels: {},
  },
];

interface Cluster {
  readonly slots: readonly MemberSlot[];
  readonly members: readonly RunningProcess[];
}

/** Two scrapes of a member, or undefined if it is down. */
type Interval = { readonly first: Scrape; readonly last: Scrape } | undefined;

const stack = new AsyncDisposableStack();
const { signal } = new AbortController();
let mixin: Mixin;
let ours: Cluster;
let theirs: Cluster;

before(async () => {
  [mixin] = await Promise.all([etcdMixin(), promtoolProgram()]);
  // Two etcd members are enough to expose all its metrics.
  [ours, theirs] = await Promise.all([
    startCluster("logstore", ["a", "b", "c"]),
    startCluster("etcd", ["a", "b"]),
  ]);
});
after(() => stack.disposeAsync());

test("promtool loads etcd's rules", async () => {
  const { code, stdout, stderr } = await run(await promtoolProgram(), ["check", "rules", mixin.rulesFile]);
  assert.equal(code, 0, stdout + stderr);
  assert.match(stdout, /SUCCESS: 15 rules found/);
});

test("three healthy members fire no alert, and have data for every rule selector and dashboard query", async () => {
  const intervals = await workingIntervals(ours);
  const selectors = new Set(mixin.alerts.flatMap(({ expr }) => expr.match(/\w+\{[^}]*\}/g) ?? []));
  assert.ok(selectors.size >= 14 && mixin.dashboardQueries.length >= 18);
  await evaluate(intervals, [
    { expr: `ALERTS{alertname!~"${excusedAlerts(intervals).join("|")}"}`, exp_samples: [] },
    ...[...selectors].map((selector) => equals(`count(count by (instance) (${selector}))`, 3)),
    // `>= 0` filters out the NaN that an empty histogram gives.
    ...mixin.dashboardQueries.map((query) => {
      const filled = query.replaceAll("$cluster", "etcd").replaceAll("$__rate_interval", "5m");
      const hasLineForEach = !filled.startsWith("sum(") || filled.endsWith("by (instance)");
      return equals(`count(count by (instance) ((${filled}) >= 0))`, hasLineForEach ? 3 : 1);
    }),
  ]);
});

test("each metric that shares a name with etcd has etcd's type, labels and buckets", async () => {
  await work(theirs.slots);
  const [own, real] = await eventually(async () => {
    const both = await Promise.all([firstScrape(ours), firstScrape(theirs)]);
    for (const scrape of both) scrape.sum("etcd_network_peer_round_trip_time_seconds_count");
    return both;
  }, PATIENCE);
  // etcd exposes a labeled metric only after its first observation.
  const common = [...own.types.keys()].filter(
    (metric) => real.types.has(metric) && own.select(metric).length + own.select(`${metric}_sum`).length > 0,
  );
  for (const metric of common) assert.deepEqual(own.shapeOf(metric), real.shapeOf(metric));
  const missing = [...namedMetrics()].filter((metric) => !common.includes(metric));
  assert.deepEqual(
    missing.filter((metric) => metric !== "etcd_network_peer_sent_failures_total"),
    [],
  );
  const values = (scrape: Scrape, name: string, labels: readonly string[]) =>
    new Set(scrape.select(name).map((sample) => labels.map((label) => sample.labels[label]).join(" ")));
  assert.deepEqual(
    values(own, "grpc_server_handled_total", ["grpc_code"]),
    values(real, "grpc_server_handled_total", ["grpc_code"]),
  );
  const methods = (scrape: Scrape) =>
    values(scrape, "grpc_server_started_total", ["grpc_service", "grpc_method", "grpc_type"]);
  // etcd exposes the Lock and Election methods only after their first call.
  assert.deepEqual(
    [...methods(own).difference(methods(real))].filter((method) => !method.startsWith("v3")),
    [],
  );
});

test("the dashboard's stream count is accurate, and a watch canceled by its client is not a failure", async () => {
  const [slot = assert.fail()] = ours.slots;
  const watches = { grpc_service: "etcdserverpb.Watch", grpc_type: "bidi_stream" };
  const open = async () => {
    const scrape = await Scrape.of(slot);
    return (
      scrape.sum("grpc_server_started_total", watches) - scrape.sum("grpc_server_handled_total", watches)
    );
  };
  using client = StoreClient.create({ endpoints: [slot.endpoint] });
  for await (const _ of client.watch({ key: "k", signal })) {
    await eventually(async () => assert.equal(await open(), 1));
    break;
  }
  await eventually(async () => assert.equal(await open(), 0));
  const scrape = await Scrape.of(slot);
  const ended = scrape.select("grpc_server_handled_total", watches).filter(({ value }) => value > 0);
  // Unavailable occurs if the member loses its leader on a busy machine.
  assert.deepEqual(
    ended.map(({ labels }) => labels.grpc_code).filter((code) => code !== "Unavailable"),
    ["Canceled"],
  );
});

test("alerts fire when a member is down, and when the last member has no leader", async () => {
  const firing = (alert: string) => `count(ALERTS{alertname="${alert}",alertstate="firing"})`;
  const [a = assert.fail(), b = assert.fail()] = ours.slots;
  await ours.members[2]?.kill();
  const failures = ({ first, last }: NonNullable<Interval>) =>
    last.sum("etcd_network_peer_sent_failures_total") - first.sum("etcd_network_peer_sent_failures_total");
  const firsts = await Promise.all([a, b].map(Scrape.of));
  const twoLeft = await eventually(async () => {
    const intervals = await Promise.all(
      [a, b].map(async (slot, at) => ({ first: firsts[at] ?? assert.fail(), last: await Scrape.of(slot) })),
    );
    assert.ok(intervals.some((interval) => failures(interval) > 1));
    assert.ok(intervals.every(({ last }) => last.sum("etcd_server_has_leader") === 1));
    return intervals;
  }, PATIENCE);
  // The rule has two conditions: a target that is down, and persistent peer send failures.
  const failing = "count(count by (To) (rate(etcd_network_peer_sent_failures_total[2m]) > 0.01)) > bool 0";
  await evaluate(
    [...twoLeft, undefined],
    [
      equals(firing("etcdMembersDown"), 1),
      equals(failing, 1),
      { expr: firing("etcdNoLeader"), exp_samples: [] },
    ],
  );

  await ours.members[1]?.kill();
  const first = await eventually(async () => {
    const scrape = await Scrape.of(a);
    assert.equal(scrape.sum("etcd_server_has_leader"), 0);
    return scrape;
  }, PATIENCE);
  await evaluate(
    [{ first, last: await Scrape.of(a) }, undefined, undefined],
    ["etcdNoLeader", "etcdInsufficientMembers", "etcdMembersDown"].map((alert) => equals(firing(alert), 1)),
  );
});

async function startCluster(program: Program, names: readonly string[]): Promise<Cluster> {
  const slots = await Promise.all(names.map(newSlot));
  // One rule needs the gRPC latency histogram, which requires this flag in etcd too.
  const args = [initialClusterFlag(slots), "--metrics=extensive"];
  return { slots, members: await launchAll(program, slots, { stack, args }) };
}

function firstScrape({ slots: [slot = assert.fail()] }: Cluster): Promise<Scrape> {
  return Scrape.of(slot);
}

/** Sends writes, reads, a watch and a lease to each member. */
async function work(slots: readonly MemberSlot[]): Promise<void> {
  for (const { name, endpoint } of slots) {
    using client = StoreClient.create({ endpoints: [endpoint] });
    await eventually(async () => {
      const { id } = await client.leaseGrant(60, { signal });
      await client.leaseKeepAlive(id, { signal });
      for await (const { kind } of client.watch({ key: name, signal })) {
        if (kind === "events") break;
        await client.put(name, "value", { lease: id, signal });
      }
      await client.get(name, { signal });
    }, PATIENCE);
  }
}

/** Scrapes each member before and after some load. Retries if a busy machine causes an election or a failure. */
function workingIntervals({ slots }: Cluster): Promise<NonNullable<Interval>[]> {
  return eventually(async () => {
    const firsts = await Promise.all(slots.map(Scrape.of));
    await work(slots);
    return Promise.all(
      slots.map(async (slot, at) => {
        const first = firsts[at] ?? assert.fail();
        const grown = (last: Scrape, name: string, labels = {}) =>
          last.sum(name, labels) - first.sum(name, labels);
        const last = await eventually(
          async () => {
            const scrape = await Scrape.of(slot);
            assert.ok(grown(scrape, "etcd_disk_backend_commit_duration_seconds_count") > 0);
            assert.ok(grown(scrape, "etcd_network_peer_round_trip_time_seconds_count") > 0);
            return scrape;
          },
          { intervalMs: PATIENCE.intervalMs },
        );
        assert.equal(last.sum("etcd_server_has_leader"), 1);
        assert.equal(grown(last, "etcd_server_leader_changes_seen_total"), 0);
        assert.equal(grown(last, "etcd_network_peer_sent_failures_total"), 0);
        return { first, last };
      }),
    );
  }, PATIENCE);
}

function excusedAlerts(intervals: readonly NonNullable<Interval>[]): string[] {
  return SLOWNESS.filter(({ metric, le, labels }) => {
    const slow = (scrape: Scrape) =>
      scrape.sum(`${metric}_count`, labels) - scrape.sum(`${metric}_bucket`, { ...labels, le });
    return intervals.some(({ first, last }) => slow(last) > slow(first));
  }).map(({ alert }) => alert);
}

/** The member metrics that the rules and the dashboard use. Prometheus generates `up` itself. */
function namedMetrics(): ReadonlySet<string> {
  const queries = [...mixin.alerts.map(({ expr }) => expr), ...mixin.dashboardQueries];
  const names = queries.flatMap((query) => query.match(/\w+(?=\{)/g) ?? []);
  return new Set(names.filter((name) => name !== "up").map((name) => name.replace(/_bucket$/, "")));
}

function equals(expr: string, value: number) {
  return { expr, exp_samples: [{ labels: "{}", value }] };
}

/** Runs promtool on series that repeat the interval every minute: counters grow by its delta, gauges stay constant. */
async function evaluate(intervals: readonly Interval[], expectations: readonly object[]): Promise<void> {
  const named = namedMetrics();
  const series = intervals.flatMap((interval, instance) => {
    const target = `job="etcd",instance="${instance}"`;
    const up = { series: `up{${target}}`, values: `${interval === undefined ? 0 : 1}+0x${MINUTES}` };
    if (interval === undefined) return [up];
    const { first, last } = interval;
    const earlier = new Map(first.samples.map(({ series, value }) => [series, value]));
    const samples = last.samples.filter(({ name }) => named.has(name.replace(/_bucket$/, "")));
    return [
      up,
      ...samples.map(({ name, labels, series, value }) => {
        const step = last.types.get(name) === "gauge" ? 0 : value - (earlier.get(series) ?? 0);
        const own = Object.entries(labels).map(([label, text]) => `${label}="${text}",`);
        return { series: `${name}{${own.join("")}${target}}`, values: `${value}+${step}x${MINUTES}` };
      }),
    ];
  });
  const file = path.join(temporaryFolder("promtool"), "test.json");
  const tests = expectations.map((expectation) => ({ ...expectation, eval_time: `${MINUTES}m` }));
  writeFileSync(
    file,
    JSON.stringify({
      rule_files: [mixin.rulesFile],
      evaluation_interval: "5m",
      tests: [{ interval: "1m", input_series: series, promql_expr_test: tests }],
    }),
  );
  const { code, stdout, stderr } = await run(await promtoolProgram(), ["test", "rules", file]);
  assert.equal(code, 0, stdout + stderr);
}
