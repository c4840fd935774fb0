import { join } from "node:path";
import type { Disk } from "../../../base/fs/disk.ts";
import { decodeLosses, type JournaledLoss } from "./loss-codec.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE, readJournalFile } from "./loss-journal.ts";

/** The intact loss records on disk, while the agent may be writing more. */
export async function readLosses({
  disk,
  folder,
}: {
  readonly disk: Disk;
  readonly folder: string;
}): Promise<readonly JournaledLoss[]> {
  const losses = new Map<number, JournaledLoss>();
  // The current file comes first, because it may be rotated in between.
  for (const path of [join(folder, LOSSES_FILE), join(folder, LOSSES_PREVIOUS_FILE)]) {
    const { bytes } = await readJournalFile(disk, path);
    for (const loss of decodeLosses(bytes, path).losses) losses.set(loss.number, loss);
  }
  return [...losses.values()];
}
