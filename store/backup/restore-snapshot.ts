import { lookup } from "node:dns/promises";
import { readdir, rm } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { pino } from "pino";
import { CodedError, errorCode } from "../../base/errors.ts";
import { lockFolder } from "../../base/fs/folder-lock.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { systemRandom } from "../../base/random.ts";
import { type BootstrapIdentity, type NewClusterConfig, newIdentity } from "../membership/bootstrap.ts";
import { setUpWalDir } from "../wal/wal-dir.ts";
import { MEMBER_FOLDER, UNFINISHED_FOLDER } from "./data-folder.ts";
import { restoredPosition, writeMemberFolder } from "./member-folder.ts";
import { openSnapshotFile } from "./snapshot-file.ts";

export interface RestoreOptions {
  /** The snapshot file. */
  readonly path: string;
  /** Must be missing or empty. */
  readonly dataFolder: string;
  /** --wal-dir. */
  readonly walDir?: string | undefined;
  /** The new cluster, and this member's place in it. */
  readonly cluster: NewClusterConfig;
  readonly skipHashCheck: boolean;
  /** Reports corruption that `skipHashCheck` lets through. Without this callback, such a file is rejected. */
  readonly onDamage?: (sentence: string) => void;
  /** If positive, the revision is increased by this much, and all earlier revisions are marked as compacted. */
  readonly bumpRevision: number;
  readonly signal: AbortSignal;
}

export interface Restored extends BootstrapIdentity {
  readonly revision: number;
}

/**
 * Creates the data folder for one member of a new cluster from a snapshot. `member` appears only once everything is
 * durable, and the folder is left empty on failure. Throws CodedError.
 */
export async function restoreSnapshot(options: RestoreOptions): Promise<Restored> {
  const { dataFolder, signal } = options;
  const identity = await newIdentity(options.cluster, {
    lookup: async (host) => (await lookup(host)).address,
    signal,
  });
  await requireEmpty(dataFolder);
  await using _lock = await lockFolder(dataFolder);
  const unfinished = join(dataFolder, UNFINISHED_FOLDER);
  try {
    // From here on, no store will bootstrap in this folder.
    await nodeDisk.makeFolder(unfinished);
    const revision = await writeRestored(unfinished, identity, options);
    await setUpWalDir(join(unfinished, "wal"), {
      walDir: options.walDir,
      disk: nodeDisk,
      random: systemRandom,
    });
    await nodeDisk.rename(unfinished, join(dataFolder, MEMBER_FOLDER));
    await nodeDisk.syncFolder(dataFolder);
    await nodeDisk.syncFolder(dirname(resolve(dataFolder))).catch((error: unknown) => {
      // If the parent is unreadable, we didn't create it or the data folder, so there is nothing to sync.
      if (errorCode(error) !== "EACCES") throw error;
    });
    return { ...identity, revision };
  } finally {
    await rm(unfinished, { recursive: true, force: true });
  }
}

async function writeRestored(
  folder: string,
  identity: BootstrapIdentity,
  options: RestoreOptions,
): Promise<number> {
  const { path, skipHashCheck, bumpRevision, onDamage, signal } = options;
  const hash = skipHashCheck ? "ignored" : "required";
  await using content = await openSnapshotFile(path, { hash, scratchFolder: folder, onDamage, signal });
  const { clusterId, memberId, members } = identity;
  const member = {
    content,
    identity: { clusterId, memberId },
    membership: { members, removed: new Set<bigint>() },
    position: restoredPosition(members.length),
    bumpRevision,
    signal,
  };
  // Opening a new WAL produces no warnings.
  const logger = pino({ enabled: false });
  return await writeMemberFolder(folder, member, { disk: nodeDisk, random: systemRandom, logger });
}

async function requireEmpty(folder: string): Promise<void> {
  const isEmpty = await readdir(folder).then(
    (names) => names.length === 0,
    (error: unknown) => errorCode(error) === "ENOENT",
  );
  if (!isEmpty)
    throw new CodedError("EFOLDER", `data-dir ${JSON.stringify(folder)} not empty or could not be read`);
}
