/** Takes a staged rollout from whatever phase it is in to its end. */
import { invariant } from "../../../base/invariant.ts";
import { someOf } from "../../../base/some-of.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { goThroughSteps } from "../../rollout/engine/stepping.ts";
import { readFleetKeys } from "../fleet-keys.ts";
import { type Ending, putRecord, readEdits, readRecord, trimHistory } from "./history/history.ts";
import { inBatches, type Writes } from "./storage/batches.ts";
import { isUnanswered, type PatientPorts } from "./storage/context.ts";
import { digestOrNull } from "./storage/edits.ts";
import { busyError, LOCK_LOOK_MS, readStanding, type Seat } from "./storage/lock.ts";
import { settlingBegins, sweepingBegins } from "./storage/phase-writes.ts";
import type { ChangeRecord, Edit, RolloutState } from "./storage/schema.ts";
import {
  changedMeanwhile,
  disturbance,
  keyWithRevision,
  overtaken,
  setSwitch,
  settlingWrites,
  sweepingWrites,
} from "./storage/staging.ts";

/** What only the terminal has that began the rollout. */
export interface Staging {
  readonly edits: readonly Edit[];
  /** Those that are not known to be written. */
  readonly batches: Writes[];
}

interface Ride {
  readonly ports: PatientPorts;
  readonly seat: Seat;
  readonly id: string;
  readonly staging?: Staging;
}

/** Throws CodedError "EBUSY" when somebody else steers on. */
export async function steer(ride: Ride): Promise<Ending> {
  const { ports, seat, id } = ride;
  for (;;) {
    for (let state = await seat.look(); state !== undefined; state = await seat.look())
      await advance(ride, state);
    const standing = await readStanding(ports);
    const record = await readRecord(ports, id);
    if (record !== undefined) {
      await trimHistory(ports);
      return record;
    }
    if (standing.state?.change.id !== id || standing.state.phase !== "sweeping") throw busyError(standing);
    // Another terminal takes it back. That one ends it, or its lease runs out.
    await ports.clock.sleep(LOCK_LOOK_MS, ports);
  }
}

/** Stops at a write that fails. The next look tells why. */
function advance(ride: Ride, state: RolloutState): Promise<unknown> {
  const { ports, seat } = ride;
  switch (state.phase) {
    case "staging":
      return stage(ride, state);
    case "stepping":
      invariant(state.pace !== undefined, "a rollout in steps has a pace");
      return goThroughSteps({ ports, seat, pace: state.pace }, state);
    case "settling":
      return settle(ride, state);
    case "sweeping":
      return sweep(ride, state);
    default:
      return state.phase satisfies never;
  }
}

async function stage({ ports, seat, id, staging }: Ride, state: RolloutState): Promise<unknown> {
  const takeBack = (why: string) => seat.write(sweepingBegins(ports.prefix, state, why));
  if (staging === undefined)
    return takeBack("its terminal ended while the values were staged; no host has run them");
  const { edits, batches } = staging;
  try {
    while (batches[0] !== undefined && (await seat.write(batches[0]))) batches.shift();
  } catch (error) {
    if (!(error instanceof ClientError) || isUnanswered(error)) throw error;
    return takeBack(`the store refused a write: ${error.detail}`);
  }
  const { keys } = await readFleetKeys(ports);
  const changed = overtaken(edits, keys);
  if (changed.length > 0) return takeBack(changedMeanwhile(changed, keys));
  if (batches.length > 0) return undefined;
  const why = disturbance(id, edits, keys);
  if (why !== undefined) return takeBack(why);
  if (state.pace === undefined) return seat.write(settlingBegins(ports.prefix, state));
  return seat.write({ state: { ...state, phase: "stepping" } });
}

async function settle(ride: Ride, { change }: RolloutState): Promise<void> {
  const { ports, id } = ride;
  const edits = ride.staging?.edits ?? (await readEdits(ports, change));
  const fleet = await readFleetKeys(ports);
  const kept = edits.flatMap(({ key, beforeDigest, after }) => {
    const digest = digestOrNull(fleet.keys.get(key)?.value);
    return digest === beforeDigest || digest === digestOrNull(after) ? [] : keyWithRevision(key, fleet.keys);
  });
  const why = kept.length === 0 ? undefined : `what somebody wrote at its very end stays: ${someOf(kept)}`;
  await end(ride, settlingWrites(id, fleet), { ...change, outcome: "applied", why });
}

async function sweep(ride: Ride, { change, why }: RolloutState): Promise<void> {
  await end(ride, sweepingWrites(await readFleetKeys(ride.ports)), { ...change, outcome: "taken back", why });
}

/** The last transaction ends the rollout too. So a small change has one revision, in its keys and in the history. */
async function end({ ports, seat }: Ride, writes: readonly Writes[], record: ChangeRecord): Promise<void> {
  const { prefix } = ports;
  const closing = { compare: [], success: [setSwitch(prefix, null), putRecord(prefix, record)] };
  const batches = inBatches([...writes, closing]);
  for (const batch of batches) {
    const write = batch === batches.at(-1) ? { ...batch, state: null } : batch;
    if (!(await seat.write(write))) return;
  }
}
