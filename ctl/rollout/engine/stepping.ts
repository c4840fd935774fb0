/** Steers a rollout through its steps: look, decide, write. */

import { someOf } from "../../../base/some-of.ts";
import { switchKey } from "../../../conf/fleet/keys.ts";
import { readSwitch } from "../../../conf/fleet/staging.ts";
import type { FleetKeys } from "../../fleet/fleet-keys.ts";
import { readFleetKeys } from "../../fleet/fleet-keys.ts";
import { LiveKeys } from "../../fleet/live-keys.ts";
import { toleratedTrouble } from "../../fleet/rollout/gates/gates.ts";
import { Lookout } from "../../fleet/rollout/gates/host-tracker.ts";
import { readFleetAt } from "../../fleet/rollout/gates/observer.ts";
import {
  type Move,
  nextMove,
  reachText,
  type Subject,
  type Timers,
} from "../../fleet/rollout/gates/step-or-roll-back.ts";
import { readEdits } from "../../fleet/rollout/history/history.ts";
import { type PatientPorts, timeNow } from "../../fleet/rollout/storage/context.ts";
import type { Seat } from "../../fleet/rollout/storage/lock.ts";
import { settlingBegins, stepBegins, sweepingBegins } from "../../fleet/rollout/storage/phase-writes.ts";
import type { Pace, RolloutState } from "../../fleet/rollout/storage/schema.ts";

/** Between two looks; a large fleet takes longer to look at, and is looked at more seldom. */
const LOOK_MS_MIN = 250;
const LOOK_MS_PER_HOST = 0.2;

interface Steering {
  readonly ports: PatientPorts;
  readonly seat: Seat;
  readonly pace: Pace;
}

interface Decision {
  readonly move: Move;
  readonly hosts: readonly Subject[];
}

/** Resolves when the rollout is in another phase, or somebody else steers. */
export async function goThroughSteps(steering: Steering, first: RolloutState): Promise<void> {
  const { ports, seat } = steering;
  const stepper = new Stepper(steering, new Lookout(first.change.id, await readEdits(ports, first.change)));
  await using live = await LiveKeys.open(ports);
  for (let state = await seat.look(); state?.phase === "stepping"; state = await seat.look())
    await stepper.turn(state, live);
}

class Stepper {
  readonly #steering: Steering;
  readonly #lookout: Lookout;
  #timers: Timers = {};
  #outages: number;
  /** Of the statuses that the lookout holds hosts against. */
  #baseRevision: number | undefined;
  /** The last read. It counts while the watch is behind it. */
  #read: FleetKeys | undefined;

  constructor(steering: Steering, lookout: Lookout) {
    this.#steering = steering;
    this.#lookout = lookout;
    this.#outages = steering.ports.outages();
  }

  async turn(state: RolloutState, live: LiveKeys): Promise<void> {
    const { ports } = this.#steering;
    await this.#findBaseline(state);
    const watched = live.current;
    const isBehind = this.#read !== undefined && watched.revision < newestIn(this.#read);
    const guess = this.#decide(state, (isBehind && this.#read) || watched);
    if (guess.move.kind === "wait" && !isBehind) return this.#wait(state, { ...guess, move: guess.move });
    // A watch may be behind without a sign. What is written rests on a read.
    const fleet = await readFleetKeys(ports);
    this.#read = fleet;
    return this.#act(state, { ...this.#decide(state, fleet), fleet });
  }

  /** The statuses before a step are in the store's own history, so they outlive a terminal. */
  async #findBaseline({ reaches }: RolloutState): Promise<void> {
    const { ports } = this.#steering;
    const revision = reaches.at(-1)?.revision;
    if (revision === undefined || revision === this.#baseRevision) return;
    const before = this.#read?.revision === revision ? this.#read : await readFleetAt(ports, revision);
    if (before === undefined)
      ports.report(
        "The statuses from before this step are compacted: the gates count errors and deaths from now on",
      );
    this.#lookout.beginStep(before);
    this.#baseRevision = revision;
    this.#timers = { outageAtMs: this.#timers.outageAtMs };
    // The next look must see the switch of this step.
    this.#read = await readFleetKeys(ports);
  }

  #decide(state: RolloutState, fleet: FleetKeys): Decision {
    const { ports, pace } = this.#steering;
    const nowMs = ports.clock.monotonicMs();
    if (ports.outages() !== this.#outages) {
      this.#outages = ports.outages();
      this.#timers = { outageAtMs: nowMs };
      this.#lookout.forgetWaits();
    }
    const { hosts, disturbance } = this.#lookout.look(fleet, { reaches: state.reaches, nowMs });
    const why = disturbance ?? switchDisturbance(state, fleet);
    if (why !== undefined) return { move: { kind: "take back", why }, hosts };
    return { move: nextMove({ state, pace, hosts, timers: this.#timers, nowMs }), hosts };
  }

  async #wait(
    { reaches }: RolloutState,
    { move, hosts }: { readonly move: Extract<Move, { kind: "wait" }>; readonly hosts: readonly Subject[] },
  ): Promise<void> {
    const { ports, seat, pace } = this.#steering;
    this.#timers = move.timers;
    const note = `${stepName(pace, reaches.at(-1)?.step ?? 0)}: ${move.note}`;
    if (await seat.note(note)) ports.report(note);
    const lookMs = Math.max(LOOK_MS_MIN, hosts.length * LOOK_MS_PER_HOST);
    await ports.clock.sleep(Math.min(lookMs, Math.ceil(move.leftMs ?? lookMs)), ports);
  }

  async #act(
    state: RolloutState,
    { move, hosts, fleet }: Decision & { readonly fleet: FleetKeys },
  ): Promise<void> {
    const { ports, seat, pace } = this.#steering;
    const { prefix, report } = ports;
    if (move.kind === "wait") return this.#wait(state, { move, hosts });
    if (move.kind === "take back") return void (await seat.write(sweepingBegins(prefix, state, move.why)));
    const reach = move.kind === "step" && {
      step: move.step,
      percent: move.percent,
      revision: fleet.revision,
    };
    const write = reach
      ? stepBegins(prefix, state, { ...reach, at: timeNow(ports) })
      : settlingBegins(prefix, state);
    if (!(await seat.write(write))) return;
    for (const trouble of toleratedTrouble(hosts, pace.gates)) report(`Passed over, ${trouble}`);
    if (!reach) return;
    const old = hosts.flatMap(({ ip, kind }) => (kind === "at the end" ? ip : []));
    if (state.reaches.length === 0 && old.length > 0)
      report(`Too old for steps, so they get their own list only at the end, past the gates: ${someOf(old)}`);
    report(`${stepName(pace, reach.step)}: reaches ${reachText(hosts, reach.percent)}`);
  }
}

/** "Step 1 of 4 (1%)" */
export function stepName({ steps }: Pace, step: number): string {
  return `Step ${step + 1} of ${steps.length} (${steps[step]}%)`;
}

function switchDisturbance(
  { change, reaches }: RolloutState,
  { prefix, keys }: FleetKeys,
): string | undefined {
  const reach = reaches.at(-1);
  const found = readSwitch(keys.get(switchKey(prefix))?.value);
  if (reach === undefined || (found?.id === change.id && found.percent === reach.percent)) return undefined;
  return `somebody deleted or replaced ${switchKey(prefix)}`;
}

/** A watch that has come so far has seen each put of these keys. */
function newestIn({ keys }: FleetKeys): number {
  return keys.values().reduce((newest, { modRevision }) => Math.max(newest, modRevision), 0);
}
