import { checkInvariant } from "../../../support/simulation/violation.ts";
import { badList, goodList } from "./lists.ts";
import { isSetting } from "./moments.ts";
import { apply, paceOf, resume } from "./operator-events.ts";
import { groupKey, memberKey, PREFIX } from "./oracle.ts";
import { STATE_KEY } from "./rollout-invariants.ts";
import type { World } from "./world.ts";

const POLL_MS = 500;
const ROLLOUT_MS_MAX = 120_000;

/**
 * A short scenario with one rolled-back and one completed rollout. Simulating thousands of agents is expensive, so only
 * the lists and the delays are random. The first host is offline throughout.
 */
export async function goodAndBadRollout(world: World): Promise<void> {
  const { rng, hosts } = world;
  await world.pass(2_000);
  world.isNetworkReliable = true;
  await world.pass(6_000);
  hosts[0]?.shutDown();

  const settings = stateOf(world);
  apply(world, {
    settings: [[groupKey("all"), badList(rng, "refused")]],
    pace: paceOf([1, 100], 0),
    fault: "refused",
  });
  await untilEnded(world);
  checkInvariant(
    "a rollout that is rolled back leaves no trace",
    stateOf(world) === settings,
    () => "keys or lists differ",
  );

  const joining = hosts.slice(0, 300).map(({ ip }) => [memberKey(ip), "new"] as const);
  const list = [groupKey("new"), goodList(rng, { mayTurnOff: true })] as const;
  const terminal = apply(world, { settings: [list, ...joining], pace: paceOf([10, 100], 0) });
  await world.pass(1_000);
  terminal.interrupt();
  resume(world);
  await untilEnded(world);

  hosts[0]?.start();
  await world.pass(3_000);
}

async function untilEnded(world: World): Promise<void> {
  for (let ms = 0; world.terminals.size > 0 || world.store.get(STATE_KEY) !== undefined; ms += POLL_MS) {
    checkInvariant("a rollout can be brought to an end", ms < ROLLOUT_MS_MAX, () => `${ms} ms`);
    await world.pass(POLL_MS);
  }
}

/** Serializes all settings with their revisions, and what each host runs. */
function stateOf({ store, hosts }: World): string {
  const settings = store.below(`${PREFIX}/`).filter(({ key }) => isSetting(`${key}`));
  const keys = settings.map(({ key, modRevision }) => `${key} ${modRevision}`);
  return [...keys, ...hosts.map(({ invariants }) => invariants.running)].join("\n");
}
