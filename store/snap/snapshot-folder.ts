import { dirname, join } from "node:path";
import { ByteSemaphore } from "../../base/async/byte-semaphore.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import type { Disk } from "../../base/fs/disk.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Backend } from "../backend/backend.ts";
import { removeLogId } from "../backend/log-id.ts";
import { idText } from "../raft/id-text.ts";
import type { EntryId, SnapshotMeta } from "../raft/types.ts";
import { hex64 } from "../wal/format.ts";
import { readFileStream, writeFileStream } from "./file-stream.ts";

/** Concurrent outgoing snapshots. Further `create` calls wait. */
const OUTGOING_MAX = 2;
/** Snapshots that are being received or await installation. Further ones are rejected. */
const RECEIVED_MAX = 2;

/** Reads the applied entry and the configuration from a backend. */
export type ReadSnapshotMeta = (content: Pick<Backend, "get">) => SnapshotMeta;

export interface SnapshotFolderOptions {
  readonly disk: Disk;
  /** Created if missing. Unrecognized files in it are deleted. */
  readonly folder: string;
  readonly backend: Pick<Backend, "copy" | "openCopy">;
  readonly readMeta: ReadSnapshotMeta;
  readonly logger: Logger;
}

/** A temporary copy of the local backend, to send to a follower. */
export interface LocalSnapshot {
  readonly meta: SnapshotMeta;
  readonly bytes: number;
  /** Streams the content from the start. The caller owns the chunks. */
  open(): AsyncIterable<Uint8Array>;
  /** Idempotent. */
  remove(): Promise<void>;
}

/**
 * Manages snapshot files. An outgoing copy of the backend is `<number>.send`. An incoming one is
 * `<index>-<term>.<number>.part` until it is complete, verified and synced, and then `<index>-<term>.db`. Recovery
 * depends on when the crash happened:
 *
 * 1. While creating or sending: the `.send` is removed.
 * 2. While receiving or verifying: the `.part` and its LMDB lock file are removed.
 * 3. Between the rename and the directory sync: same as 2 or 4.
 * 4. Before the WAL is reset: the `.db` is stale, and is removed.
 * 5. After the WAL is reset, before the backend is replaced: recoverSnapshot() installs the `.db`.
 * 6. After the backend is replaced: any remaining `.db` is stale, and is removed.
 */
export class SnapshotFolder {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #backend: SnapshotFolderOptions["backend"];
  readonly #readMeta: ReadSnapshotMeta;
  readonly #logger: Logger;
  readonly #outgoingSlots = new ByteSemaphore(OUTGOING_MAX);
  readonly #received = new Map<string, EntryId>();
  /** Paths that are being received or removed. */
  readonly #changing = new Set<string>();
  #nextNumber = 1;

  private constructor(options: SnapshotFolderOptions) {
    this.#disk = options.disk;
    this.#folder = options.folder;
    this.#backend = options.backend;
    this.#readMeta = options.readMeta;
    this.#logger = options.logger;
  }

  /** Removes temporary files. Complete received snapshots are left for {@link recoverSnapshot}. */
  static async open(options: SnapshotFolderOptions): Promise<SnapshotFolder> {
    const { disk, folder } = options;
    await disk.makeFolder(folder);
    await disk.syncFolder(dirname(folder));
    const snapshots = new SnapshotFolder(options);
    for (const name of await disk.list(folder)) {
      const id = parseSnapshotName(name);
      if (id === undefined) await disk.remove(join(folder, name));
      else snapshots.#received.set(join(folder, name), id);
    }
    await disk.syncFolder(folder);
    return snapshots;
  }

