// Checks the verdict that `logctl watermark` would print, in both directions. No loss record excuses a line here: only a gap does,
// and only if it covers the time at which the line was written.
import { allGaps, type Verdict, verdictOf } from "../../../conf/fleet/verdict.ts";
import { earliestOf, type HostWatermarks } from "../../../conf/fleet/watermark.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";
import { ByteSet } from "./byte-set.ts";
import type { Content } from "./content.ts";
import type { Oracle } from "./oracle.ts";

/** Complete lines that a program wrote at one time. */
export interface Write {
  readonly content: Content;
  readonly from: number;
  readonly to: number;
  readonly wallMs: number;
}

/** "Complete" means complete. */
export function checkCompleteTimes(host: HostWatermarks, writes: readonly Write[], oracle: Oracle): void {
  const ledger = ledgerOf(host);
  const isComplete = ({ wallMs }: Write) =>
    verdictOf(ledger, { sinceMs: wallMs, untilMs: wallMs + 1 }) === "complete";
  for (const [content, own] of Map.groupBy(writes.filter(isComplete), (write) => write.content)) {
    const claimed = new ByteSet();
    for (const { from, to } of own) claimed.add(from, to);
    const debt = oracle.findNotArrived(content, claimed, { hasEntry: host.topics.length > 0 });
    checkInvariant(
      "the lines of a complete time have arrived",
      debt === undefined,
      () => `${debt}, with ${JSON.stringify(host)}`,
    );
  }
}

/** "Lost" means lost. Call when everything is repaired and shipped. */
export function checkAlarms(host: HostWatermarks, oracle: Oracle): void {
  const verdict = verdictOf(
    { ...ledgerOf(host), throughMs: Number.POSITIVE_INFINITY },
    { sinceMs: 0, untilMs: Number.POSITIVE_INFINITY },
  );
  const justified: readonly Verdict[] = ["complete", ...oracle.justifiedAlarms()];
  checkInvariant(
    "an alarm has a cause that still holds",
    justified.includes(verdict),
    () => `${verdict}: ${JSON.stringify(host.gaps)}`,
  );
}

function ledgerOf(host: HostWatermarks) {
  return {
    throughMs: earliestOf(host.topics)?.throughMs ?? Number.POSITIVE_INFINITY,
    gaps: allGaps(host, []),
  };
}
