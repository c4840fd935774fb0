import { join } from "node:path";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import { AppliedIndex } from "../apply/applied-index.ts";
import { LmdbBackend } from "../backend/lmdb-backend.ts";
import { writeLogId } from "../backend/log-id.ts";
import type { Backend } from "../backend/port.ts";
import { readConfState, writeConfState } from "../membership/conf-state-record.ts";
import { MemberTable } from "../membership/member-table.ts";
import { type Entry, type EntryId, type HardState, NONE } from "../raft/types.ts";
import { Wal, type WalIdentity } from "../wal/wal.ts";
import type { Content } from "./content.ts";
import type { Roster } from "./etcd-members.ts";
import { type ImportOptions, importContent } from "./import-content.ts";

/** Of the log's first segments. The store goes on with segments of its own size. */
const SEGMENT_BYTES = 1024 * 1024;

/** Where a member stands in the log of its cluster. */
export interface LogPosition {
  /** The content is the state after this entry. */
  readonly applied: EntryId;
  readonly hardState: HardState;
  /** Those behind `applied`. */
  readonly entries: readonly Entry[];
}

export interface FolderPorts {
  readonly disk: Disk;
  readonly random: Random;
  readonly logger: Logger;
}

export interface NewMember extends ImportOptions {
  readonly content: Content;
  readonly identity: WalIdentity;
  readonly roster: Roster;
  readonly position: LogPosition;
}

/**
 * Where a restored cluster begins: one entry behind those that name its members. A member that was started without the backup has
 * only those. So it is behind, and gets the state from the leader. (In etcd it would stay empty, and count as up to date.)
 */
export function restoredPosition(memberCount: number): LogPosition {
  const applied = { index: memberCount + 1, term: 2 };
  return { applied, hardState: { term: applied.term, vote: NONE, commit: applied.index }, entries: [] };
}

/** Writes backend and log of a member into a new folder, durably. Returns the revision. Throws as {@link importContent} does. */
export async function writeMemberFolder(
  folder: string,
  member: NewMember,
  ports: FolderPorts,
): Promise<number> {
  await ports.disk.makeFolder(folder);
  const backend = await LmdbBackend.open(join(folder, "db"));
  try {
    const revision = await importContent(member.content, backend, member);
    writeRoster(backend, member.roster);
    const { index, term } = member.position.applied;
    new AppliedIndex(backend).advance(index, term);
    writeLogId(backend, await writeLog(join(folder, "wal"), member, ports));
    await backend.commit();
    await ports.disk.syncFolder(folder);
    return revision;
  } finally {
    await backend.close();
  }
}

function writeRoster(backend: Backend, { members, removed }: Roster): void {
  const table = new MemberTable(backend);
  for (const id of removed) table.apply({ kind: "remove", id });
  for (const member of members) table.apply({ kind: "add", member, learnersMax: 0 });
  writeConfState(backend, {
    ...readConfState(backend),
    voters: members.filter(({ isLearner }) => !isLearner).map(({ id }) => id),
    learners: members.filter(({ isLearner }) => isLearner).map(({ id }) => id),
  });
}

/** Returns the id of the log. */
async function writeLog(
  folder: string,
  { identity, position }: NewMember,
  ports: FolderPorts,
): Promise<bigint> {
  const { applied, hardState, entries } = position;
  const after = { index: 0, term: 0 };
  const opened = await Wal.open({ ...ports, folder, identity, after, segmentBytes: SEGMENT_BYTES });
  await using wal = opened.wal;
  await wal.reset({ to: applied, hardState: { ...hardState, commit: applied.index } });
  if (entries.length > 0) await wal.append({ hardState, entries });
  return opened.logId;
}
