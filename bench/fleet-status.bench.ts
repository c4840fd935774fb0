import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { ALL, groupListKey } from "../conf/fleet/keys.ts";
import { StoreClient } from "../store/client/client.ts";
import { startProcess } from "../test/support/process.ts";
import { Crowds, endpointOf, entriesOf, PREFIX } from "./fleet/crowds.ts";
import type { Benchmark, Row, Setting } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { usageOf } from "./runner/usage.ts";
import { beside, bothStores, type Cluster } from "./store/cluster.ts";

/**
 * After `settleMs` each agent has spent its first burst of statuses, and its periodic reads have begun. A window holds one status of
 * each agent.
 */
const FULL = { size: 10_000, settleMs: 150_000, windowMs: 60_000 };
const QUICK = { size: 200, settleMs: 1_000, windowMs: 5_000 };
/** `logctl` has read all keys by then. */
const WATCH_START_MS = 10_000;
const GOAL_PERCENT = 5;

/** What busy agents cost one member while no config changes. It needs a hard limit of more than 10,000 open files. */
export const benchmark: Benchmark = async (setting) => {
  const stores = await bothStores(setting, { members: 1 }, (cluster) => measure(cluster, setting));
  const figures = await inTurns(stores, setting);
  const agents = `${(setting.isQuick ? QUICK : FULL).size.toLocaleString("en-US")} busy agents`;
  const share = { unit: "% of a core", better: "less" } as const;
  const goal = { figure: GOAL_PERCENT };
  const rows: Row[] = [
    { work: `${agents}: the store's CPU`, ...share, ...beside(figures, "percent"), goal },
    { work: "the same with `logctl agents --watch`", ...share, ...beside(figures, "watchedPercent"), goal },
    { work: "the CPU of that `logctl`", ...share, ours: figures.ours.logctlPercent },
    { work: "the store's memory", unit: "MB", better: "less", ...beside(figures, "residentMb") },
    { work: "statuses written", unit: "a second", better: "less", ours: figures.ours.statuses },
    { work: "size of a status", unit: "bytes", better: "less", ours: figures.ours.statusBytes },
  ];
  return rows;
};

async function measure(cluster: Cluster, setting: Setting) {
  const { size, settleMs, windowMs } = setting.isQuick ? QUICK : FULL;
  const endpoint = endpointOf(cluster);
  using client = StoreClient.create({ endpoints: [endpoint] });
  const call = { signal: new AbortController().signal };
  const list = entriesOf(cluster, "light");
  await client.put(groupListKey(PREFIX, ALL), JSON.stringify(list), call);
  await using crowds = await Crowds.start(cluster, { kind: "light", size });
  await crowds.ready(size);
  await sleep(settleMs);

  const percentOf = async (cpuSeconds: () => number) => {
    const before = cpuSeconds();
    await sleep(windowMs);
    return (100 * (cpuSeconds() - before)) / (windowMs / 1000);
  };
  const status = () => client.get(`${PREFIX}/10.0.0.1/status`, call);
  const first = await status();
  const percent = await percentOf(() => cluster.cpuSeconds);
  const second = await status();

  const [node, ...logctl] = await setting.command("logctl");
  await using watcher = await startProcess(node, [...logctl, "--endpoints", endpoint, "agents", "--watch"]);
  await sleep(Math.min(WATCH_START_MS, windowMs));
  const [watchedPercent, logctlPercent] = await Promise.all([
    percentOf(() => cluster.cpuSeconds),
    percentOf(() => usageOf(watcher.pid).cpuSeconds),
  ]);

  const { count } = await client.range(`${PREFIX}/10.`, { prefix: true, countOnly: true, ...call });
  assert.equal(count, size, "each agent still has its status");
  return {
    percent,
    watchedPercent,
    logctlPercent,
    residentMb: (await cluster.leader()).usage.residentMb,
    statuses: (second.header.revision - first.header.revision) / (windowMs / 1000),
    statusBytes: second.kv?.value.length ?? Number.NaN,
  };
}
