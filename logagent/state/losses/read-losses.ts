import { join } from "node:path";
import { errorCode } from "../../../base/errors.ts";
import { readWholeFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { readError } from "../checkpoints/checkpoint-file.ts";
import { decodeLosses, type JournaledLoss, type JournalFile } from "./loss-codec.ts";

export const LOSSES_FILE = "losses.jsonl";
export const LOSSES_PREVIOUS_FILE = "losses.previous.jsonl";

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

/**
 * The losses that an account up to number `last` includes, oldest first. Any other was written just before a crash, and the next run
 * has reported its bytes again.
 */
export function chainOf(losses: Iterable<JournaledLoss>, last: number): readonly JournaledLoss[] {
  const byNumber = new Map(Array.from(losses, (loss) => [loss.number, loss]));
  const chain: JournaledLoss[] = [];
  for (let loss = byNumber.get(last); loss !== undefined; loss = byNumber.get(loss.after)) {
    chain.push(loss);
    // A forward link means corruption, and could cause an infinite loop.
    if (loss.after >= loss.number) break;
  }
  return chain.reverse();
}

export async function readJournalFile(disk: Disk, path: string): Promise<JournalFile> {
  try {
    return { path, bytes: await readWholeFile(disk, path) };
  } catch (error) {
    if (errorCode(error) === "ENOENT") return { path, bytes: Buffer.alloc(0) };
    throw readError("loss records", path, error);
  }
}
