import { readFile, stat } from "node:fs/promises";
import { dirname, join } from "node:path";
import { CodedError, errorCode, errorMessage } from "../../../base/errors.ts";
import { newRemovedSums } from "../../state/checkpoints/account.ts";
import { cannotRead } from "../../state/checkpoints/cannot-read.ts";
import { type CheckpointContent, decodeCheckpoints } from "../../state/checkpoints/checkpoint-codec.ts";
import { decodeJournal, type JournalFile } from "../../state/checkpoints/decode-journal.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE } from "../../state/checkpoints/loss-journal.ts";
import type { JournaledLoss } from "../../state/checkpoints/loss-line.ts";
import { CURRENT_FILE, PREVIOUS_FILE } from "../../state/checkpoints/read-newest.ts";
import { type BufferAccount, readBuffers } from "./read-buffers.ts";
import { type JournalAccount, readCursors } from "./read-cursors.ts";

/** What an agent has written of what became of its files. */
export interface WrittenAccounts {
  readonly checkpoints: CheckpointContent;
  /** When the checkpoints were written, milliseconds since the Unix epoch. */
  readonly writtenAtMs: number;
  /** By number; those of the oldest may be forgotten. */
  readonly losses: ReadonlyMap<number, JournaledLoss>;
  /** Absent: none. */
  readonly journals?: readonly JournalAccount[];
  /** Absent: none. */
  readonly buffers?: readonly BufferAccount[];
  /** Sentences about what cannot be read. */
  readonly damaged: readonly string[];
}

/**
 * Reads the checkpoints and then the loss journal: an agent that runs writes them the other way round, so that no loss is
 * missing of which the checkpoints know. Throws CodedError "ENOACCOUNTS" when there are none, "EUNREADABLE" when a file cannot be read, and
 * those of the two formats for a newer version.
 */
export async function readAccounts(folder: string): Promise<WrittenAccounts> {
  const damaged: string[] = [];
  const ofFiles = await readCheckpoints(folder, damaged);
  const newest = ofFiles ?? (await noCheckpointsYet(folder));
  const journals = await readCursors(folder, damaged);
  const buffers = await readBuffers(dirname(folder), damaged);
  if (ofFiles === undefined && journals.length + buffers.length === 0) throw noAccounts(folder);
  const losses = new Map<number, JournaledLoss>();
  // The newer file first: it may become the older one in between.
  const current = await readIfThere(join(folder, LOSSES_FILE));
  const previous = await readIfThere(join(folder, LOSSES_PREVIOUS_FILE));
  const journal = decodeJournal({ previous, current }, newest.checkpoints.losses);
  for (const one of journal.losses) losses.set(one.number, one);
  return { ...newest, losses, journals, buffers, damaged: [...damaged, ...journal.damaged] };
}

/** Undefined: there are none. */
async function readCheckpoints(folder: string, damaged: string[]) {
  // Between two renames there is no newest file, and the previous one is the newest.
  for (const name of [CURRENT_FILE, PREVIOUS_FILE, CURRENT_FILE]) {
    const path = join(folder, name);
    try {
      const { mtimeMs: writtenAtMs } = await stat(path);
      return { checkpoints: decodeCheckpoints(await readFile(path), path), writtenAtMs };
    } catch (error) {
      if (errorCode(error) === "ENOENT") continue;
      if (errorCode(error) !== "ECHECKPOINT_DAMAGED") throw cannotRead("checkpoints", path, error);
      // The newest is looked at twice.
      if (!damaged.includes(errorMessage(error))) damaged.push(errorMessage(error));
    }
  }
  if (damaged.length > 0) throw new CodedError("ENOACCOUNTS", `Cannot audit: ${damaged.join("; ")}`);
  return undefined;
}

/** An agent that ships no file writes its first checkpoints when it ends, or loses something. */
async function noCheckpointsYet(
  folder: string,
): Promise<Pick<WrittenAccounts, "checkpoints" | "writtenAtMs">> {
  const stats = await stat(folder).catch(() => undefined);
  if (stats === undefined) throw noAccounts(folder);
  const checkpoints = {
    records: [],
    entries: new Map(),
    removed: newRemovedSums(),
    losses: 0,
    isClosed: false,
  };
  return { checkpoints, writtenAtMs: stats.mtimeMs };
}

function noAccounts(folder: string): CodedError {
  return new CodedError("ENOACCOUNTS", `Cannot audit: there are no checkpoints in ${folder}`);
}

async function readIfThere(path: string): Promise<JournalFile> {
  try {
    return { path, bytes: await readFile(path) };
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { path, bytes: Buffer.alloc(0) };
    throw cannotRead("loss records", path, error);
  }
}
