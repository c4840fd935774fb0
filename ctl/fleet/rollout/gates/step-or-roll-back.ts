/** Decides what a stepped rollout does next: wait, step, finish or roll back. Pure. */

import { counted, someOf } from "../../../../base/text/format.ts";
import { formatSeconds } from "../../../format/go-text.ts";
import type { Pace, RolloutState } from "../storage/schema.ts";
import type { Effect } from "./change-impact.ts";
import { failedGates, type ObservedHost } from "./gates.ts";

/** Reached hosts report sooner. The others get this long, or the bake time if shorter, to report the same problem. */
const CONFIRM_MS_MAX = 20_000;
/** Time for agents to reconnect after a store outage. */
export const RECONNECT_GRACE_MS = 60_000;

export type RolloutHost = ObservedHost & Pick<Effect, "kind" | "place">;

/** Monotonic times carried from one evaluation to the next. They restart with each step and each driver. */
export interface Timers {
  readonly bakeSinceMs?: number | undefined;
  readonly failingSinceMs?: number | undefined;
  /** When the store was last found unavailable. */
  readonly outageAtMs?: number | undefined;
}

export type Action =
  | { readonly kind: "wait"; readonly note: string; readonly timers: Timers; readonly leftMs?: number }
  | { readonly kind: "step"; readonly step: number; readonly percent: number }
  | { readonly kind: "finish" }
  | { readonly kind: "roll back"; readonly why: string };

export interface StepInput {
  readonly state: Pick<RolloutState, "reaches" | "paused">;
  readonly pace: Pace;
  readonly hosts: readonly RolloutHost[];
  readonly timers: Timers;
  readonly nowMs: number;
}

export function nextAction(input: StepInput): Action {
  const { state, pace, hosts, timers, nowMs } = input;
  const onGateFailure = gateAction(input);
  if (onGateFailure !== undefined) return onGateFailure;
  const { outageAtMs } = timers;
  const wait = (note: string): Action => ({ kind: "wait", note, timers: { outageAtMs } });
  const withoutCanary = allRefusing(hosts) ?? wait(NO_CANARY_NOTE);
  const reach = state.reaches.at(-1);
  if (state.paused !== undefined)
    return wait(`paused by ${state.paused.user}; to continue, run logctl rollout resume`);
  if (reach === undefined) return stepTo(0, input) ?? withoutCanary;

  const isOnTime = ({ waitedMs }: RolloutHost) => waitedMs < pace.gates.applyTimeoutMs;
  const pending = hosts.filter((host) => host.outcome === "waiting" && isOnTime(host));
  // A host that reconnects during the bake delays only the end of the bake.
  const isBaking = timers.bakeSinceMs !== undefined && nowMs < timers.bakeSinceMs + pace.bakeMs;
  if (pending.length > 0 && !isBaking)
    return {
      kind: "wait",
      note: "waiting for the hosts to apply the config",
      timers: { ...timers, failingSinceMs: undefined },
    };
  if (!canaries(hosts).some(({ outcome }) => outcome === "applied"))
    return stepTo(reach.step, input) ?? withoutCanary;

  const bakeSinceMs = timers.bakeSinceMs ?? nowMs;
  const leftMs = bakeSinceMs + pace.bakeMs - nowMs;
  const note = `baking for ${formatSeconds(pace.bakeMs)}`;
  if (leftMs > 0) return { kind: "wait", note, timers: { outageAtMs, bakeSinceMs }, leftMs };
  if (reach.step + 1 >= pace.steps.length) return { kind: "finish" };
  return stepTo(reach.step + 1, input) ?? withoutCanary;
}

/** "3 of 200 online hosts: a, b, c". Counts online hosts whose lists change. */
export function reachText(hosts: readonly RolloutHost[], percent: number): string {
  const all = hosts.filter(({ now, kind }) => now !== undefined && (kind === "entries" || kind === "text"));
  const reached = all.filter(({ place }) => place < percent).map(({ ip }) => ip);
  return `${reached.length} of ${counted(all.length, "online host")}: ${someOf(reached)}`;
}

const NO_CANARY_NOTE =
  "waiting for an online host to test the change on; to skip the test, run logctl rollout undo and then apply without --steps";

/** The gate ignores a host that was already refusing its config. If all canaries do, waiting is pointless. */
function allRefusing(hosts: readonly RolloutHost[]): Action | undefined {
  const online = canaries(hosts);
  const [first] = online;
  if (first === undefined || online.some(({ outcome }) => outcome !== "refused")) return undefined;
  const why = "no host can test the change, because all of them already reject their config";
  return { kind: "roll back", why: `${why}. ${first.ip}: ${first.now?.config.failed?.reason}` };
}

/** Rolls back if a gate has failed for long enough, and waits until then. Undefined if all gates pass. */
function gateAction({ state, pace, hosts, timers, nowMs }: StepInput): Action | undefined {
  const reach = state.reaches.at(-1);
  const failures = failedGates(hosts, pace.gates);
  const [first] = failures;
  if (reach === undefined || first === undefined) return undefined;
  const isAfterOutage = timers.outageAtMs !== undefined && nowMs < timers.outageAtMs + RECONNECT_GRACE_MS;
  const [failure] = failures.filter(({ gate }) => !isAfterOutage || (gate !== "dead" && gate !== "late"));
  if (failure === undefined) {
    const note = "the store was unavailable: waiting for the agents to reconnect";
    return { kind: "wait", note, timers: { outageAtMs: timers.outageAtMs } };
  }
  const failingSinceMs = timers.failingSinceMs ?? nowMs;
  const leftMs =
    failure.gate === "refused" ? 0 : failingSinceMs + Math.min(CONFIRM_MS_MAX, pace.bakeMs) - nowMs;
  if (leftMs <= 0) return { kind: "roll back", why: `at ${pace.steps[reach.step]}%, ${failure.why}` };
  const note = `gate "${failure.gate}" is failing: waiting to see whether it recovers, or also affects other hosts`;
  return { kind: "wait", note, timers: { ...timers, failingSinceMs }, leftMs };
}

/** Steps to the configured percentage, or further if that's needed to reach a canary. Undefined if there is none. */
function stepTo(step: number, { state, pace, hosts }: StepInput): Action | undefined {
  const able = canaries(hosts).filter(({ isReached, outcome }) => !isReached || outcome === "applied");
  if (able.length === 0) return undefined;
  const first = able.reduce((least, { place }) => Math.min(least, place), 100);
  // A host's `place` is a multiple of 100 / 2 ** 48.
  const justAbove = Math.min(100, first + 1e-13);
  const percent = Math.max(pace.steps[step] ?? 100, state.reaches.at(-1)?.percent ?? 0, justAbove);
  return { kind: "step", step, percent };
}

/** The online hosts that can exercise the change. If it alters no host's entries, any host whose lists change will do. */
function canaries(hosts: readonly RolloutHost[]): readonly RolloutHost[] {
  const wanted = hosts.some(({ kind }) => kind === "entries") ? "entries" : "text";
  return hosts.filter(({ kind, now }) => kind === wanted && now !== undefined);
}
