import { untilAborted } from "../base/until-aborted.ts";
import type { Benchmark, Row } from "./runner/row.ts";
import { inTurns, median } from "./runner/turns.ts";
import { beside, bothStores, type Cluster } from "./store/cluster.ts";
import { LeanClient } from "./store/lean-client.ts";
import { putOf } from "./store/lean-load.ts";
import { SimulatedAgent } from "./store/simulated-agent.ts";

const CONFIG = Buffer.alloc(300, "c");
const SHARED_KEY = "/logagent/shared";
const JOINING_MAX = 50;
const OWN_PUTS = 500;
const SHARED_PUTS = 5;
const EVENT_TIMEOUT_MS = 30_000;

/** A fleet on one member. It needs a hard limit of more than 10,000 open files. */
export const benchmark: Benchmark = async (setting) => {
  const rows: Row[] = [];
  for (const size of setting.isQuick ? [2000] : [2000, 10_000]) {
    const stores = await bothStores(setting, { members: 1 }, (cluster) => measure(cluster, size));
    // A median would hide the one round that loses a lease.
    let lost = 0;
    const ours = async () => {
      const round = await stores.ours();
      lost += round.lost;
      return round;
    };
    const figures = await inTurns({ ...stores, ours }, setting);
    const row = (work: string, figure: keyof typeof figures.ours, cells: Pick<Row, "unit" | "goal">) =>
      rows.push({
        work: `${size.toLocaleString("en-US")} agents: ${work}`,
        better: "less",
        ...beside(figures, figure),
        ...cells,
      });
    row("resident memory before the first one connects", "beforeMb", { unit: "MB" });
    row("growth of resident memory for each", "kilobytes", { unit: "KB", goal: { figure: 20 } });
    row("a put of its own key to the agent, p99", "ownMs", { unit: "ms", goal: { figure: 10 } });
    row("a put of a shared key to the last agent", "sharedMs", {
      unit: "ms",
      ...(size === 2000 && { goal: { figure: 200 } }),
    });
    row("all connect at once after a restart, until the last is served", "returnSeconds", {
      unit: "s",
      goal: { figure: 10 },
    });
    rows.push({
      work: `leases lost by that (etcd: ${figures.etcd.lost})`,
      unit: "leases",
      better: "less",
      ours: lost,
      goal: { figure: 0 },
    });
  }
  return rows;
};

async function measure(cluster: Cluster, size: number) {
  const member = await cluster.leader();
  using stack = new DisposableStack();
  const agents = Array.from({ length: size }, (_, i) => stack.use(new SimulatedAgent(i)));
  using operator = await LeanClient.connect(member.port);
  await fewAtATime(agents, ({ configKey }) => operator.call("KV/Put", putOf(configKey, CONFIG)));
  const beforeMb = member.usage.residentMb;
  await fewAtATime(agents, (agent) => agent.join(member.port));
  const own: number[] = [];
  for (const agent of agents.slice(0, OWN_PUTS))
    own.push(await deliveryMs(operator, agent.configKey, [agent]));
  const kilobytes = ((member.usage.residentMb - beforeMb) * 1000) / size;

  await fewAtATime(agents, (agent) => agent.follow({ key: Buffer.from(SHARED_KEY) }));
  const shared: number[] = [];
  while (shared.length < SHARED_PUTS) shared.push(await deliveryMs(operator, SHARED_KEY, agents));

  const killed = member.kill();
  for (const agent of agents) agent[Symbol.dispose]();
  await killed;
  await member.start();
  const startMs = performance.now();
  await Promise.all(agents.map((agent) => agent.comeBack(member.port)));
  return {
    beforeMb,
    kilobytes,
    ownMs: own.sort((a, b) => a - b)[Math.ceil(OWN_PUTS * 0.99) - 1]!,
    sharedMs: median(shared),
    returnSeconds: (performance.now() - startMs) / 1000,
    lost: agents.filter(({ hasLostLease }) => hasLostLease).length,
  };
}

/** From before the put until the last of the agents has the event. */
async function deliveryMs(
  operator: LeanClient,
  key: string,
  agents: readonly SimulatedAgent[],
): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<number>();
  let left = agents.length;
  for (const agent of agents) agent.onEvent = () => --left === 0 && resolve(performance.now());
  const startMs = performance.now();
  await operator.call("KV/Put", putOf(key, CONFIG));
  return (await untilAborted(promise, { signal: AbortSignal.timeout(EVENT_TIMEOUT_MS) })) - startMs;
}

async function fewAtATime(
  agents: readonly SimulatedAgent[],
  act: (agent: SimulatedAgent) => Promise<unknown>,
): Promise<void> {
  for (let from = 0; from < agents.length; from += JOINING_MAX)
    await Promise.all(agents.slice(from, from + JOINING_MAX).map(act));
}
