import { join } from "node:path";
import { CodedError, errorCode, errorMessage, fileProblem } from "../../../base/errors.ts";
import { readWholeFile, writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { newRemovedTotals } from "./account.ts";
import { type CheckpointContent, decodeCheckpoints } from "./checkpoint-codec.ts";

export const CURRENT_FILE = "checkpoints";
export const PREVIOUS_FILE = "checkpoints.previous";

const EMPTY_CONTENT: CheckpointContent = {
  files: [],
  entries: new Map(),
  removed: newRemovedTotals(),
  losses: 0,
  isClosed: true,
};

/**
 * Reads the current checkpoint file, or the previous one if that is missing or corrupt. `isLost`: files existed, but
 * all were corrupt. Throws CodedError "ECHECKPOINT_VERSION" for a newer format, and "EUNREADABLE" for an I/O error.
 */
export async function readNewest(options: {
  readonly folder: string;
  readonly disk: Disk;
  readonly logger: Logger;
}): Promise<{ readonly content: CheckpointContent; readonly isLost: boolean }> {
  const { folder, disk, logger } = options;
  let damaged = 0;
  for (const name of [CURRENT_FILE, PREVIOUS_FILE]) {
    const path = join(folder, name);
    try {
      const content = decodeCheckpoints(await readWholeFile(disk, path), path);
      if (damaged === 0) return { content, isLost: false };
      logger.warn({ path }, "falling back to the previous checkpoints; some lines will be resent");
      // More may have been sent since the previous file was written.
      return { content: { ...content, isClosed: false }, isLost: false };
    } catch (error) {
      if (errorCode(error) === "ENOENT") continue;
      if (errorCode(error) !== "ECHECKPOINT_DAMAGED") throw readError("checkpoints", path, error);
      damaged += 1;
      logger.error({ path, reason: errorMessage(error) }, "checkpoints are damaged");
    }
  }
  if (damaged > 0) logger.error({ folder }, "no checkpoints can be used; every file is read again");
  return { content: EMPTY_CONTENT, isLost: damaged > 0 };
}

/** Renames the current checkpoint file to the previous one, and writes a new one. */
export async function writeNewest(disk: Disk, folder: string, content: readonly Buffer[]): Promise<void> {
  const path = join(folder, CURRENT_FILE);
  try {
    await disk.rename(path, join(folder, PREVIOUS_FILE));
  } catch (error) {
    // After a failed write there is no current file, and the previous one is still the newest.
    if (errorCode(error) !== "ENOENT") throw error;
  }
  await writeFileAtomically(disk, path, content);
}

/** Wraps an I/O error (not corruption) with the path and kind of the file, which the system error lacks. */
export function readError(
  what: "checkpoints" | "loss records" | "skipped ranges" | "disk buffer",
  path: string,
  error: unknown,
): CodedError<string> {
  if (error instanceof CodedError) return error;
  return new CodedError("EUNREADABLE", `Cannot read ${what} ${path}: ${fileProblem(error)}`, {
    cause: error,
  });
}