  /**
   * Durably stores an incoming snapshot and returns its path. The transport verifies integrity, and this verifies that
   * the content matches `meta`. Leaves no file on failure. Throws CodedError: ESNAPSHOT for a mismatch or too many
   * snapshots, EFORMAT for a newer format.
   */
  async receive(meta: SnapshotMeta, body: AsyncIterable<Uint8Array>): Promise<string> {
    const path = join(this.#folder, formatSnapshotName(meta));
    const count = new Set([...this.#received.keys(), ...this.#changing]).size;
    if (count >= RECEIVED_MAX) {
      throw new CodedError(
        "ESNAPSHOT",
        `Cannot receive snapshot ${path}: ${count} snapshots are already pending, the limit is ${RECEIVED_MAX}`,
      );
    }
    if (this.#changing.has(path)) {
      throw new CodedError(
        "ESNAPSHOT",
        `Cannot receive snapshot ${path}: it is already being received from another member`,
      );
    }
    const part = path.replace(/db$/, `${this.#nextNumber++}.part`);
    this.#changing.add(path);
    try {
      await writeFileStream(this.#disk, part, body);
      await this.#verifyAndDetach(part, meta);
      await this.#disk.rename(part, path);
      await this.#disk.syncFolder(this.#folder);
      this.#received.set(path, { index: meta.index, term: meta.term });
      return path;
    } catch (error) {
      await this.#removeFiles(part);
      throw error;
    } finally {
      this.#changing.delete(path);
    }
  }

  /** Removes a received snapshot that won't be installed, unless the same one is being received again. */
  async discard(id: EntryId): Promise<void> {
    const path = join(this.#folder, formatSnapshotName(id));
    if (!this.#received.has(path) || this.#changing.has(path)) return;
    this.#received.delete(path);
    this.#changing.add(path);
    try {
      await this.#disk.remove(path);
      await this.#disk.syncFolder(this.#folder);
    } finally {
      this.#changing.delete(path);
    }
  }

  /** Returns the path of the received snapshot that ends at this entry, if any. */
  find(id: EntryId): string | undefined {
    const path = join(this.#folder, formatSnapshotName(id));
    return this.#received.has(path) ? path : undefined;
  }

  /** Removes all received snapshots up to `index`, installed or not. */
  async removeUpTo(index: number): Promise<void> {
    const names = await this.#disk.list(this.#folder);
    for (const [path, id] of this.#received) {
      if (id.index > index) continue;
      this.#received.delete(path);
      if (names.includes(formatSnapshotName(id))) await this.#disk.remove(path);
    }
    await this.#disk.syncFolder(this.#folder);
  }

  /** Copies the backend's committed state, after waiting for a free slot. The caller must `remove()` the result. */
  async create(options: { readonly signal: AbortSignal }): Promise<LocalSnapshot> {
    await this.#outgoingSlots.acquire(1, options);
    const path = join(this.#folder, `${this.#nextNumber++}.send`);
    let removed: Promise<void> | undefined;
    const remove = () => {
      removed ??= this.#removeFiles(path).finally(() => this.#outgoingSlots.release(1));
      return removed;
    };
    try {
      await this.#backend.copy(path);
      const meta = await this.#readFileMeta(path);
      const bytes = await this.#sizeOf(path);
      return { meta, bytes, open: () => readFileStream(this.#disk, path, bytes), remove };
    } catch (error) {
      await remove();
      throw error;
    }
  }

  /** Verifies the file against the announced metadata, and clears the sender's WAL id from it. */
  async #verifyAndDetach(path: string, { index, term, confState }: SnapshotMeta): Promise<void> {
    const copy = await this.#backend.openCopy(path);
    try {
      const found = this.#readMeta(copy);
      const expected = describe({ index, term, confState });
      if (describe(found) !== expected) {
        throw new CodedError(
          "ESNAPSHOT",
          `Cannot receive snapshot ${path}: it contains ${describe(found)}, expected ${expected}`,
        );
      }
      removeLogId(copy);
      await copy.commit();
    } finally {
      await copy.close();
    }
  }

  async #readFileMeta(path: string): Promise<SnapshotMeta> {
    const copy = await this.#backend.openCopy(path);
    try {
      return this.#readMeta(copy);
    } finally {
      await copy.close();
    }
  }

  async #sizeOf(path: string): Promise<number> {
    const file = await this.#disk.open(path, { create: false });
    try {
      return await file.size();
    } finally {
      await file.close();
    }
  }

  /** Never throws. Leftovers are removed at the next startup. */
  async #removeFiles(path: string): Promise<void> {
    try {
      const names = await this.#disk.list(this.#folder);
      for (const name of names) {
        if (join(this.#folder, name).startsWith(path)) await this.#disk.remove(join(this.#folder, name));
      }
    } catch (error) {
      this.#logger.warn({ path, reason: errorMessage(error) }, "could not remove a snapshot's file");
    }
  }
}

function describe({ index, term, confState }: SnapshotMeta): string {
  const ids = (list: readonly bigint[]) => list.map(idText).join(" ");
  const { voters, votersOutgoing, learners, learnersNext, autoLeave } = confState;
  const lists = [voters, votersOutgoing, learners, learnersNext].map(ids).join(" | ");
  return `entry ${index} of term ${term} with members ${lists}${autoLeave ? ", leaving a joint configuration" : ""}`;
}

/** The file name of a received snapshot: the index and term of its last entry, as 16 hex digits each. */
function formatSnapshotName({ index, term }: EntryId): string {
  return `${hex64(index)}-${hex64(term)}.db`;
}

/** Returns undefined if `name` isn't the name of a received snapshot. */
function parseSnapshotName(name: string): EntryId | undefined {
  const match = /^([0-9a-f]{16})-([0-9a-f]{16})\.db$/.exec(name);
  if (match === null) return undefined;
  return { index: Number.parseInt(match[1] ?? "", 16), term: Number.parseInt(match[2] ?? "", 16) };
}
