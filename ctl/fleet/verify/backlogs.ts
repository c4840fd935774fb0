import { acknowledgedKey, hostKeys } from "../../../conf/fleet/keys.ts";
import type { Selection } from "../../../conf/fleet/replay.ts";
import { verdictOfGap } from "../../../conf/fleet/verdict.ts";
import { type Gap, readAcknowledged } from "../../../conf/fleet/watermark.ts";
import { unlessDenied } from "../agents/read-fleet.ts";
import { inBatches, unguarded } from "../batches.ts";
import type { AskContext } from "../queries/ask-hosts.ts";
import type { Target } from "../queries/targets.ts";
import { timeText } from "../queries/time-range.ts";
import { awaitWatermark } from "../watermark/await-watermark.ts";
import type { HostResult } from "../watermark/evaluate.ts";
import type { KnownHost } from "../watermark/known-hosts.ts";
import type { FileReport, HostReport } from "./report.ts";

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
  const hosts = await hostsWithWatermarks(context, targets);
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
    return result === undefined || isExplained ? host : withLedger(host, result, untilMs);
  };
}

/** If the user may not read the acknowledgments, only those count that the agents have applied. */
export async function hostsWithWatermarks(
  { client, prefix, signal }: AskContext,
  targets: readonly Target[],
): Promise<readonly KnownHost[]> {
  const agents = targets.flatMap(({ agent, hasWatermarks }) => (hasWatermarks ? agent : []));
  const keyOf = (agent: string) => acknowledgedKey(hostKeys(prefix, agent));
  const values = new Map<string, Uint8Array>();
  for (const { success } of inBatches(
    agents.map((agent) => unguarded({ kind: "range", key: keyOf(agent) })),
  )) {
    const { responses = [] } = (await unlessDenied(client.txn({ success }, { signal }))) ?? {};
    for (const { key, value } of responses.flatMap((one) => (one.kind === "range" ? one.kvs : [])))
      values.set(key.toString("utf8"), value);
  }
  return agents.map((agent) => ({
    agent,
    groups: [],
    state: "online",
    acknowledged: readAcknowledged(values.get(keyOf(agent))),
  }));
}

function withLedger(host: HostReport, result: HostResult, untilMs: number): HostReport {
  // Kafka shows whether rejected records have arrived by now, and each gap of 0.5.0 has a loss record or a rejection.
  const isLost = ({ fate, toMs }: Gap) => (fate === "lost" || fate === "deselected") && toMs < untilMs;
  return {
    ...host,
    unknown: [...host.unknown, ...whyIncomplete(result, untilMs)],
    files: host.files.map((file) => withoutClosed(file, result)),
    gaps: result.gaps.filter((gap) => isAcknowledged(gap) || isLost(gap)),
  };
}

export function withoutClosed(file: FileReport, { gaps, verdict }: HostResult): FileReport {
  // An agent that knows fates lists only its open loss records.
  const ofLosses = gaps.filter(({ fate }) => fate === undefined);
  const ofRejections = gaps.filter(({ fate }) => fate === undefined || fate === "rejected");
  const areAccepted = (some: readonly Gap[]) => some.length > 0 && some.every(isAcknowledged);
  const acknowledged = (["lost", "rejected"] as const).filter((kind) =>
    areAccepted(kind === "lost" ? ofLosses : ofRejections),
  );
  if (acknowledged.length > 0) return { ...file, acknowledged };
  // After a repair under other rules, Kafka's counts can't show what has arrived. The agent has closed the gap if all of it has.
  const isInexact = file.rejectedRanges.length > 0 && file.rejectedRanges.every(({ isExact }) => !isExact);
  const isRepaired = isInexact && verdict !== "unknown" && ofRejections.length === 0;
  return isRepaired ? { ...file, rejected: 0, rejectedRanges: [] } : file;
}

function isAcknowledged(gap: Gap): boolean {
  return verdictOfGap(gap) === "acknowledged";
}

/** The verification itself finds the losses that were noticed within the range. */
function whyIncomplete({ verdict, cause, gaps }: HostResult, untilMs: number): readonly string[] {
  if (verdict === "unknown") return [`lines of the range may still wait on its disk: ${cause}`];
  if (verdict === "late")
    return [`lines that were on its disk at ${timeText(untilMs)} have not arrived: ${cause}`];
  return gaps
    .filter(({ toMs, acknowledged }) => toMs >= untilMs && acknowledged === undefined)
    .map(
      ({ toMs, reason }) =>
        `a later loss may include lines of the range, so verify until ${timeText(toMs + 1000)}: ${reason}`,
    );
}
