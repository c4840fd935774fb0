import { LOSS_RECENT_MS } from "../../../conf/diagnostics/agent-status.ts";
import type { Gap } from "../../../conf/fleet/watermark.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { type FleetContext, withRetries } from "../context.ts";
import { type AskAgent, noResponseReason } from "../queries/ask-agent.ts";
import { readTargets, type Target, type TargetFlags, UNAVAILABLE } from "../queries/targets.ts";
import { awaitWatermark } from "../watermark/await-watermark.ts";
import { hostsWithWatermarks } from "./backlogs.ts";

const POLL_MS = 1_000;

export interface DrainState {
  readonly agent: string;
  readonly result: "drained" | "pending" | "unknown";
  readonly reasons: readonly string[];
  readonly withheldLines?: number | undefined;
  /** Its recent gaps. The agent names those in `reasons` whose lines are still on its disk. */
  readonly gaps?: readonly Gap[] | undefined;
}

/** Asks until every host has had all its lines acknowledged, or `waitMs` has passed. */
export async function waitUntilDrained(
  context: FleetContext & { readonly client: StoreClient },
  { flags, ask, waitMs }: { readonly flags: TargetFlags; readonly ask: AskAgent; readonly waitMs: number },
): Promise<readonly DrainState[]> {
  const { clock } = context;
  const endsAtMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const { targets } = await readTargets({ ...context, listsAwaited: true }, flags);
    const states = await Promise.all(targets.map((target) => drainState(target, ask)));
    if (states.every(({ result }) => result === "drained") || clock.monotonicMs() + POLL_MS > endsAtMs) {
      const gaps = await recentGaps(
        withRetries(context),
        targets.filter((_, index) => states[index]?.result !== "unknown"),
      );
      return states.map((state) => ({ ...state, gaps: gaps.get(state.agent) }));
    }
    await clock.sleep(POLL_MS, context);
  }
}

/** By agent ID, for the hosts that have any. */
async function recentGaps(
  context: FleetContext,
  targets: readonly Target[],
): Promise<Map<string, readonly Gap[]>> {
  const untilMs = context.clock.wallMs();
  const range = { sinceMs: untilMs - LOSS_RECENT_MS, untilMs };
  const readHosts = () => hostsWithWatermarks(context, targets);
  const results = await awaitWatermark(context, { range, waitMs: 0, waitsFor: [], readHosts });
  return new Map(results.flatMap(({ agent, gaps }) => (gaps.length === 0 ? [] : [[agent, gaps]])));
}

async function drainState({ agent, state }: Target, ask: AskAgent): Promise<DrainState> {
  if (state !== "online") return { agent, result: "unknown", reasons: [UNAVAILABLE[state]] };
  try {
    const backlog = await ask(agent, { kind: "backlog" });
    return { agent, result: backlog.reasons.length === 0 ? "drained" : "pending", ...backlog };
  } catch (error) {
    return { agent, result: "unknown", reasons: [noResponseReason(error)] };
  }
}
