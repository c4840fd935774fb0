// The one rule for "has everything arrived?". Whatever an entry selects is owed until the agent records its fate. A host's ledger
// says so in two parts: the watermark, before which nothing is owed, and the gaps, which are the lines that will not arrive.
// Every command is a view of `verdictOf`, and only chooses the range and the exit codes.
import {
  type Acknowledgment,
  ANY_TOPIC,
  type Gap,
  type GapFate,
  type HostWatermarks,
  mayBeSameTopic,
  type WatermarkQuery,
} from "./watermark.ts";

/** In order of precedence. So a loss is final: everything else has arrived, and waiting changes nothing. */
const VERDICTS = ["late", "unknown", "lost", "possibly-lost", "acknowledged", "complete"] as const;
export type Verdict = (typeof VERDICTS)[number];

const VERDICT_OF_FATE: Readonly<Record<GapFate, Verdict>> = {
  lost: "lost",
  rejected: "lost",
  deselected: "lost",
  "possibly-lost": "possibly-lost",
};

export type TopicRange = Pick<WatermarkQuery, "topic" | "sinceMs" | "untilMs">;

/** `throughMs` is the watermark of the range's topic. It is infinite if the host owes that topic nothing. */
export function verdictOf(
  { throughMs, gaps }: { readonly throughMs: number; readonly gaps: readonly Gap[] },
  range: TopicRange,
): Verdict {
  return throughMs < range.untilMs ? "late" : worstVerdict(gapsIn(gaps, range).map(verdictOfGap));
}

/** A gap of an unknown fate may contain a certain loss. */
export function verdictOfGap({ fate = "lost", acknowledged }: Pick<Gap, "fate" | "acknowledged">): Verdict {
  return acknowledged === undefined ? VERDICT_OF_FATE[fate] : "acknowledged";
}

export function worstVerdict(verdicts: readonly Verdict[]): Verdict {
  return VERDICTS.find((verdict) => verdicts.includes(verdict)) ?? "complete";
}

export function gapsIn<One extends Pick<Gap, "topic" | "fromMs" | "toMs">>(
  gaps: readonly One[],
  { topic = ANY_TOPIC, sinceMs, untilMs }: TopicRange,
): One[] {
  return gaps.filter(
    (gap) => gap.fromMs < untilMs && gap.toMs >= sinceMs && mayBeSameTopic(gap.topic, topic),
  );
}

/** All gaps of a host. `ofKey` is from `readAcknowledged`, which an agent that is offline or too old has not applied. */
export function allGaps(
  { gaps, acknowledged = [] }: Pick<HostWatermarks, "gaps" | "acknowledged">,
  ofKey: readonly Gap[],
): Gap[] {
  const applied = gaps.map((gap) => {
    const found = acknowledgmentOf(gap, ofKey);
    return found === undefined ? gap : { ...gap, acknowledged: found };
  });
  return [...applied, ...acknowledged];
}

/** An acknowledgment covers only what the operator saw. A later loss ends later, so it alarms again. */
export function acknowledgmentOf(gap: Gap, acknowledged: readonly Gap[]): Acknowledgment | undefined {
  return acknowledged.find((seen) => covers(seen, gap))?.acknowledged;
}

export function covers(wide: Gap, { topic, fate, fromMs, toMs }: Gap): boolean {
  const hasTopic = wide.topic === topic || wide.topic === ANY_TOPIC;
  const hasFate = wide.fate === fate || wide.fate === undefined;
  return hasTopic && hasFate && wide.fromMs <= fromMs && toMs <= wide.toMs;
}
