import type { FileAccount } from "../../state/checkpoints/account.ts";
import { type JournaledLoss, weightOf } from "../../state/losses/loss-codec.ts";
import { chainOf } from "../../state/losses/read-losses.ts";
import type { StoredAccounts } from "./read-accounts.ts";

/** The losses that the checkpoints include, oldest first. Incomplete if the oldest were rotated out of the journal. */
export function accountedLosses({ checkpoints, losses }: StoredAccounts): {
  readonly losses: readonly JournaledLoss[];
  readonly isComplete: boolean;
} {
  const accounted = chainOf(losses.values(), checkpoints.losses);
  return { losses: accounted, isComplete: (accounted[0]?.after ?? checkpoints.losses) === 0 };
}

/** Checks the loss journal against the accounts and against itself. */
export function lossProblems(written: StoredAccounts, totals: FileAccount): readonly string[] {
  const accounted = accountedLosses(written);
  return [
    ...totalProblems(written, accounted.losses.at(-1), totals),
    ...fileProblems(written, accounted),
    ...rangeProblems(accounted.losses),
  ];
}

function totalProblems(
  { checkpoints }: StoredAccounts,
  last: JournaledLoss | undefined,
  { lost, lossesUnknown }: FileAccount,
): readonly string[] {
  if (checkpoints.losses > 0 && last === undefined) {
    return [
      `the checkpoints refer to loss record ${checkpoints.losses}, which is missing from the loss journal`,
    ];
  }
  const { bytes, unknown } = last?.totals ?? { bytes: 0, unknown: 0 };
  if (bytes === lost && unknown === lossesUnknown) return [];
  return [
    `the loss journal totals ${bytes} bytes and ${unknown} losses of unknown size, but the checkpoints total ${lost} and ${lossesUnknown}`,
  ];
}

/** Each file's losses must match its account. Losses of files without a checkpoint must match `removed`. */
function fileProblems(
  { checkpoints }: StoredAccounts,
  { losses, isComplete }: { readonly losses: readonly JournaledLoss[]; readonly isComplete: boolean },
): readonly string[] {
  const problems: string[] = [];
  const journaled = new Map<string, number>();
  const hasAll = isComplete && losses.every(({ others }) => others === undefined);
  for (const loss of losses) {
    const bytes = weightOf({ ...loss, others: { bytes: 0, unknown: 0, records: 0 } }).bytes;
    journaled.set(loss.file, (journaled.get(loss.file) ?? 0) + bytes);
  }
  for (const { id, path, account } of checkpoints.files) {
    const bytes = journaled.get(id) ?? 0;
    journaled.delete(id);
    const fits = hasAll ? bytes === account.lost : bytes <= account.lost;
    if (!fits)
      problems.push(
        `${path} (${id}): the checkpoint has ${account.lost} lost bytes, but its loss records total ${bytes}`,
      );
  }
  const others = [...journaled.values()].reduce((sum, bytes) => sum + bytes, 0);
  const { lost } = checkpoints.removed;
  const fits = hasAll ? others === lost : others <= lost;
  if (fits) return problems;
  const files = [...journaled].filter(([, bytes]) => bytes > 0).map(([file]) => file);
  return [
    ...problems,
    `loss records for ${others} bytes belong to files without a checkpoint (${files.slice(0, 5).join(", ")}), ` +
      `but pruned files have ${lost} lost bytes`,
  ];
}

/** A file's loss ranges may overlap only where new bytes were written after a truncation. */
function rangeProblems(losses: readonly JournaledLoss[]): readonly string[] {
  const problems: string[] = [];
  const before = new Map<string, JournaledLoss>();
  for (const loss of losses) {
    const { file, path, from, to, number, acked, seen } = loss;
    if (to === "unknown") continue;
    const name = `${path} (${file}): loss record ${number} for [${from}, ${to})`;
    if (from > to) problems.push(`${name} ends before it starts`);
    if (from < acked) problems.push(`${name} overlaps the bytes acknowledged up to offset ${acked}`);
    const last = before.get(file);
    before.set(file, loss);
    if (last === undefined || last.to === "unknown") continue;
    const overlap = Math.min(to, last.to) - Math.max(from, last.from);
    if (overlap > seen - last.seen) {
      problems.push(`${name} overlaps loss record ${last.number} for [${last.from}, ${last.to})`);
    }
  }
  return problems;
}
