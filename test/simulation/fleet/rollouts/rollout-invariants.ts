/** Invariants on the writes of `logctl`. They inspect every revision, and share no code with the rollout engine. */
import { checkInvariant } from "../../../support/simulation/violation.ts";
import type { Commit } from "../store/history.ts";
import { keyOf } from "../store/key-versions.ts";
import { GateInvariants } from "./gate-invariants.ts";
import { keysAt, settingsIn } from "./moments.ts";
import { effectiveIn, type Keys, PREFIX, SWITCH_KEY, type Switch, switchIn } from "./oracle.ts";
import type { Intent, World } from "./world.ts";

const ROOT = `/.logagent/rollouts${PREFIX}`;
export const STATE_KEY = `${ROOT}/state`;
const LOCK_KEY = `${ROOT}/lock`;
const RECORDS = `${ROOT}/changes/`;
/** The switch, the state and the lock. */
const STEP_KEYS_MAX = 3;

/** A revision written by a terminal. */
interface Write {
  readonly writer: string;
  readonly commit: Commit;
  readonly before: Keys;
  readonly after: Keys;
  readonly describe: () => string;
}

interface State {
  readonly change: { readonly message: string };
  readonly phase: string;
  readonly paused?: unknown;
}

export class RolloutInvariants {
  readonly #world: World;
  readonly #gates: GateInvariants;

  constructor(world: World) {
    this.#world = world;
    this.#gates = new GateInvariants(world);
  }

  check(commit: Commit): void {
    const { writer = "", revision, events } = commit;
    this.#gates.note(commit);
    if (!/^[a-z]/.test(writer)) return;
    const history = this.#world.store;
    const [before, after] = [keysAt({ history, revision: revision - 1 }), keysAt({ history, revision })];
    const describe = () =>
      `${writer} writes ${events.slice(0, 8).map(({ kv }) => kv.key)} at revision ${revision}`;
    const write = { writer, commit, before, after, describe };
    const put = events.find(({ type, kv }) => type === "put" && keyOf(kv).startsWith(RECORDS));
    const record: { message: string; outcome: string } | undefined = put && JSON.parse(`${put.kv.value}`);
    const [was, is] = [stateIn(before), stateIn(after)];
    const message = record?.message ?? (is ?? was)?.change.message;
    const intent = this.#world.intents.get(message ?? "");
    if (intent === undefined) {
      checkInvariant("each write belongs to a change", settingsIn(commit).length === 0, describe);
      return;
    }
    const isDirect = record !== undefined && was?.change.message !== message;
    if (isDirect) checkDirect(write, intent);
    else this.#checkStaged(write, intent);
    if (is?.phase === "sweeping") intent.outcomes.add("taken back");
    if (record === undefined) return;
    intent.outcomes.add(record.outcome);
    this.#world.count(
      `${intent.fault ? "bad" : "good"} change ${isDirect ? "in one transaction" : record.outcome}`,
    );
    if (!isDirect) this.#checkEnd(write, { intent, outcome: record.outcome });
  }

  #checkStaged(write: Write, intent: Intent): void {
    const { before, after, commit } = write;
    checkDriver(write);
    const isStep = switchIn(after) !== undefined && settingsIn(commit).includes(SWITCH_KEY);
    if (isStep) checkStep(write, intent);
    else checkInvisible(write, intent);
    const [was, is] = [stateIn(before), stateIn(after)];
    const isLast = was?.phase === "stepping" && is?.phase === "settling";
    if (intent.isStepped && (isStep || isLast)) {
      checkInvariant("a paused rollout takes no step", was?.paused === undefined, write.describe);
      this.#gates.stepped(intent, { from: switchIn(before), to: isStep ? switchIn(after) : undefined });
    }
    if (was?.phase === "stepping" && is?.phase === "sweeping" && !write.writer.startsWith("undo"))
      this.#gates.rolledBack(intent);
  }

  #checkEnd({ before, describe }: Write, { intent, outcome }: { intent: Intent; outcome: string }): void {
    const { store } = this.#world;
    const left = store
      .below(`${PREFIX}/`)
      .map(keyOf)
      .filter((key) => key === SWITCH_KEY || key.endsWith(".next"));
    checkInvariant(
      `a rollout that is ${outcome} leaves no trace`,
      left.length === 0,
      () => `${left.slice(0, 5)}`,
    );
    const percent = switchIn(before)?.percent;
    checkInvariant(
      "the history says what hosts run",
      (outcome === "applied") === (percent === 100),
      describe,
    );
    if (outcome === "applied" && intent.fault !== undefined) this.#gates.isHarmed = true;
  }
}

