import { runLeanAgents, scaleOf } from "./fleet/status-load.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, versusEtcd } from "./store/cluster.ts";

const SHARE = { unit: "% of a core", better: "less" } as const;
const goal = { value: 5 };

/** Measures one member's CPU with busy agents and no config changes. Needs a hard limit above 10,000 open files. */
export const benchmark: Benchmark = async (context) => {
  const agents = `${scaleOf(context).size.toLocaleString("en-US")} busy agents`;
  const stores = await bothStores(context, { members: 1 }, (one) => runLeanAgents(one, context));
  const results = await interleave(stores, context);
  return [
    { work: `${agents}: store CPU`, ...SHARE, ...versusEtcd(results, "percent"), goal },
    {
      work: "store CPU with `logctl agents --watch` running",
      ...SHARE,
      ...versusEtcd(results, "watchedPercent"),
    },
    { work: "CPU of `logctl agents --watch`", ...SHARE, ours: results.ours.logctlPercent },
    { work: "status writes", unit: "per second", better: "less", ours: results.ours.statuses },
  ];
};
