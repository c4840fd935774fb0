import { setTimeout as sleep } from "node:timers/promises";
import type { Random } from "../../../base/random.ts";
import type { AgentWorkload } from "./agent-workload.ts";
import type { ClusterFixture } from "./cluster-fixture.ts";
import { DEPOSING, FAULTS, type Fault, type FaultName } from "./faults.ts";
import type { Workload } from "./workload.ts";

const RECOVERY_TIMEOUT_MS = 15_000;
const CALM_MS = { least: 150, most: 600 };

export interface RoundTimes {
  /** From the start of the fault until a new write was acknowledged. */
  readonly recoveredMs: number;
  /** From an acknowledged config put during the fault until the agent applied it. */
  readonly configMs: number;
}

/** Injects one fault under load, heals it, and verifies the history. */
export async function runRound(options: {
  readonly fixture: ClusterFixture;
  readonly workload: Workload;
  readonly agent: AgentWorkload;
  readonly fault: FaultName;
  readonly name: string;
  readonly random: Random;
}): Promise<RoundTimes> {
  const { fixture, workload, agent, name, random } = options;
  const fault: Fault = FAULTS[options.fault];
  await sleep(CALM_MS.least + random.next() * (CALM_MS.most - CALM_MS.least));
  if (random.next() < 0.5) workload.changeStream();
  const leader = await fixture.cluster.waitForLeader();
  const termBefore = await termOf(fixture);
  const [a, b] = fixture.cluster.members.filter((member) => member !== leader);
  if (a === undefined || b === undefined) throw new Error("A round needs three members");
  const targets = { fixture, leader, followers: random.next() < 0.5 ? ([a, b] as const) : ([b, a] as const) };
  await fault.begin(targets);
  // An agent that is connected to a hung member may see the change only after the fault ends.
  const config = agent.changeConfig();
  const [recoveredMs] = await Promise.all([
    workload.timeToRecover(name, RECOVERY_TIMEOUT_MS),
    sleep(fault.lastsMs),
  ]);
  await fault.end(targets);
  const configMs = await config;
  await fixture.cluster.waitForLeader();
  const term = await termOf(fixture);
  if (DEPOSING.has(options.fault) && term <= termBefore) {
    throw new Error(`There was no election during "${options.fault}": the term is ${term}, as before`);
  }
  await workload.verify();
  return { recoveredMs, configMs };
}

/** The highest term that any member reports. */
async function termOf({ cluster }: ClusterFixture): Promise<number> {
  const statuses = await Promise.all(cluster.members.map((member) => member.status()));
  return Math.max(0, ...statuses.map((status) => status?.raftTerm ?? 0));
}
