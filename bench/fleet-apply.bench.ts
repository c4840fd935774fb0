import type { Fleet } from "./fleet/agent-processes.ts";
import { runApplies } from "./fleet/apply-load.ts";
import type { Benchmark, Row } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, versusEtcd } from "./store/cluster.ts";

const GOAL = { goal: { value: 1_000 } };

/** Measures `logctl apply --wait` with connected agents. The agents, the store and `logctl` share the CPU. */
export const benchmark: Benchmark = async (context) => {
  const fleets: readonly Fleet[] = [
    { kind: "light", size: context.isQuick ? 200 : 2_000 },
    { kind: "whole", size: context.isQuick ? 20 : 200 },
  ];
  const rows: Row[] = [];
  for (const fleet of fleets) {
    const stores = await bothStores(context, { members: 1 }, (cluster) =>
      runApplies(cluster, fleet, context),
    );
    const results = await interleave(stores, context);
    const isLight = fleet.kind === "light";
    const agents = `${fleet.size.toLocaleString("en-US")} ${isLight ? "agents without files" : "complete agents"}`;
    const row = (work: string, metric: keyof typeof results.ours, cells: Pick<Row, "goal"> = {}) =>
      rows.push({ work, unit: "ms", better: "less", ...versusEtcd(results, metric), ...cells });
    row(
      `${agents}: group change, from commit until applied everywhere`,
      "sinceCommitMs",
      isLight ? GOAL : {},
    );
    row("slowest of these changes", "slowestMs");
    row("from the start of `logctl apply` until applied everywhere", "sinceStartMs");
    row("from the start of `logctl apply --wait` until it exits", "knownMs");
    row("all join a new group, from commit until applied everywhere", "joinedMs");
  }
  return rows;
};
