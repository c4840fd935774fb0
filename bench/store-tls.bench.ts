import assert from "node:assert/strict";
import { etcdctl } from "../test/support/etcd/etcd.ts";
import { TestCa } from "../test/support/store-tls.ts";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, type Cluster, ourStore } from "./store/cluster.ts";
import { MANY_CLIENTS, PUT, runEtcdTool } from "./store/etcd-tool.ts";
import { runFleet } from "./store/fleet-load.ts";

const AGENTS = 2000;

/** Measures the cost of TLS and authentication: our store with and without them, and etcd with them. */
export const benchmark: Benchmark = async (context) => {
  const ca = await TestCa.make();
  const compare = async <Metric extends string>(
    members: number,
    measure: (cluster: Cluster) => Promise<Record<Metric, number>>,
  ) => {
    const secured = await bothStores(context, { members, ca }, async (cluster) => {
      await requireLogins(cluster, ca);
      return measure(cluster);
    });
    const plain = await ourStore(context, { members }, measure);
    const results = await interleave({ ...secured, plain }, context);
    return (metric: Metric, row: Pick<Row, "work" | "unit" | "better">): Row[] => [
      {
        ...row,
        ours: results.ours[metric],
        peer: { name: "logstore without TLS", value: results.plain[metric] },
      },
      {
        ...row,
        ours: results.ours[metric],
        peer: { name: "etcd with TLS", value: results.etcd[metric] },
      },
    ];
  };
  const puts = (total: number) => async (cluster: Cluster) => {
    const run = () => runEtcdTool(cluster, [...MANY_CLIENTS, ...PUT], context.isQuick ? total / 10 : total);
    await run();
    return run();
  };
  const one = await compare(1, puts(50_000));
  const three = await compare(3, puts(20_000));
  const fleet = await compare(1, (cluster) => runFleet(cluster, AGENTS));
  const rate = { unit: "per second", better: "more" } as const;
  return [
    ...one("rate", { work: "etcd's `benchmark put`, 1,000 clients", ...rate }),
    ...one("storeUs", { work: "store CPU per put", unit: "µs", better: "less" }),
    ...three("rate", { work: "`put`, 1,000 clients, three members", ...rate }),
    ...fleet("kilobytes", {
      work: "2,000 agents: resident memory per agent",
      unit: "KB",
      better: "less",
    }),
    ...fleet("returnSeconds", {
      work: "2,000 agents: time to reconnect all after a store restart",
      unit: "s",
      better: "less",
    }),
  ];
};

/** Enables authentication. The CN of a client's certificate is then its user name. */
async function requireLogins(cluster: Cluster, ca: TestCa): Promise<void> {
  const endpoint = `https://127.0.0.1:${(await cluster.leader()).port}`;
  for (const command of ["user add root --no-password", "auth enable"]) {
    const { code, stderr } = await etcdctl([...ca.clientFlags("root"), ...command.split(" ")], {
      endpoint,
    });
    assert.equal(code, 0, stderr);
  }
}
