// The audit's view of the ledger. A loss record never changes, so only the ledger says whether its lines are still missing.
import { errorCode } from "../../../base/errors.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { printable } from "../../../base/text/printable.ts";
import { splitQualifiedTopic } from "../../../conf/collect/sink-names.ts";
import { allGaps, type Verdict, verdictOfGap, worstVerdict } from "../../../conf/fleet/verdict.ts";
import type { Gap } from "../../../conf/fleet/watermark.ts";
import { watermarkFile } from "../../control/watermark/watermark-file.ts";
import { describeItem } from "../../state/losses/ledger-item.ts";
import type { LossRecord } from "../../state/losses/loss.ts";

export interface AuditedLedger {
  /** Of the gaps. Pending bytes are in the accounts. `unknown` if the ledger is unreadable, or older than a loss record. */
  readonly verdict: Verdict;
  readonly gaps: readonly Gap[];
}

/** The gaps of a sink that the config has lost are in each sink's audit. */
export async function readLedger(
  dataDir: string,
  {
    otherSinks,
    losses,
  }: { readonly otherSinks: readonly string[]; readonly losses: IteratorObject<LossRecord> },
): Promise<AuditedLedger> {
  try {
    const saved = (await watermarkFile(nodeDisk, dataDir).read()) ?? { gaps: [], savedAtMs: 0 };
    const gaps = allGaps(saved, []).filter(
      ({ topic }) => !otherSinks.includes(splitQualifiedTopic(topic).sink),
    );
    const isOutdated = losses.some(({ noticedAtMs }) => noticedAtMs > saved.savedAtMs);
    return { verdict: isOutdated ? "unknown" : worstVerdict(gaps.map(verdictOfGap)), gaps };
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return { verdict: "unknown", gaps: [] };
  }
}

export function ledgerText({ verdict, gaps }: AuditedLedger): string {
  if (verdict === "complete") return "Gaps: none\n";
  const lines = gaps.map((gap) => {
    const { toMs, acknowledged } = gap;
    const who =
      acknowledged === undefined
        ? ""
        : `; acknowledged by ${acknowledged.by} at ${new Date(acknowledged.atMs).toISOString()}: ${acknowledged.reason}`;
    return `  ${new Date(toMs).toISOString()}  ${printable(describeItem(gap) + who)}\n`;
  });
  return `Gaps${verdict === "unknown" ? " (the ledger is unreadable or outdated, so there may be more)" : ""}:\n${lines.join("")}`;
}
