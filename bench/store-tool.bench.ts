import type { Benchmark, Row } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { beside, bothStores, type Cluster, emptyServer } from "./store/cluster.ts";
import { CROWD, PUT, runEtcdTool } from "./store/etcd-tool.ts";
import { LeanClient } from "./store/lean-client.ts";
import { putOf } from "./store/lean-load.ts";

const KEY = "key";
const RANGE = ["range", KEY, "--consistency=l"];
const EMPTY = "a server that does nothing";

/**
 * Runs etcd's own `benchmark` tool. It shares the CPU with the store, so its own cost limits each rate. Each load first
 * runs once as a warm-up, because V8 needs a few seconds to compile a server that would then run for months.
 */
export const benchmark: Benchmark = async (setting) => {
  const scale = setting.isQuick ? 0.1 : 1;
  const warm = async (cluster: Cluster, args: readonly string[], total: number) => {
    await runEtcdTool(cluster, args, total * scale);
    return runEtcdTool(cluster, args, total * scale);
  };
  const crowd = async (cluster: Cluster) => {
    using client = await LeanClient.connect(await cluster.leader());
    await client.call("KV/Put", putOf(KEY, Buffer.alloc(256, "v")));
    const put = await warm(cluster, [...CROWD, ...PUT], 100_000);
    const range = await warm(cluster, [...CROWD, ...RANGE], 30_000);
    const renew = await warm(cluster, [...CROWD, "lease-keepalive"], 30_000);
    return {
      put: put.rate,
      putUs: put.storeUs,
      range: range.rate,
      rangeUs: range.storeUs,
      renew: renew.rate,
      renewUs: renew.storeUs,
    };
  };
  const single = (cluster: Cluster) => warm(cluster, PUT, 6000);
  const many = await inTurns(
    { ...(await bothStores(setting, { members: 1 }, crowd)), empty: emptyServer([], crowd) },
    setting,
  );
  const one = await inTurns(
    { ...(await bothStores(setting, { members: 1 }, single)), empty: emptyServer(["--sync"], single) },
    setting,
  );
  const three = await inTurns(
    await bothStores(setting, { members: 3 }, (cluster) => warm(cluster, [...CROWD, ...PUT], 30_000)),
    setting,
  );
  const rate = { unit: "a second", better: "more" } as const;
  const cpu = { work: "the store's CPU for each of them", unit: "µs", better: "less" } as const;
  const walled = (figure: keyof typeof many.ours): Pick<Row, "ours" | "peer" | "wall"> => ({
    ...beside(many, figure),
    wall: { name: EMPTY, figure: many.empty[figure] },
  });
  return [
    {
      work: "etcd's `benchmark put`, 100 connections, 1,000 clients",
      ...rate,
      ...walled("put"),
      goal: { ratio: 2 },
    },
    { ...cpu, ...walled("putUs"), goal: { ratio: 4 } },
    {
      work: "`put`, one client",
      ...rate,
      ...beside(one, "rate"),
      goal: { ratio: 1.3 },
      wall: { name: "a server that only syncs a sector in the thread pool", figure: one.empty.rate },
    },
    { work: "`put`, 1,000 clients, three members", ...rate, ...beside(three, "rate"), goal: { ratio: 1.5 } },
    {
      work: "linearizable `range` of one key, 1,000 clients",
      ...rate,
      ...walled("range"),
      goal: { ratio: 2 },
    },
    { ...cpu, ...walled("rangeUs") },
    { work: "`lease-keepalive`, 1,000 clients", ...rate, ...walled("renew"), goal: { ratio: 3 } },
    { ...cpu, ...walled("renewUs") },
  ];
};
