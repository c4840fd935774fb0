import { rm } from "node:fs/promises";
import { join } from "node:path";
import { CodedError } from "../../base/errors.ts";
import { tryFlock } from "../../base/fs/flock.ts";
import { findMember } from "../membership/types.ts";
import { idText } from "../raft/id-text.ts";
import { openBolt } from "./bolt-reader.ts";
import { type Content, readBucket } from "./content.ts";
import { KEPT_FOLDER, MEMBER_FOLDER, namesIn, rename, UNFINISHED_FOLDER } from "./data-folder.ts";
import { EtcdLog } from "./etcd-log.ts";
import { readEtcdMembership } from "./etcd-members.ts";
import { EtcdWalReader } from "./etcd-wal.ts";
import { isAuthEnabled } from "./import-content.ts";
import { type FolderDeps, type NewMember, restoredPosition, writeMemberFolder } from "./member-folder.ts";
import { openReadOnly } from "./read-only-file.ts";

const WAL_NAME = /^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/;

/** Runs the three steps described in take-over.ts. Throws CodedError with only the reason; the caller adds context. */
export async function convertEtcdFolder(
  dataFolder: string,
  deps: FolderDeps & { readonly walFolder: string },
): Promise<void> {
  const { disk, logger } = deps;
  const unfinished = join(dataFolder, UNFINISHED_FOLDER);
  await using database = await openReadOnly(join(dataFolder, MEMBER_FOLDER, "snap", "db"));
  // etcd holds a lock on its database while it runs.
  if ((await tryFlock(database.fd, "shared")).kind === "taken") {
    throw new CodedError("ELOCKED", "etcd is still using it. Stop etcd first");
  }
  logger.info({ folder: dataFolder }, "converting etcd data directory");
  await rm(unfinished, { recursive: true, force: true });
  const member = await readMember(await openBolt(database), deps.walFolder, deps);
  const revision = await writeMemberFolder(unfinished, member, deps).catch(async (error: unknown) => {
    await rm(unfinished, { recursive: true, force: true });
    throw error;
  });
  await disk.syncFolder(dataFolder);
  await rename(disk, dataFolder, [MEMBER_FOLDER, KEPT_FOLDER]);
  await rename(disk, dataFolder, [UNFINISHED_FOLDER, MEMBER_FOLDER]);
  logger.info(
    { revision, entriesFromLog: member.position.entries.length, kept: join(dataFolder, KEPT_FOLDER) },
    "converted etcd data directory",
  );
}

async function readMember(content: Content, walFolder: string, deps: FolderDeps): Promise<NewMember> {
  const log = await readLog(content, walFolder, deps);
  const { identity } = log;
  const position = log.position({ isAuthEnabled: await isAuthEnabled(content) });
  const membership = await readEtcdMembership(content);
  if (findMember(membership.members, identity.memberId) === undefined) {
    throw new CodedError(
      "EETCDLOG",
      `its WAL belongs to member ${idText(identity.memberId)}, which is not listed in its database`,
    );
  }
  // The first leader has term 2, so at term 1 the folder is still as etcdutl restored it.
  const isRestored = position.hardState.term === 1 && position.entries.length === 0;
  const begin = isRestored ? restoredPosition(position.applied.index) : position;
  return { content, identity, membership, position: begin, bumpRevision: 0 };
}

async function readLog(content: Content, folder: string, { disk, logger }: FolderDeps): Promise<EtcdLog> {
  const names = (await namesIn(disk, folder)).filter((name) => WAL_NAME.test(name));
  if (names.length === 0) {
    throw new CodedError(
      "ENOENT",
      `no WAL found in ${folder}. If etcd ran with --wal-dir, pass the same flag to logstore. ` +
        `If the WAL is lost, run \`logctl snapshot restore --skip-hash-check ${content.path}\` with a new --data-dir`,
    );
  }
  const meta = await readBucket(content, "meta");
  const [index = 0, term = 0] = ["consistent_index", "term"].map((key) => {
    const value = meta.get(key);
    return value?.length === 8 ? Number(value.readBigUInt64BE()) : 0;
  });
  if (![index, term].every((number) => number > 0 && Number.isSafeInteger(number))) {
    throw new CodedError(
      "EETCDLOG",
      "its database does not record the last applied index and term, which etcd 3.5 and later write when they run",
    );
  }
  const log = new EtcdLog({ index, term });
  const reader = new EtcdWalReader();
  for (const name of names) {
    await using file = await openReadOnly(join(folder, name));
    for await (const record of reader.records(file, { isLast: name === names.at(-1) })) log.replay(record);
    if (reader.tornAt === undefined) continue;
    logger.warn({ path: file.path, offset: reader.tornAt }, "ignored a torn record at the end of etcd's WAL");
  }
  return log;
}
