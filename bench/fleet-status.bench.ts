import { runLeanAgents, runLightAgents, scaleOf } from "./fleet/status-load.ts";
import type { Benchmark } from "./runner/row.ts";
import { inTurns } from "./runner/turns.ts";
import { beside, bothStores } from "./store/cluster.ts";

const SHARE = { unit: "% of a core", better: "less" } as const;
const goal = { figure: 5 };

/** What busy agents cost one member while no config changes. It needs a hard limit of more than 10,000 open files. */
export const benchmark: Benchmark = async (setting) => {
  const layout = { members: 1 };
  const lean = await inTurns(
    await bothStores(setting, layout, (one) => runLeanAgents(one, setting)),
    setting,
  );
  const light = await inTurns(
    await bothStores(setting, layout, (one) => runLightAgents(one, setting)),
    setting,
  );
  const agents = `${scaleOf(setting).size.toLocaleString("en-US")} busy agents`;
  return [
    { work: `${agents}, as lean clients: the store's CPU`, ...SHARE, ...beside(lean, "percent"), goal },
    { work: "the same with `logctl agents --watch`", ...SHARE, ...beside(lean, "watchedPercent"), goal },
    { work: "the CPU of that `logctl`", ...SHARE, ours: lean.ours.logctlPercent },
    { work: "statuses written", unit: "a second", better: "less", ours: lean.ours.statuses },
    { work: "size of a status", unit: "bytes", better: "less", ours: lean.ours.statusBytes },
    {
      work: `${agents} without files, on the store's cores: the store's CPU`,
      ...SHARE,
      ...beside(light, "percent"),
    },
  ];
};
