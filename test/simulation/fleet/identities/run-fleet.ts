import { errorMessage } from "../../../../base/errors.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { History } from "../store/history.ts";
import { configKey, EVENTS, fillStore, freeAddress } from "./events.ts";
import { Fleet } from "./fleet.ts";
import { checkSettled, runningOf } from "./invariants.ts";
import { Server } from "./server.ts";

const EVENTS_MAX = 14;
/** A dead agent's lease expires in 30 s. Another agent then claims its key, and writes a flag within 15 s. */
const SETTLE_SECONDS = 70;

export interface FleetOutcome {
  readonly scenario: readonly string[];
  readonly linesShipped: number;
  /** The violated invariant, if any. */
  readonly failure: string | undefined;
}

/** Runs the events of one seed and checks the invariants. */
export async function runFleet(seed: number): Promise<FleetOutcome> {
  const fleet = new Fleet(seed);
  let failure: string | undefined;
  try {
    await setUp(fleet);
    for (let left = Math.ceil(fleet.random.next() * EVENTS_MAX); left > 0; left -= 1)
      await injectEvent(fleet);
    await settle(fleet);
    await checkLossOfAllKeys(fleet);
  } catch (error) {
    failure = errorMessage(error);
  }
  return { scenario: fleet.scenario, linesShipped: fleet.linesShipped, failure };
}

async function setUp(fleet: Fleet): Promise<void> {
  fleet.scenario.push(`lists: ${fillStore(fleet)}`);
  for (const server of [new Server("m0"), new Server("m1")]) {
    if (fleet.random.next() < 0.8) server.address = freeAddress(fleet);
    if (fleet.random.next() < 0.15) server.ip = "named";
    server.hasProxy = fleet.random.next() < 0.25;
    fleet.scenario.push(
      `${server.name}: ip ${server.ip}, address ${server.address}, proxy ${server.hasProxy}`,
    );
    fleet.servers.push(server);
    await fleet.start(server);
  }
}

async function injectEvent(fleet: Fleet): Promise<void> {
  await fleet.pass(fleet.pick([0, 0, 1, 2, 6, 12]));
  const [name, event] = fleet.pick(Object.entries(EVENTS));
  const server = fleet.pick(fleet.servers);
  const what = await event(fleet, server);
  fleet.scenario.push(`${fleet.clock.monotonicMs() / 1000} s, ${server.name}: ${name} ${what ?? ""}`);
  server.lines += 1;
}

async function settle(fleet: Fleet): Promise<void> {
  for (const server of fleet.servers) {
    server.address ??= freeAddress(fleet);
    server.isCutOff = false;
    server.lines += 1;
    if (fleet.agentsOn(server).length === 0) await fleet.start(server);
  }
  await fleet.pass(SETTLE_SECONDS);
  checkSettled(fleet);
}

/** Kills the agents, removes all configs by deletion or by wiping the store, and compacts away the evidence. */
async function checkLossOfAllKeys(fleet: Fleet): Promise<void> {
  const isDeletion = fleet.random.next() < 0.5;
  fleet.scenario.push(isDeletion ? "in the end all keys are deleted" : "in the end the store is wiped");
  const agents = [...fleet.agents].filter(
    (agent) =>
      !agent.server.hadTwoAgents && fleet.store.get(configKey(runningOf(agent).ip ?? "")) !== undefined,
  );
  const before = new Map(agents.map((agent) => [agent.server, runningOf(agent).topic]));
  for (const agent of fleet.agents) fleet.kill(agent);
  const { revision } = fleet.store.header;
  if (isDeletion) for (const { key } of fleet.store.below("/logagent/")) fleet.store.delete(key.toString());
  else fleet.store = new History();
  while (fleet.store.header.revision <= revision) fleet.store.put("/other", "");
  fleet.store.compact();
  for (const server of before.keys()) await fleet.start(server);
  await fleet.pass(15);
  for (const agent of fleet.agents) {
    const { topic } = runningOf(agent);
    const expected = isDeletion ? undefined : before.get(agent.server);
    checkInvariant(
      "a deletion stops the tasks, and a lost store does not",
      topic === expected,
      () => `${agent.server.name} runs ${topic}, expected ${expected}`,
    );
  }
}
