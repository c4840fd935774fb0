import { Violation } from "../../support/violation.ts";
import { HAND_EVENTS, HOST_EVENTS, STORE_EVENTS, STORE_LOSSES, type WorldEvent } from "./fleet-events.ts";
import { Host } from "./host.ts";
import { GROUPS, goodList, memberList } from "./lists.ts";
import { groupKey, memberKey, ownKey } from "./oracle.ts";
import { checkSettled } from "./settled-laws.ts";
import { World } from "./world.ts";

const EVENTS_MAX = 20;
const GAPS_MS = [0, 3, 15, 100, 1_000, 5_000, 20_000];
/** The longest backoff of an agent is 10 s, and so is the time between two writes of its flags. */
const SETTLE_MS = 30_000;

export interface WorldOutcome {
  readonly story: readonly string[];
  readonly counts: ReadonlyMap<string, number>;
  /** The law that was broken. */
  readonly failure: string | undefined;
}

export async function runWorld(
  seed: number,
  { agents }: { readonly agents?: number } = {},
): Promise<WorldOutcome> {
  const world = new World(seed);
  const { dice, story, counts } = world;
  try {
    setUp(world, agents ?? 1 + dice.below(8));
    const kinds = [HAND_EVENTS, ...dice.some([HOST_EVENTS, STORE_EVENTS, STORE_LOSSES], 0.5)];
    for (let left = 1 + dice.below(EVENTS_MAX); left > 0; left -= 1) {
      await world.pass(dice.pick(GAPS_MS));
      happen(world, dice.pick(kinds));
    }
    world.isCalm = true;
    world.takeStoreAway(false);
    for (const host of world.hosts) {
      host.cutOff(false);
      host.start();
    }
    await world.pass(SETTLE_MS);
    checkSettled(world);
    return { story, counts, failure: undefined };
  } catch (error) {
    return {
      story,
      counts,
      failure: error instanceof Violation ? error.message : String((error as Error).stack),
    };
  }
}

function happen(world: World, events: Readonly<Record<string, WorldEvent>>): void {
  const [name, event] = world.dice.pick(Object.entries(events));
  world.tell(`${name} ${event(world)}`);
  world.count(name);
}

function setUp(world: World, agents: number): void {
  const { dice, store, hosts } = world;
  for (const group of dice.some([...GROUPS, "all"], 0.7))
    store.put(groupKey(group), goodList(dice, { mayTurnOff: true }));
  for (let number = 0; number < agents; number += 1) {
    const ip = `10.0.${number >> 8}.${number & 255}`;
    const isOld = dice.chance(0.1);
    if (isOld || dice.chance(0.3)) store.put(ownKey(ip), goodList(dice, { mayTurnOff: !isOld }));
    if (dice.chance(0.4)) store.put(memberKey(ip), memberList(dice));
    hosts.push(new Host({ ip, groups: dice.some(GROUPS, 0.25), isOld }, world));
  }
  for (const host of hosts) world.after(dice.below(1_000), () => host.start());
}
