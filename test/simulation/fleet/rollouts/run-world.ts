import { checkInvariant, Violation } from "../../../support/simulation/violation.ts";
import { History } from "../store/history.ts";
import { HOST_EVENTS, MANUAL_EVENTS, STORE_EVENTS, STORE_LOSSES, type WorldEvent } from "./fleet-events.ts";
import { Host } from "./host.ts";
import { GROUPS, goodList, memberList } from "./lists.ts";
import { CONTROL_EVENTS, OPERATOR_EVENTS, resume, undo } from "./operator-events.ts";
import { groupKey, memberKey, ownKey } from "./oracle.ts";
import { RolloutInvariants, STATE_KEY } from "./rollout-invariants.ts";
import { checkSettled } from "./settled-invariants.ts";
import { World } from "./world.ts";

const AGENTS_MAX = 8;
const EVENTS_MAX = 16;
const GAPS_MS = [0, 3, 15, 100, 300, 1_000, 5_000, 20_000];
/** Covers an agent's longest backoff (10 s) and the interval between writes of its flags (10 s). */
const SETTLE_MS = 25_000;
/** A rollout that reaches no live host waits forever, so the operator rolls it back after this time. */
const ROLLOUT_TIMEOUT_MS = 200_000;
const POLL_MS = 5_000;

export interface WorldOutcome {
  readonly scenario: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  /** The violated invariant, if any. */
  readonly failure: string | undefined;
}

export interface WorldOptions {
  /** Defaults to a random number up to AGENTS_MAX. */
  readonly agents?: number;
  /** Replaces the random events. */
  readonly script?: (world: World) => Promise<void>;
}

/** Runs the events of one seed and checks the invariants. */
export async function runWorld(
  seed: number,
  { agents, script = runRandomEvents }: WorldOptions = {},
): Promise<WorldOutcome> {
  const world = new World(seed);
  const { rng, scenario, counts } = world;
  const invariants = new RolloutInvariants(world);
  world.checkers.push((commit) => invariants.check(commit));
  try {
    setUp(world, agents ?? 1 + rng.below(AGENTS_MAX));
    await script(world);
    checkSettled(world);
    return { scenario, counts, failure: undefined };
  } catch (error) {
    const isBug = error instanceof Error && !(error instanceof Violation);
    return { scenario, counts, failure: isBug ? error.stack : String(error) };
  }
}

function setUp(world: World, agents: number): void {
  const { rng, hosts } = world;
  const store = new History();
  for (const group of rng.some([...GROUPS, "all"], 0.7))
    store.put(groupKey(group), goodList(rng, { mayTurnOff: true }));
  for (let number = 0; number < agents; number += 1) {
    const ip = `10.0.${number >> 8}.${number & 255}`;
    const isLegacy = rng.chance(0.1);
    if (isLegacy || rng.chance(0.3)) store.put(ownKey(ip), goodList(rng, { mayTurnOff: !isLegacy }));
    if (rng.chance(0.4)) store.put(memberKey(ip), memberList(rng));
    hosts.push(new Host({ ip, groups: rng.some(GROUPS, 0.25), isLegacy }, world));
  }
  world.replaceStore(store);
  for (const host of hosts) world.after(rng.below(1_000), () => host.start());
}

/** Each seed enables only some kinds of events. With all of them, no rollout would get far. */
async function runRandomEvents(world: World): Promise<void> {
  const { rng } = world;
  const others = [MANUAL_EVENTS, HOST_EVENTS, STORE_EVENTS, CONTROL_EVENTS];
  const kinds = [OPERATOR_EVENTS, ...rng.some(others, 0.5), ...rng.some([STORE_LOSSES], 0.25)];
  await world.pass(rng.pick([0, 5_000, 5_000]));
  for (let left = 1 + rng.below(EVENTS_MAX); left > 0; left -= 1) {
    const events = rng.pick(kinds);
    // Sometimes an operator waits for the previous one to finish.
    const waitsForPrevious = events === OPERATOR_EVENTS && rng.chance(0.3);
    for (
      let ms = 0;
      waitsForPrevious && world.terminals.size > 0 && ms < ROLLOUT_TIMEOUT_MS / 2;
      ms += POLL_MS
    )
      await world.pass(POLL_MS);
    injectEvent(world, events);
    await world.pass(rng.pick(GAPS_MS));
  }
  await endRollouts(world);
  await healAll(world);
}

function injectEvent(world: World, events: Readonly<Record<string, WorldEvent>>): void {
  const [name, event] = world.rng.pick(Object.entries(events));
  world.log(`${name} ${event(world)}`);
  world.count(name);
}

/** Drives any remaining rollout to its end, without bringing offline hosts back. */
async function endRollouts(world: World): Promise<void> {
  world.isNetworkReliable = true;
  const isBusy = () => world.terminals.size > 0 || world.store.get(STATE_KEY) !== undefined;
  for (let ms = 0; isBusy(); ms += POLL_MS) {
    checkInvariant(
      "a rollout can be brought to an end",
      ms < 2 * ROLLOUT_TIMEOUT_MS,
      () => `${world.store.get(STATE_KEY)?.value}`,
    );
    const isPaused = world.store.get(STATE_KEY)?.value.includes('"paused"');
    if (ms >= ROLLOUT_TIMEOUT_MS) world.log(`at last ${undo(world).name}`);
    else if (world.terminals.size === 0 || isPaused) world.log(`at last ${resume(world).name}`);
    await world.pass(POLL_MS);
  }
}

async function healAll(world: World): Promise<void> {
  world.log("all hosts come back");
  world.isHealed = true;
  world.setStoreOffline(false);
  for (const host of world.hosts) {
    host.cutOff(false);
    host.start();
  }
  await world.pass(SETTLE_MS);
}
