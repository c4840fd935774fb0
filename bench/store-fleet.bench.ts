import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, versusEtcd } from "./store/cluster.ts";
import { runFleet } from "./store/fleet-load.ts";

/** Measures one member that serves a fleet. Needs a hard limit above 10,000 open files. */
export const benchmark: Benchmark = async (context) => {
  const rows: Row[] = [];
  for (const size of context.isQuick ? [2000] : [2000, 10_000]) {
    const stores = await bothStores(context, { members: 1 }, (cluster) => runFleet(cluster, size));
    // Sum over the rounds, because a median would hide a single round that loses a lease.
    let lost = 0;
    const ours = async () => {
      const round = await stores.ours();
      lost += round.lost;
      return round;
    };
    const results = await interleave({ ...stores, ours }, context);
    const row = (work: string, metric: keyof typeof results.ours, cells: Pick<Row, "unit" | "goal">) =>
      rows.push({
        work: `${size.toLocaleString("en-US")} agents: ${work}`,
        better: "less",
        ...versusEtcd(results, metric),
        ...cells,
      });
    row("resident memory before any connects", "beforeMb", { unit: "MB" });
    row("resident memory per agent", "kilobytes", { unit: "KB", goal: { value: 20 } });
    row("watch latency of a host's key, p99", "ownMs", { unit: "ms", goal: { value: 10 } });
    row("watch latency of a shared key, last agent", "sharedMs", {
      unit: "ms",
      ...(size === 2000 && { goal: { value: 200 } }),
    });
    row("time to reconnect all after a store restart", "returnSeconds", {
      unit: "s",
      goal: { value: 10 },
    });
    rows.push({
      work: `leases lost in the restart (etcd: ${results.etcd.lost})`,
      unit: "leases",
      better: "less",
      ours: lost,
      goal: { value: 0 },
    });
  }
  return rows;
};
