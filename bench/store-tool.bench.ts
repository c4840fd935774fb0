import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, type Cluster, emptyServer, versusEtcd } from "./store/cluster.ts";
import { MANY_CLIENTS, PUT, runEtcdTool } from "./store/etcd-tool.ts";
import { LeanClient } from "./store/lean-client.ts";
import { putOf } from "./store/lean-load.ts";

const KEY = "key";
const RANGE = ["range", KEY, "--consistency=l"];
const EMPTY = "no-op server";

/**
 * Runs etcd's own `benchmark` tool. It shares the CPU with the store, so its own cost limits each rate. Each load first
 * runs once as a warm-up, because V8 needs a few seconds to compile a server that would then run for months.
 */
export const benchmark: Benchmark = async (context) => {
  const scale = context.isQuick ? 0.1 : 1;
  const warm = async (cluster: Cluster, args: readonly string[], total: number) => {
    await runEtcdTool(cluster, args, total * scale);
    return runEtcdTool(cluster, args, total * scale);
  };
  const manyClients = async (cluster: Cluster) => {
    using client = await LeanClient.connect(await cluster.leader());
    await client.call("KV/Put", putOf(KEY, Buffer.alloc(256, "v")));
    const put = await warm(cluster, [...MANY_CLIENTS, ...PUT], 100_000);
    const range = await warm(cluster, [...MANY_CLIENTS, ...RANGE], 30_000);
    const renew = await warm(cluster, [...MANY_CLIENTS, "lease-keepalive"], 30_000);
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
  const many = await interleave(
    { ...(await bothStores(context, { members: 1 }, manyClients)), empty: emptyServer([], manyClients) },
    context,
  );
  const one = await interleave(
    { ...(await bothStores(context, { members: 1 }, single)), empty: emptyServer(["--sync"], single) },
    context,
  );
  const three = await interleave(
    await bothStores(context, { members: 3 }, (cluster) => warm(cluster, [...MANY_CLIENTS, ...PUT], 30_000)),
    context,
  );
  const rate = { unit: "per second", better: "more" } as const;
  const cpu = { work: "store CPU per request", unit: "µs", better: "less" } as const;
  const withFloor = (metric: keyof typeof many.ours): Pick<Row, "ours" | "peer" | "floor"> => ({
    ...versusEtcd(many, metric),
    floor: { name: EMPTY, value: many.empty[metric] },
  });
  return [
    {
      work: "etcd's `benchmark put`, 100 connections, 1,000 clients",
      ...rate,
      ...withFloor("put"),
      goal: { ratio: 2 },
    },
    { ...cpu, ...withFloor("putUs"), goal: { ratio: 4 } },
    {
      work: "`put`, one client",
      ...rate,
      ...versusEtcd(one, "rate"),
      goal: { ratio: 1.3 },
      floor: { name: "server that only syncs a sector", value: one.empty.rate },
    },
    {
      work: "`put`, 1,000 clients, three members",
      ...rate,
      ...versusEtcd(three, "rate"),
      goal: { ratio: 1.5 },
    },
    {
      work: "linearizable `range` of one key, 1,000 clients",
      ...rate,
      ...withFloor("range"),
      goal: { ratio: 2 },
    },
    { ...cpu, ...withFloor("rangeUs") },
    { work: "`lease-keepalive`, 1,000 clients", ...rate, ...withFloor("renew"), goal: { ratio: 3 } },
    { ...cpu, ...withFloor("renewUs") },
  ];
};
