import { readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import type { InputAccounts } from "../../inputs/input.ts";
import { allCommands } from "../../inputs/kinds.ts";
import { newRemovedTotals } from "../../state/checkpoints/account.ts";
import { type CheckpointContent, decodeCheckpoints } from "../../state/checkpoints/checkpoint-codec.ts";
import { CURRENT_FILE, PREVIOUS_FILE, readError } from "../../state/checkpoints/checkpoint-file.ts";
import { decodeJournal, type JournaledLoss } from "../../state/losses/loss-codec.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE, readJournalFile } from "../../state/losses/read-losses.ts";

/** The accounting data in an agent's data folder. */
export interface StoredAccounts {
  readonly checkpoints: CheckpointContent;
  /** When the checkpoints were written, milliseconds since the Unix epoch. */
  readonly writtenAtMs: number;
  /** By loss number. The oldest may have been rotated out. */
  readonly losses: ReadonlyMap<number, JournaledLoss>;
  readonly inputs?: readonly InputAccounts[];
  /** One message for each corrupt file. */
  readonly damaged: readonly string[];
}

/**
 * Reads the checkpoints before the loss journal. A running agent writes them in the opposite order, so every loss that
 * the checkpoints refer to is present. Throws CodedError "ENOACCOUNTS" if there are no checkpoints, "EUNREADABLE" for
 * an unreadable file, and the format's version error for a newer agent's file.
 */
export async function readAccounts(folder: string): Promise<StoredAccounts> {
  const kinds = await allCommands();
  const damaged: string[] = [];
  const ofFiles = await readCheckpoints(folder, damaged);
  const newest = ofFiles ?? (await noCheckpointsYet(folder));
  const context = { dataDir: dirname(folder), checkpointFolder: folder, damaged };
  const inputs: InputAccounts[] = [];
  for (const kind of kinds.values()) if (kind.audit !== undefined) inputs.push(await kind.audit(context));
  if (ofFiles === undefined && inputs.every(({ isEmpty }) => isEmpty)) throw noAccounts(folder);
  const losses = new Map<number, JournaledLoss>();
  // Read the current file first, because it may be rotated in between.
  const current = await readJournalFile(nodeDisk, join(folder, LOSSES_FILE));
  const previous = await readJournalFile(nodeDisk, join(folder, LOSSES_PREVIOUS_FILE));
  const journal = decodeJournal({ previous, current }, newest.checkpoints.losses);
  for (const one of journal.losses) losses.set(one.number, one);
  return { ...newest, losses, inputs, damaged: [...damaged, ...journal.damaged] };
}

/** Returns undefined if there are none. */
async function readCheckpoints(folder: string, damaged: string[]) {
  // Between the agent's two renames, only the previous file exists.
  for (const name of [CURRENT_FILE, PREVIOUS_FILE, CURRENT_FILE]) {
    const path = join(folder, name);
    try {
      const { mtimeMs: writtenAtMs } = await stat(path);
      return { checkpoints: decodeCheckpoints(await readFile(path), path), writtenAtMs };
    } catch (error) {
      if (errorCode(error) === "ENOENT") continue;
      if (errorCode(error) !== "ECHECKPOINT_DAMAGED") throw readError("checkpoints", path, error);
      // The current file is tried twice.
      if (!damaged.includes(errorMessage(error))) damaged.push(errorMessage(error));
    }
  }
  if (damaged.length > 0) throw new CodedError("ENOACCOUNTS", `Cannot audit: ${damaged.join("; ")}`);
  return undefined;
}

/** An agent without file entries writes its first checkpoints only at shutdown or after a loss. */
async function noCheckpointsYet(
  folder: string,
): Promise<Pick<StoredAccounts, "checkpoints" | "writtenAtMs">> {
  const stats = await stat(folder).catch(() => undefined);
  if (stats === undefined) throw noAccounts(folder);
  const checkpoints = {
    files: [],
    entries: new Map(),
    removed: newRemovedTotals(),
    losses: 0,
    isClosed: false,
  };
  return { checkpoints, writtenAtMs: stats.mtimeMs };
}

function noAccounts(folder: string): CodedError {
  return new CodedError("ENOACCOUNTS", `Cannot audit: there are no checkpoints in ${folder}`);
}
