import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { errorCode } from "../../../base/errors.ts";
import { decodeLosses, type JournaledLoss } from "./loss-codec.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE } from "./loss-journal.ts";

/** The intact loss records on disk, while the agent may be writing more. */
export async function readLosses(folder: string): Promise<readonly JournaledLoss[]> {
  const losses = new Map<number, JournaledLoss>();
  // The current file comes first, because it may be rotated in between.
  for (const path of [join(folder, LOSSES_FILE), join(folder, LOSSES_PREVIOUS_FILE)]) {
    try {
      for (const loss of decodeLosses(await readFile(path), path).losses) losses.set(loss.number, loss);
    } catch (error) {
      if (errorCode(error) !== "ENOENT") throw error;
    }
  }
  return [...losses.values()];
}
