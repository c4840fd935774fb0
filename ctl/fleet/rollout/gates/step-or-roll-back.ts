/** What a rollout in steps does next. */

import { counted, someOf } from "../../../../base/text/format.ts";
import { formatSeconds } from "../../../format/go-text.ts";
import type { Pace, RolloutState } from "../storage/schema.ts";
import type { Effect } from "./change-impact.ts";
import { failedGates, type Observed } from "./gates.ts";

/** The reached hosts write more often than the others. Those get this time, or the bake's, to tell of the same trouble. */
const CONFIRM_MS_MAX = 20_000;
/** After the store was away, agents get this time to come back to it. */
export const RETURN_MS = 60_000;

export type Subject = Observed & Pick<Effect, "kind" | "place">;

/** Monotonic times that one look hands to the next. They begin anew with each step, and in each terminal. */
export interface Timers {
  readonly bakeSinceMs?: number | undefined;
  readonly doubtSinceMs?: number | undefined;
  /** When the store was last found away. */
  readonly outageAtMs?: number | undefined;
}

export type Move =
  | { readonly kind: "wait"; readonly note: string; readonly timers: Timers; readonly leftMs?: number }
  | { readonly kind: "step"; readonly step: number; readonly percent: number }
  | { readonly kind: "finish" }
  | { readonly kind: "take back"; readonly why: string };

export interface Situation {
  readonly state: Pick<RolloutState, "reaches" | "paused">;
  readonly pace: Pace;
  readonly hosts: readonly Subject[];
  readonly timers: Timers;
  readonly nowMs: number;
}

export function nextMove(situation: Situation): Move {
  const { state, pace, hosts, timers, nowMs } = situation;
  const doubt = gateMove(situation);
  if (doubt !== undefined) return doubt;
  const { outageAtMs } = timers;
  const wait = (note: string): Move => ({ kind: "wait", note, timers: { outageAtMs } });
  const withoutWitness = allRefusing(hosts) ?? wait(NOBODY);
  const reach = state.reaches.at(-1);
  if (state.paused !== undefined)
    return wait(`paused by ${state.paused.user}; logctl rollout resume goes on`);
  if (reach === undefined) return stepTo(0, situation) ?? withoutWitness;

  const isOnTime = ({ waitedMs }: Subject) => waitedMs < pace.gates.applyTimeoutMs;
  const pending = hosts.filter((host) => host.outcome === "waiting" && isOnTime(host));
  // A host that comes back in the middle of the bake holds up only its end.
  const isBaking = timers.bakeSinceMs !== undefined && nowMs < timers.bakeSinceMs + pace.bakeMs;
  if (pending.length > 0 && !isBaking)
    return {
      kind: "wait",
      note: "waiting for the reached hosts to apply",
      timers: { ...timers, doubtSinceMs: undefined },
    };
  if (!witnesses(hosts).some(({ outcome }) => outcome === "applied"))
    return stepTo(reach.step, situation) ?? withoutWitness;

  const bakeSinceMs = timers.bakeSinceMs ?? nowMs;
  const leftMs = bakeSinceMs + pace.bakeMs - nowMs;
  const note = `baking for ${formatSeconds(pace.bakeMs)}`;
  if (leftMs > 0) return { kind: "wait", note, timers: { outageAtMs, bakeSinceMs }, leftMs };
  if (reach.step + 1 >= pace.steps.length) return { kind: "finish" };
  return stepTo(reach.step + 1, situation) ?? withoutWitness;
}

/** "3 of 200 hosts: a, b, c", of the living ones whose lists change. */
export function reachText(hosts: readonly Subject[], percent: number): string {
  const all = hosts.filter(({ now, kind }) => now !== undefined && (kind === "entries" || kind === "text"));
  const reached = all.filter(({ place }) => place < percent).map(({ ip }) => ip);
  return `${reached.length} of ${counted(all.length, "living host")}: ${someOf(reached)}`;
}

const NOBODY =
  "waiting for a living host that can try the change; logctl rollout undo takes it back, and apply without --steps needs none";

/** The gate excuses a host that has refused before. If all do, no waiting brings one that can try the change. */
function allRefusing(hosts: readonly Subject[]): Move | undefined {
  const living = witnesses(hosts);
  const [first] = living;
  if (first === undefined || living.some(({ outcome }) => outcome !== "refused")) return undefined;
  const why = "no host can try the change, because each refuses its config already";
  return { kind: "take back", why: `${why}. ${first.ip}: ${first.now?.config.failed?.reason}` };
}

/** Undefined: all gates hold. */
function gateMove({ state, pace, hosts, timers, nowMs }: Situation): Move | undefined {
  const reach = state.reaches.at(-1);
  const failures = failedGates(hosts, pace.gates);
  const [first] = failures;
  if (reach === undefined || first === undefined) return undefined;
  const isAfterOutage = timers.outageAtMs !== undefined && nowMs < timers.outageAtMs + RETURN_MS;
  const [sure] = failures.filter(({ gate }) => !isAfterOutage || (gate !== "dead" && gate !== "late"));
  if (sure === undefined) {
    const note = "the store was away: waiting for the agents to come back";
    return { kind: "wait", note, timers: { outageAtMs: timers.outageAtMs } };
  }
  const doubtSinceMs = timers.doubtSinceMs ?? nowMs;
  const leftMs = sure.gate === "refused" ? 0 : doubtSinceMs + Math.min(CONFIRM_MS_MAX, pace.bakeMs) - nowMs;
  if (leftMs <= 0) return { kind: "take back", why: `at ${pace.steps[reach.step]}%, ${sure.why}` };
  const note = `the gate "${sure.gate}" is about to fail: waiting whether it passes, or hits other hosts too`;
  return { kind: "wait", note, timers: { ...timers, doubtSinceMs }, leftMs };
}

/** The step's percentage, or as much more as it takes to reach one host that can try the change. Undefined: there is none. */
function stepTo(step: number, { state, pace, hosts }: Situation): Move | undefined {
  const able = witnesses(hosts).filter(({ isReached, outcome }) => !isReached || outcome === "applied");
  if (able.length === 0) return undefined;
  const first = able.reduce((least, { place }) => Math.min(least, place), 100);
  // Places are multiples of 100 / 2 ** 48.
  const justAbove = Math.min(100, first + 1e-13);
  const percent = Math.max(pace.steps[step] ?? 100, state.reaches.at(-1)?.percent ?? 0, justAbove);
  return { kind: "step", step, percent };
}

/** The living hosts that can show what the change does. Where it changes no host's entries, any whose lists change will do. */
function witnesses(hosts: readonly Subject[]): readonly Subject[] {
  const wanted = hosts.some(({ kind }) => kind === "entries") ? "entries" : "text";
  return hosts.filter(({ kind, now }) => kind === wanted && now !== undefined);
}
