import { errorCode } from "../../../base/errors.ts";
import { readWholeFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { audit } from "../../../logagent/cli/audit/audit.ts";
import {
  type CheckpointContent,
  decodeCheckpoints,
} from "../../../logagent/state/checkpoints/checkpoint-codec.ts";
import { CURRENT_FILE, PREVIOUS_FILE } from "../../../logagent/state/checkpoints/checkpoint-file.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import { decodeJournal } from "../../../logagent/state/losses/loss-codec.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE, readLosses } from "../../../logagent/state/losses/read-losses.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";

/** File id → offset, in the newest checkpoint file. */
export async function writtenOffsets(disk: Disk, folder: string): Promise<ReadonlyMap<string, number>> {
  const checkpoints = await readCheckpoints(disk, folder);
  return new Map(checkpoints?.files.map(({ id, offset }) => [id, offset]));
}

export function writtenLosses(disk: Disk, folder: string): Promise<readonly LossRecord[]> {
  return readLosses({ disk, folder });
}

/** Checks that `logagent audit` finds no problem in a data directory. */
export async function checkWritten(disk: Disk, folder: string): Promise<void> {
  const checkpoints = await readCheckpoints(disk, folder);
  if (checkpoints === undefined) return;
  const bytes = (await readIfThere(disk, `${folder}/${LOSSES_FILE}`)) ?? Buffer.alloc(0);
  const { losses, damaged } = decodeJournal(
    {
      previous: { path: LOSSES_PREVIOUS_FILE, bytes: Buffer.alloc(0) },
      current: { path: LOSSES_FILE, bytes },
    },
    checkpoints.losses,
  );
  const byNumber = new Map(losses.map((loss) => [loss.number, loss]));
  const { problems } = audit(
    { checkpoints, losses: byNumber, damaged, writtenAtMs: 0 },
    { locations: new Map(), hasAgent: true },
  );
  checkInvariant(
    "the audit finds no problem",
    problems.length === 0,
    () => `${problems.join("\n")}; journal: ${JSON.stringify(losses)}`,
  );
}

async function readCheckpoints(disk: Disk, folder: string): Promise<CheckpointContent | undefined> {
  const read = (name: string) => readIfThere(disk, `${folder}/${name}`);
  const newest = (await read(CURRENT_FILE)) ?? (await read(PREVIOUS_FILE));
  return newest === undefined ? undefined : decodeCheckpoints(newest, folder);
}

async function readIfThere(disk: Disk, path: string): Promise<Buffer | undefined> {
  try {
    return await readWholeFile(disk, path);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}
