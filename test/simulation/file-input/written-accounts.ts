import { errorCode } from "../../../base/errors.ts";
import { readWholeFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { audit } from "../../../logagent/cli/audit/audit.ts";
import { decodeCheckpoints } from "../../../logagent/state/checkpoints/checkpoint-codec.ts";
import { CURRENT_FILE, PREVIOUS_FILE } from "../../../logagent/state/checkpoints/checkpoint-file.ts";
import { decodeJournal } from "../../../logagent/state/losses/loss-codec.ts";
import { LOSSES_FILE, LOSSES_PREVIOUS_FILE } from "../../../logagent/state/losses/loss-journal.ts";
import { checkInvariant } from "../../support/simulation/violation.ts";

/** What is on the agent's disk adds up, wherever it ended. `mayRepeatLoss`: positions have vanished, so a removed record may come back. */
export async function checkWritten(
  disk: Disk,
  folder: string,
  { mayRepeatLoss = false } = {},
): Promise<void> {
  const read = (name: string) => readIfThere(disk, `${folder}/${name}`);
  const newest = (await read(CURRENT_FILE)) ?? (await read(PREVIOUS_FILE));
  if (newest === undefined) return;
  const checkpoints = decodeCheckpoints(newest, folder);
  const bytes = (await read(LOSSES_FILE)) ?? Buffer.alloc(0);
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
    "what is written adds up",
    problems.every((problem) => mayRepeatLoss && problem.includes("loss record")),
    () => `${problems.join("\n")}; journal: ${JSON.stringify(losses)}`,
  );
}

async function readIfThere(disk: Disk, path: string): Promise<Buffer | undefined> {
  try {
    return await readWholeFile(disk, path);
  } catch (error) {
    if (errorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}
