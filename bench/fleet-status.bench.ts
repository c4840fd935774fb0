import { runLeanAgents, scaleOf } from "./fleet/status-load.ts";
import type { Benchmark } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { beside, bothStores } from "./store/cluster.ts";

const SHARE = { unit: "% of a core", better: "less" } as const;
const goal = { figure: 5 };

/** Measures one member's CPU with busy agents and no config changes. Needs a hard limit above 10,000 open files. */
export const benchmark: Benchmark = async (setting) => {
  const agents = `${scaleOf(setting).size.toLocaleString("en-US")} busy agents`;
  const stores = await bothStores(setting, { members: 1 }, (one) => runLeanAgents(one, setting));
  const figures = await inTurns(stores, setting);
  return [
    { work: `${agents}: the store's CPU`, ...SHARE, ...beside(figures, "percent"), goal },
    { work: "the same with `logctl agents --watch`", ...SHARE, ...beside(figures, "watchedPercent") },
    { work: "the CPU of that `logctl`", ...SHARE, ours: figures.ours.logctlPercent },
    { work: "statuses written", unit: "a second", better: "less", ours: figures.ours.statuses },
  ];
};
