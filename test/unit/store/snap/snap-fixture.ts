import { join } from "node:path";
import { pino } from "pino";
import type { Disk } from "../../../../base/fs/disk.ts";
import { AppliedIndex, readSnapshotMeta } from "../../../../store/apply/applied-index.ts";
import type { Backend } from "../../../../store/backend/backend.ts";
import { writeLogId } from "../../../../store/backend/log-id.ts";
import { writeConfState } from "../../../../store/membership/conf-state-record.ts";
import type { ConfState, EntryId, SnapshotMeta } from "../../../../store/raft/types.ts";
import { recoverSnapshot } from "../../../../store/snap/recover-snapshot.ts";
import { type LocalSnapshot, SnapshotFolder } from "../../../../store/snap/snapshot-folder.ts";
import { type OpenedWal, readWalStart, Wal } from "../../../../store/wal/wal.ts";
import { MemBackend, type MemFile } from "../../../support/fakes/mem-backend.ts";
import { seededRandom } from "../../../support/simulation/seeded-random.ts";

export const logger = pino({ level: "silent" });
export const SNAP = "/data/snap";
const WAL = "/data/wal";
const { signal } = new AbortController();

export const CONF: ConfState = {
  voters: [1n, 0xffff_ffff_ffff_fff0n],
  votersOutgoing: [],
  learners: [7n],
  learnersNext: [],
  autoLeave: false,
};

/** Commits a state that has applied up to the given entry. */
export async function writeState(backend: Backend, { index, term }: EntryId, text: string): Promise<void> {
  new AppliedIndex(backend).advance(index, term);
  writeConfState(backend, CONF);
  backend.put("key", Buffer.from("state"), Buffer.from(text));
  await backend.commit();
}

export function stateOf(backend: Backend): string | undefined {
  const value = backend.get("key", Buffer.from("state"));
  return value === undefined ? undefined : Buffer.from(value).toString();
}

export function openFolder(disk: Disk, backend: Backend, folder = SNAP): Promise<SnapshotFolder> {
  return SnapshotFolder.open({ disk, folder, backend, readMeta: readSnapshotMeta, logger });
}

/** Creates a snapshot on another member. */
export async function foreignSnapshot(
  disk: Disk,
  upTo: EntryId,
  text: string,
): Promise<{ readonly meta: SnapshotMeta; readonly made: LocalSnapshot; readonly content: Uint8Array }> {
  const backend = new MemBackend({ disk });
  writeLogId(backend, 999n);
  await writeState(backend, upTo, text);
  const made = await (await openFolder(disk, backend, "/other/snap")).create({ signal });
  return { meta: made.meta, made, content: await collect(made.open()) };
}

export async function collect(body: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of body) chunks.push(chunk);
  return Buffer.concat(chunks);
}

export async function* inChunks(content: Uint8Array, size = 700): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < content.length; at += size) yield content.slice(at, at + size);
}

export interface StartedMember {
  readonly backend: MemBackend;
  readonly snapshots: SnapshotFolder;
  readonly opened: OpenedWal;
}

/** Starts a member: opens its backend, snapshot folder and WAL in the production order. */
export async function startMember(disk: Disk, file: MemFile): Promise<StartedMember> {
  const backend = new MemBackend({ file, disk });
  const snapshots = await openFolder(disk, backend);
  const walStart = await readWalStart({ disk, folder: WAL });
  await recoverSnapshot({ snapshots, walStart, backend, readMeta: readSnapshotMeta });
  const { index, term } = readSnapshotMeta(backend);
  const opened = await Wal.open({
    disk,
    folder: WAL,
    logger,
    random: seededRandom(5),
    identity: { clusterId: 1n, memberId: 1n },
    after: { index, term },
    segmentBytes: 4096,
  });
  return { backend, snapshots, opened };
}

export function snapPath(name: string): string {
  return join(SNAP, name);
}
