import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { StoreClient } from "../../store/client/client.ts";
import { eventually, startProcess } from "../../test/support/process.ts";
import type { BenchContext } from "../runner/benchmark.ts";
import { usageOf } from "../runner/usage.ts";
import type { Cluster } from "../store/cluster.ts";
import { fewAtATime } from "../store/fleet-load.ts";
import { SHARED_KEY, SimulatedAgent } from "../store/simulated-agent.ts";
import { AgentProcesses, endpointOf, entriesOf, PREFIX } from "./agent-processes.ts";

/** `warmMs` lets the store collect the garbage from the joins. `readMs` lets logctl read all keys. */
const FULL = { size: 10_000, warmMs: 140_000, windowMs: 120_000, readMs: 10_000, watchedMs: 40_000 };
const QUICK = { size: 200, warmMs: 2_000, windowMs: 5_000, readMs: 2_000, watchedMs: 5_000 };
const CALL = { signal: new AbortController().signal };

export function scaleOf({ isQuick }: BenchContext): typeof FULL {
  return isQuick ? QUICK : FULL;
}

/** Sends the traffic of busy agents from lean clients, which leave the CPU to the store as remote agents would. */
export async function startLeanAgents(
  cluster: Cluster,
  { size, stack }: { readonly size: number; readonly stack: DisposableStack },
) {
  const client = stack.use(await clientWithList(cluster));
  const status = await realStatus(cluster, client);
  const isDirect = await isServedDirectly(client);
  const member = await cluster.leader();
  const agents = Array.from({ length: size }, (_, i) => stack.use(new SimulatedAgent(i)));
  await fewAtATime(agents, (agent) =>
    agent.join(member).then(() => agent.startBusyTraffic(status, { isDirect })),
  );
  return { client, agents, status };
}

export async function runLeanAgents(cluster: Cluster, context: BenchContext) {
  const { size, warmMs, windowMs, readMs, watchedMs } = scaleOf(context);
  const endpoint = endpointOf(cluster);
  using stack = new DisposableStack();
  const { client, agents } = await startLeanAgents(cluster, { size, stack });
  await sleep(warmMs);

  const revision = async () => (await client.get(SHARED_KEY, CALL)).header.revision;
  const first = await revision();
  const percent = await percentOf(() => cluster.cpuSeconds, windowMs);
  const statuses = ((await revision()) - first) / (windowMs / 1000);

  const [node, ...logctl] = await context.command("logctl");
  await using watcher = await startProcess(node, [...logctl, "--endpoints", endpoint, "agents", "--watch"]);
  await sleep(readMs);
  const [watchedPercent, logctlPercent] = await Promise.all([
    percentOf(() => cluster.cpuSeconds, watchedMs),
    percentOf(() => usageOf(watcher.pid).cpuSeconds, watchedMs),
  ]);
  assert.ok(!agents.some(({ hasLostLease }) => hasLostLease), "each agent still has its status");
  return { percent, watchedPercent, logctlPercent, statuses };
}

async function clientWithList(cluster: Cluster): Promise<StoreClient> {
  const client = StoreClient.create({ endpoints: [endpointOf(cluster)] });
  await client.put(SHARED_KEY, JSON.stringify(entriesOf(cluster, "light")), CALL);
  return client;
}

/** Detects a direct watch, as opposed to one through a proxy, in the same way as an agent. */
async function isServedDirectly(client: StoreClient): Promise<boolean> {
  for await (const item of client.watch({ key: SHARED_KEY, extraRanges: [], resumes: false, ...CALL }))
    return item.kind === "created" && item.isDirect === true;
  return false;
}

/** Captures the status of a real agent that runs the list, then removes the agent and its key. */
async function realStatus(cluster: Cluster, client: StoreClient): Promise<Buffer> {
  await using processes = await AgentProcesses.start(cluster, { kind: "light", size: 1 });
  await processes.ready(1);
  const { value, lease } = await eventually(async () => {
    const { kv } = await client.get(`${PREFIX}/10.0.0.1/status`, CALL);
    assert.ok(kv?.value.includes('"digest"'));
    return kv ?? assert.fail();
  });
  await processes[Symbol.asyncDispose]();
  await client.leaseRevoke(lease, CALL);
  return value;
}

async function percentOf(cpuSeconds: () => number, windowMs: number): Promise<number> {
  const before = cpuSeconds();
  await sleep(windowMs);
  return (100 * (cpuSeconds() - before)) / (windowMs / 1000);
}
