import type { StoreClient } from "../../../store/client/client.ts";
import type { FleetContext } from "../context.ts";
import { type AskAgent, noResponseReason } from "../queries/ask-agent.ts";
import { readTargets, type Target, type TargetFlags, UNAVAILABLE } from "../queries/targets.ts";

const POLL_MS = 1_000;

export interface DrainState {
  readonly agent: string;
  readonly result: "drained" | "pending" | "unknown";
  readonly reasons: readonly string[];
  readonly withheldLines?: number | undefined;
}

/** Asks until every host has had all its lines acknowledged, or `waitMs` has passed. */
export async function waitUntilDrained(
  context: FleetContext & { readonly client: StoreClient },
  { flags, ask, waitMs }: { readonly flags: TargetFlags; readonly ask: AskAgent; readonly waitMs: number },
): Promise<readonly DrainState[]> {
  const { clock } = context;
  const endsAtMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const states = await Promise.all(
      (await readTargets(context, flags)).targets.map((target) => drainState(target, ask)),
    );
    if (states.every(({ result }) => result === "drained") || clock.monotonicMs() + POLL_MS > endsAtMs)
      return states;
    await clock.sleep(POLL_MS, context);
  }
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
