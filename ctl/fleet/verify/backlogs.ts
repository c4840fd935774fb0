import type { Selection } from "../../../conf/fleet/replay.ts";
import type { AskContext } from "../queries/ask-hosts.ts";
import type { Target } from "../queries/targets.ts";
import { timeText } from "../queries/time-range.ts";
import { awaitWatermark } from "../watermark/await-watermark.ts";
import type { HostResult } from "../watermark/evaluate.ts";
import type { HostReport } from "./report.ts";

const TOO_OLD = "its agent is too old to say whether lines of the range still wait on its disk";

/**
 * A verification covers the lines that were read in its range, so lines that still wait on a host are in none. This waits for
 * them, and returns a function that adds the outcome to a host's report.
 */
export async function awaitBacklogs(
  context: AskContext,
  targets: readonly Target[],
  {
    selection: { sink, path, sinceMs, untilMs },
    waitMs,
  }: { readonly selection: Selection; readonly waitMs: number },
): Promise<(host: HostReport) => HostReport> {
  const hosts = targets
    .filter(({ hasWatermarks }) => hasWatermarks)
    .map(({ agent }) => ({ agent, groups: [], state: "online" }) as const);
  const tooOld = new Set(
    targets.flatMap(({ agent, state, hasWatermarks }) => (state === "online" && !hasWatermarks ? agent : [])),
  );
  const range = { files: { sink, path }, sinceMs, untilMs };
  const results = await awaitWatermark(context, {
    range,
    waitMs,
    waitsFor: ["late"],
    readHosts: async () => hosts,
  });
  const byAgent = new Map(results.map((result) => [result.agent, result]));
  return (host) => {
    const result = byAgent.get(host.agent);
    if (tooOld.has(host.agent)) return { ...host, notes: [...host.notes, TOO_OLD] };
    const isExplained = result?.verdict === "unknown" && host.unknown.length > 0;
    return result === undefined || isExplained
      ? host
      : { ...host, unknown: [...host.unknown, ...whyIncomplete(result, untilMs)] };
  };
}

/** The verification itself finds the losses that were noticed within the range. */
function whyIncomplete({ verdict, cause, gaps }: HostResult, untilMs: number): readonly string[] {
  if (verdict === "unknown") return [`lines of the range may still wait on its disk: ${cause}`];
  if (verdict === "late")
    return [`lines that were on its disk at ${timeText(untilMs)} have not arrived: ${cause}`];
  return gaps
    .filter(({ toMs }) => toMs >= untilMs)
    .map(
      ({ toMs, reason }) =>
        `a later loss may include lines of the range, so verify until ${timeText(toMs + 1000)}: ${reason}`,
    );
}
