import { hold, Violation } from "../../../support/simulation/violation.ts";
import { History } from "../store/history.ts";
import { HAND_EVENTS, HOST_EVENTS, STORE_EVENTS, STORE_LOSSES, type WorldEvent } from "./fleet-events.ts";
import { Host } from "./host.ts";
import { GROUPS, goodList, memberList } from "./lists.ts";
import { OPERATOR_EVENTS, resume, STEERING_EVENTS, undo } from "./operator-events.ts";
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
const PATIENCE_MS = 200_000;
const LOOK_MS = 5_000;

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
  { agents, script = live }: WorldOptions = {},
): Promise<WorldOutcome> {
  const world = new World(seed);
  const { dice, scenario, counts } = world;
  const invariants = new RolloutInvariants(world);
  world.judges.push((commit) => invariants.judge(commit));
  try {
    setUp(world, agents ?? 1 + dice.below(AGENTS_MAX));
    await script(world);
    checkSettled(world);
    return { scenario, counts, failure: undefined };
  } catch (error) {
    const isBug = error instanceof Error && !(error instanceof Violation);
    return { scenario, counts, failure: isBug ? error.stack : String(error) };
  }
}

function setUp(world: World, agents: number): void {
  const { dice, hosts } = world;
  const store = new History();
  for (const group of dice.some([...GROUPS, "all"], 0.7))
    store.put(groupKey(group), goodList(dice, { mayTurnOff: true }));
  for (let number = 0; number < agents; number += 1) {
    const ip = `10.0.${number >> 8}.${number & 255}`;
    const isOld = dice.chance(0.1);
    if (isOld || dice.chance(0.3)) store.put(ownKey(ip), goodList(dice, { mayTurnOff: !isOld }));
    if (dice.chance(0.4)) store.put(memberKey(ip), memberList(dice));
    hosts.push(new Host({ ip, groups: dice.some(GROUPS, 0.25), isOld }, world));
  }
  world.replaceStore(store);
  for (const host of hosts) world.after(dice.below(1_000), () => host.start());
}

/** Each seed enables only some kinds of events. With all of them, no rollout would get far. */
async function live(world: World): Promise<void> {
  const { dice } = world;
  const others = [HAND_EVENTS, HOST_EVENTS, STORE_EVENTS, STEERING_EVENTS];
  const kinds = [OPERATOR_EVENTS, ...dice.some(others, 0.5), ...dice.some([STORE_LOSSES], 0.25)];
  await world.pass(dice.pick([0, 5_000, 5_000]));
  for (let left = 1 + dice.below(EVENTS_MAX); left > 0; left -= 1) {
    const events = dice.pick(kinds);
    // Sometimes an operator waits for the previous one to finish.
    const isPolite = events === OPERATOR_EVENTS && dice.chance(0.3);
    for (let ms = 0; isPolite && world.terminals.size > 0 && ms < PATIENCE_MS / 2; ms += LOOK_MS)
      await world.pass(LOOK_MS);
    happen(world, events);
    await world.pass(dice.pick(GAPS_MS));
  }
  await endRollouts(world);
  await mendAll(world);
}

function happen(world: World, events: Readonly<Record<string, WorldEvent>>): void {
  const [name, event] = world.dice.pick(Object.entries(events));
  world.tell(`${name} ${event(world)}`);
  world.count(name);
}

/** Drives any remaining rollout to its end, without bringing offline hosts back. */
async function endRollouts(world: World): Promise<void> {
  world.isCalm = true;
  const isBusy = () => world.terminals.size > 0 || world.store.get(STATE_KEY) !== undefined;
  for (let ms = 0; isBusy(); ms += LOOK_MS) {
    hold(
      "a rollout can be brought to an end",
      ms < 2 * PATIENCE_MS,
      () => `${world.store.get(STATE_KEY)?.value}`,
    );
    const isPaused = world.store.get(STATE_KEY)?.value.includes('"paused"');
    if (ms >= PATIENCE_MS) world.tell(`at last ${undo(world).name}`);
    else if (world.terminals.size === 0 || isPaused) world.tell(`at last ${resume(world).name}`);
    await world.pass(LOOK_MS);
  }
}

async function mendAll(world: World): Promise<void> {
  world.tell("all hosts come back");
  world.isMended = true;
  world.takeStoreAway(false);
  for (const host of world.hosts) {
    host.cutOff(false);
    host.start();
  }
  await world.pass(SETTLE_MS);
}
