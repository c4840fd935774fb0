import { open as openFile, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { asBuffer } from "../../base/as-buffer.ts";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { nodeDisk } from "../../base/fs/node-disk.ts";
import { invariant } from "../../base/invariant.ts";
import type { Backend, BackendKey, BackendPair, Bucket } from "./backend.ts";
import { diskFreeBytes, type FreeBytes, requireSpaceForFile, reserveForCommit } from "./disk-space.ts";
import { checkFormatVersion } from "./format.ts";
import type { CheckedFile } from "./lmdb-check.ts";
import { LmdbDefrag, removeDefragFiles } from "./lmdb-defrag.ts";
import {
  copyBorrowed,
  type LmdbBucket,
  LmdbEnvironment,
  lockFileOf,
  renewSealOfCopy,
} from "./lmdb-environment.ts";
import { checkLmdbFile, checkRecords, exists } from "./lmdb-file.ts";
import { Overlay, WriteLayer } from "./overlay.ts";

const REPLACED = "the database is being replaced by a snapshot";

/**
 * A Backend in an LMDB file, with one sub-database per bucket. Writes are buffered in an overlay, where reads see them.
 * Each commit is one LMDB transaction, written and synced on LMDB's writer thread.
 */
export class LmdbBackend implements Backend {
  /** The result of the integrity check at open. */
  readonly checked: CheckedFile;
  readonly #path: string;
  readonly #overlay = new Overlay();
  readonly #copies = new Set<Promise<void>>();
  readonly #freeBytes: FreeBytes;
  #env: LmdbEnvironment;
  #defrag: LmdbDefrag | undefined;
  /** Settles after the last requested defragmentation. #nextDefragment is the queued one, if any. */
  #defragmented: Promise<unknown> = Promise.resolve();
  #nextDefragment: Promise<void> | undefined;
  #stopDefragment = new AbortController();
  #commits: Promise<void> = Promise.resolve();
  #isInstalling = false;
  /** Set while the environment is closed for an install. LMDB would crash on a read instead of throwing. */
  #isDetached = false;
  /** A copy removes its lock file on close. */
  #isCopy = false;
  #size: { readonly totalBytes: number; readonly inUseBytes: number };
  #closed: Promise<void> | undefined;

  private constructor(path: string, env: LmdbEnvironment, checked: CheckedFile, freeBytes: FreeBytes) {
    this.checked = checked;
    this.#path = path;
    this.#env = env;
    this.#freeBytes = freeBytes;
    this.#size = env.measure();
  }

  /**
   * Opens or creates the file. Its folder must exist and be locked by this process. Throws CodedError: EFORMAT for a
   * foreign or newer file, EDAMAGED, ENOENT, EACCES, EOPEN.
   */
  static async open(path: string, freeBytes: FreeBytes = diskFreeBytes): Promise<LmdbBackend> {
    return LmdbBackend.#open(path, await checkRecords(path), freeBytes);
  }

  /** Like {@link open}, but accepts records that don't match the seal, and reports them in `checked.mismatch`. */
  static async salvage(path: string): Promise<LmdbBackend> {
    return LmdbBackend.#open(path, await checkLmdbFile(path), diskFreeBytes);
  }

  static async #open(path: string, checked: CheckedFile, freeBytes: FreeBytes): Promise<LmdbBackend> {
    await removeDefragFiles(path);
    if (checked.buckets.size === 0) await requireSpaceForFile(path, 0);
    const env = LmdbEnvironment.open(path, { summaries: checked.buckets });
    const backend = new LmdbBackend(path, env, checked, freeBytes);
    try {
      checkFormatVersion(backend, path);
      // Defragmenting rebuilds the free list. If that fails (ENOSPC), everything but copy() still works.
      if (checked.strayPages > 0) await Promise.allSettled([backend.defragment()]);
      await backend.commit();
      await backend.#seal(checked);
    } catch (error) {
      await backend.#env.close();
      throw error;
    }
    return backend;
  }

  get(bucket: Bucket, key: BackendKey): Uint8Array | undefined {
    const write = this.#overlay.get(bucket, key);
    if (write !== undefined) return write ?? undefined;
    const borrowed = this.#bucket(bucket).getBinaryFast(typeof key === "string" ? key : asBuffer(key));
    return borrowed && copyBorrowed(borrowed);
  }

  range(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined, limit: number): Iterable<BackendPair> {
    const pairs = this.#bucket(bucket).getRange({
      start: asBuffer(from),
      ...(to === undefined ? {} : { end: asBuffer(to) }),
    });
    return this.#overlay.merge(bucket, { from, to }, limit, pairs as Iterable<BackendPair>);
  }

  put(bucket: Bucket, key: BackendKey, value: Uint8Array): void {
    this.#overlay.set(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#overlay.set(bucket, key, null);
  }

  commit(): Promise<void> {
    this.#requireOpen();
    const layer = this.#overlay.freeze();
    this.#commits = this.#commits.then(() => this.#write(layer));
    return this.#commits;
  }

  get pendingBytes(): number {
    return this.#overlay.pendingBytes;
  }

  size(): { readonly totalBytes: number; readonly inUseBytes: number } {
    return this.#size;
  }

  async copy(path: string): Promise<void> {
    this.#requireOpen();
    if (await exists(path)) {
      throw new CodedError("EEXIST", `Cannot copy backend to ${path}: the file already exists`);
    }
    await requireSpaceForFile(path, this.#size.inUseBytes);
    this.#requireOpen();
    // Runs in a read transaction on the libuv pool, so it sees the last commit and doesn't block writers.
    const copying = this.#env.root.backup(path, true).then(() => renewSealOfCopy(path));
    this.#copies.add(copying);
    await copying.finally(() => this.#copies.delete(copying));
  }

  async openCopy(path: string): Promise<Backend> {
    if (!(await exists(path))) throw new CodedError("ENOENT", `Cannot open backend ${path}: no such file`);
    const copy = await LmdbBackend.open(path);
    copy.#isCopy = true;
    return copy;
  }

  async install(path: string): Promise<void> {
    this.#requireOpen();
    this.#isInstalling = true;
    this.#overlay.discardPending();
    await this.#cancelDefragment(REPLACED);
    await this.#commits;
    await Promise.allSettled(this.#copies);
    const checked = await checkRecords(path);
    // Keep the old file open, so that its blocks are freed by the async close and not on the main thread.
    const old = await openFile(this.#path);
    try {
      this.#isDetached = true;
      await this.#env.close();
      await rm(lockFileOf(this.#path), { force: true });
      await rename(path, this.#path);
      await nodeDisk.syncFolder(dirname(this.#path));
      await nodeDisk.syncFolder(dirname(path));
    } finally {
      await old.close();
    }
    this.#env = LmdbEnvironment.open(this.#path, { summaries: checked.buckets });
    this.#isDetached = false;
    checkFormatVersion(this, this.#path);
    this.#size = this.#env.measure();
    this.#commits = this.#seal(checked);
    await this.#commits;
    this.#isInstalling = false;
  }

  async defragment(): Promise<void> {
    if (this.#isInstalling) throw this.#defragmentError(new CodedError("ECANCELED", REPLACED));
    this.#requireOpen();
    const { signal } = this.#stopDefragment;
    // Queue another run, because a running one has already copied keys that were deleted since it started.
    this.#nextDefragment ??= this.#defragmented.then(() => {
      this.#nextDefragment = undefined;
      return this.#defragment(signal).catch((error: unknown) => Promise.reject(this.#defragmentError(error)));
    });
    this.#defragmented = Promise.allSettled([this.#nextDefragment]);
    return this.#nextDefragment;
  }

  close(): Promise<void> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<void> {
    try {
      await this.#cancelDefragment("the member is stopping");
      await this.#commits;
      await Promise.allSettled(this.#copies);
    } finally {
      await this.#env.close();
      if (this.#isCopy) await rm(lockFileOf(this.#path), { force: true });
    }
  }

  async #defragment(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    // Keep the old file open, so that its blocks are freed by the async close and not on the main thread.
    await using _held = await openFile(this.#path);
    const old = this.#env;
    const defrag = await LmdbDefrag.begin(this.#path, old, this.#freeBytes);
    this.#defrag = defrag;
    try {
      await defrag.copy(this.#size.totalBytes, { signal });
      // Block later commits during the final phase. Reads see their writes in the overlay.
      const before = this.#commits;
      const finished = before.then(() => defrag.finish({ signal }));
      this.#commits = finished.then(
        (env) => this.#switchTo(env),
        () => before,
      );
      await Promise.all([finished, this.#commits]);
    } finally {
      this.#defrag = undefined;
      if (this.#env !== old) await Promise.allSettled(this.#copies).then(() => old.close());
      await defrag.close();
    }
  }

  /** A failure here is fatal like a failed commit, because it is unknown which file would survive a crash. */
  async #switchTo(env: LmdbEnvironment): Promise<void> {
    this.#env = env;
    this.#size = env.measure();
    this.#defrag = undefined;
    await nodeDisk.syncFolder(dirname(this.#path));
  }

  async #cancelDefragment(reason: string): Promise<void> {
    this.#stopDefragment.abort(new CodedError("ECANCELED", reason));
    await this.#defragmented;
    this.#stopDefragment = new AbortController();
  }

  #defragmentError(cause: unknown): CodedError {
    const message = `Cannot defragment backend ${this.#path}: ${errorMessage(cause)}`;
    return new CodedError(errorCode(cause) ?? "EIO", message, { cause });
  }

  #requireOpen(): void {
    invariant(this.#closed === undefined && !this.#isInstalling, "the backend is open");
  }

  async #write(layer: WriteLayer): Promise<void> {
    if (!layer.isEmpty) {
      await this.#transact(layer);
      this.#defrag?.mirror(layer);
    }
    this.#overlay.drop(layer);
  }

  /** Seals the current records if the seal is missing or stale, as in a file that an older release wrote. */
  async #seal({ sealedTxn }: CheckedFile): Promise<void> {
    if (sealedTxn !== this.#env.lastTxn) await this.#transact(new WriteLayer());
  }

  async #transact(layer: WriteLayer): Promise<void> {
    try {
      await reserveForCommit(this.#path, this.#size, layer.bytes);
      await this.#env.commit(layer);
    } catch (error) {
      throw new CodedError("ECOMMIT", `Cannot commit to backend ${this.#path}: ${errorMessage(error)}`, {
        cause: error,
      });
    }
    this.#size = this.#env.measure();
  }

  #bucket(bucket: Bucket): LmdbBucket {
    if (this.#isDetached) invariant(false, "nothing is read while a file is installed");
    return this.#env.bucket(bucket);
  }
}
