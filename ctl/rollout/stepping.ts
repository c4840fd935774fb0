/** Steers a rollout through its steps: look, decide, write. */
import { switchKey } from "../../conf/fleet/keys.ts";
import { readSwitch } from "../../conf/fleet/staging.ts";
import { ignoreRefusal } from "../../store/client/client-error.ts";
import type { FleetKeys } from "../fleet/fleet-keys.ts";
import { LiveKeys } from "../fleet/live-keys.ts";
import { counted, some } from "./edits.ts";
import { readEdits } from "./history.ts";
import { Lookout } from "./lookout.ts";
import { type Move, nextMove, reachText, type Subject, type Timers } from "./next-move.ts";
import { type PatientPorts, type Ports, readFleetNow, timeNow } from "./ports.ts";
import type { Pace, RolloutState } from "./records.ts";
import type { Seat } from "./seat.ts";
import { setSwitch } from "./staged-keys.ts";
import { settlingBegins, sweepingBegins } from "./turns.ts";

/** Between two looks; a large fleet takes longer to look at, and is looked at more seldom. */
const LOOK_MS_MIN = 250;
const LOOK_MS_PER_HOST = 0.2;

interface Steering {
  readonly ports: PatientPorts;
  readonly seat: Seat;
  readonly pace: Pace;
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
    const fleet = await readFleetNow(ports);
    this.#read = fleet;
    const { move, hosts } = this.#decide(state, fleet);
    if (move.kind === "wait") return this.#wait(state, { move, hosts });
    return this.#act(state, { move, hosts, fleet });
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
    this.#read = await readFleetNow(ports);
  }

  #decide(
    state: RolloutState,
    fleet: FleetKeys,
  ): { readonly move: Move; readonly hosts: readonly Subject[] } {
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
    facts: {
      readonly move: Exclude<Move, { kind: "wait" }>;
      readonly hosts: readonly Subject[];
      readonly fleet: FleetKeys;
    },
  ): Promise<void> {
    const { ports, seat, pace } = this.#steering;
    const { move, hosts, fleet } = facts;
    if (move.kind !== "step") {
      const { prefix } = ports;
      await seat.write(
        move.kind === "finish" ? settlingBegins(prefix, state) : sweepingBegins(prefix, state, move.why),
      );
      return;
    }
    const { step, percent } = move;
    const reaches = [...state.reaches, { step, percent, revision: fleet.revision, at: timeNow(ports) }];
    const success = [setSwitch(ports.prefix, { id: state.change.id, percent })];
    if ((await seat.write({ state: { ...state, reaches }, success })) === undefined) return;
    const old = hosts.flatMap(({ ip, kind }) => (kind === "at the end" ? ip : []));
    if (reaches.length === 1 && old.length > 0)
      ports.report(
        `Too old for steps, and changed only at the end, past the gates: ${counted(old.length, "host")}: ${some(old)}`,
      );
    ports.report(`${stepName(pace, step)}: reaches ${reachText(hosts, percent)}`);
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

/** Undefined: the revision is compacted. */
async function readFleetAt(ports: Ports, revision: number): Promise<FleetKeys | undefined> {
  const range: Ports["client"]["range"] = async (key, options) => {
    const result = await ports.client.range(key, { ...options, revision });
    return { ...result, header: { ...result.header, revision } };
  };
  return readFleetNow({ ...ports, client: { ...ports.client, range } }).catch(ignoreRefusal);
}
