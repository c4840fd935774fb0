import { untilAborted } from "../../base/async/abort.ts";
import { median } from "../runner/interleave.ts";
import type { Cluster } from "./cluster.ts";
import { LeanClient } from "./lean-client.ts";
import { putOf } from "./lean-load.ts";
import { SHARED_KEY, SimulatedAgent } from "./simulated-agent.ts";

const CONFIG = Buffer.alloc(300, "c");
const JOINING_MAX = 50;
const OWN_PUTS = 500;
const SHARED_PUTS = 5;
const EVENT_TIMEOUT_MS = 30_000;

/** Simulated agents join the leader, receive changes, and reconnect after it is killed and restarted. */
export async function runFleet(cluster: Cluster, size: number) {
  const member = await cluster.leader();
  using stack = new DisposableStack();
  const agents = Array.from({ length: size }, (_, i) => stack.use(new SimulatedAgent(i)));
  using operator = await LeanClient.connect(member);
  await fewAtATime(agents, ({ configKey }) => operator.call("KV/Put", putOf(configKey, CONFIG)));
  const beforeMb = member.usage.residentMb;
  await fewAtATime(agents, (agent) => agent.join(member));
  const own: number[] = [];
  for (const agent of agents.slice(0, OWN_PUTS))
    own.push(await deliveryMs(operator, agent.configKey, [agent]));
  const kilobytes = ((member.usage.residentMb - beforeMb) * 1000) / size;

  const shared: number[] = [];
  while (shared.length < SHARED_PUTS) shared.push(await deliveryMs(operator, SHARED_KEY, agents));

  const killed = member.kill();
  for (const agent of agents) agent[Symbol.dispose]();
  await killed;
  await member.start();
  const startMs = performance.now();
  await Promise.all(agents.map((agent) => agent.rejoin(member)));
  return {
    beforeMb,
    kilobytes,
    ownMs: own.sort((a, b) => a - b)[Math.ceil(OWN_PUTS * 0.99) - 1]!,
    sharedMs: median(shared),
    returnSeconds: (performance.now() - startMs) / 1000,
    lost: agents.filter(({ hasLostLease }) => hasLostLease).length,
  };
}

/** Measures the time from a put until the last of the agents has the event. */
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

export async function fewAtATime(
  agents: readonly SimulatedAgent[],
  act: (agent: SimulatedAgent) => Promise<unknown>,
): Promise<void> {
  for (let from = 0; from < agents.length; from += JOINING_MAX)
    await Promise.all(agents.slice(from, from + JOINING_MAX).map(act));
}
