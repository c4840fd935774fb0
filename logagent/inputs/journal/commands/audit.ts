import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { counted } from "../../../../base/text/format.ts";
import { printable } from "../../../../base/text/printable.ts";
import { readError } from "../../../state/checkpoints/checkpoint-file.ts";
import type { AuditContext, InputAccounts } from "../../input.ts";
import { cursorFile, isCursorFileName } from "../cursor-file.ts";
import { type JournalLosses, lossText } from "../losses.ts";

/** The account of a current or former systemd journal entry. */
interface JournalAccount {
  readonly entry: string;
  /** The cursor and timestamp of the last journal entry that was acknowledged or filtered out, if any. */
  readonly cursor: string | undefined;
  readonly ackedTo: string | undefined;
  readonly losses: JournalLosses;
}

export async function auditJournals({ checkpointFolder, damaged }: AuditContext): Promise<InputAccounts> {
  const accounts = await readCursors(checkpointFolder, damaged);
  return {
    isEmpty: accounts.length === 0,
    report: () => ({ field: "journals", accounts, text: accounts.map(journalText).join("") }),
  };
}

/** Reports corrupt cursor files in `damaged`. Throws CodedError "EUNREADABLE", also for a newer format. */
async function readCursors(folder: string, damaged: string[]): Promise<readonly JournalAccount[]> {
  const accounts: JournalAccount[] = [];
  for (const name of (await readdir(folder)).filter(isCursorFileName)) {
    const path = join(folder, name);
    try {
      const stored = await cursorFile(nodeDisk, path).read();
      if (stored === undefined) continue;
      const { entry, place, losses } = stored;
      accounts.push({ entry, cursor: place?.cursor, ackedTo: place?.at, losses });
    } catch (error) {
      if (errorCode(error) !== "EDAMAGED") throw readError("checkpoints", path, error);
      damaged.push(errorMessage(error));
    }
  }
  return accounts.sort((a, b) => a.entry.localeCompare(b.entry));
}

/** One line for the entry, and one for each loss, newest first. */
function journalText({ entry, ackedTo, losses }: JournalAccount): string {
  const acked = ackedTo === undefined ? "nothing acknowledged yet" : `acknowledged up to ${ackedTo}`;
  const records = losses.records.map(
    (loss) => `  ${new Date(loss.noticedAtMs).toISOString()}  ${lossText(loss)}\n`,
  );
  return `${printable(entry)}: ${acked}, ${counted(losses.entries, "journal entry", "journal entries")} lost, ${counted(losses.unknown, "loss", "losses")} of unknown size\n${records.join("")}`;
}