function checkDirect({ commit, before, after, describe }: Write, { edits, isStepped }: Intent): void {
  const isWhole = edits.every((edit) => after(edit.key) === edit.after);
  checkInvariant(
    "a change is all or nothing",
    !isStepped && isWhole && settingsIn(commit).length === edits.length,
    describe,
  );
  const isInformed = edits.every((edit) => before(edit.key) === edit.before);
  checkInvariant("a change overwrites only what its plan has seen", isInformed, describe);
}

/** Only `undo` may take the lock from its holder, and only `resume` may end a pause. */
function checkDriver({ writer, commit, before, after, describe }: Write): void {
  const holderIn = (keys: Keys) => JSON.parse(keys(LOCK_KEY) ?? "{}").user ?? writer;
  const [was, is] = [stateIn(before), stateIn(after)];
  const drives =
    settingsIn(commit).length > 0 || was?.phase !== is?.phase || before(LOCK_KEY) !== after(LOCK_KEY);
  const mayTake = holderIn(before) === writer || writer.startsWith("undo");
  checkInvariant(
    "one terminal drives a rollout at a time",
    !drives || (mayTake && holderIn(after) === writer),
    describe,
  );
  checkInvariant(
    "a rollout is not replaced",
    !was || !is || was.change.message === is.change.message,
    describe,
  );
  const endsPause = was?.paused !== undefined && is?.paused === undefined && is?.phase !== "sweeping";
  checkInvariant("a pause lasts until it is ended", !endsPause || writer.startsWith("resume"), describe);
}

/** A step makes all edits effective together, except for keys that someone else has overwritten meanwhile. */
function checkStep({ commit, before, after, describe }: Write, { edits }: Intent): void {
  checkInvariant(
    "a step is one small write",
    settingsIn(commit).length === 1 && commit.events.length <= STEP_KEYS_MAX,
    describe,
  );
  const rollout = switchIn(after) as Switch;
  checkInvariant(
    "a step takes the change from no host",
    rollout.percent >= (switchIn(before)?.percent ?? 0),
    describe,
  );
  const effective = effectiveIn(after, rollout.id);
  const missing = edits.find(
    (edit) => after(edit.key) === edit.before && (effective(edit.key)?.value ?? undefined) !== edit.after,
  );
  checkInvariant(
    "a host never runs a part of a change",
    missing === undefined,
    () => `${describe()}, without ${missing?.key}`,
  );
}

/** Staging, settling and sweeping must be invisible to hosts. A rollback only deletes the switch. */
function checkInvisible({ commit, before, after, describe }: Write, { edits }: Intent): void {
  const touched = settingsIn(commit).filter((key) => key !== SWITCH_KEY);
  const isFinal = stateIn(before)?.phase === "settling";
  const [was, is] = [switchIn(before), switchIn(after)];
  checkInvariant(
    "a rollout that may be rolled back writes no plain key",
    isFinal || touched.every((key) => key.endsWith(".next")),
    describe,
  );
  if (!isFinal && is === undefined) return;
  checkInvariant("a rollout settles only when it counts for all", !isFinal || was?.percent === 100, describe);
  const [old, next] = [effectiveIn(before, was?.id), effectiveIn(after, is?.id)];
  const keys = is === undefined ? [...touched, ...edits.map(({ key }) => key)] : touched;
  const shown = keys
    .map((key) => key.replace(/\.next$/, ""))
    .find((key) => (old(key)?.value ?? null) !== (next(key)?.value ?? null));
  checkInvariant("only a step changes what hosts run", shown === undefined, () => `${describe()}: ${shown}`);
}

function stateIn(keys: Keys): State | undefined {
  const text = keys(STATE_KEY);
  return text === undefined ? undefined : JSON.parse(text);
}
