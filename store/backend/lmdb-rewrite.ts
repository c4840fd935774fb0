import { chmod, rename, rm, stat } from "node:fs/promises";
import type { Abortable } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import { damagedBackend } from "./damaged-backend.ts";
import { latin1FromBytes } from "./latin1.ts";
import { findMismatch } from "./lmdb-check.ts";
import { LmdbEnvironment, lockFileOf } from "./lmdb-environment.ts";
import { type BackendPair, BUCKETS, type Bucket } from "./port.ts";
import { type FreeBytes, ReservedFile } from "./reserved-file.ts";
import type { Write, WriteLayer } from "./write-layer.ts";

/** One step reads or writes so many pairs, or so many bytes and one pair more. Then others have a turn. */
const STEP_PAIRS_MAX = 512;
const STEP_BYTES_MAX = 512 * 1024;
/** Of committed writes that wait for the new file. With more the rewrite fails. */
const WAITING_BYTES_MAX = 256 * 1024 * 1024;
/** Pages that a transaction needs beside those of its pairs: the ways from the roots, and the list of free pages. */
const STEP_PAGES = 64;
/** LMDB has no empty key. Without a start, the library passes over keys that begin with a low byte. */
const LEAST_KEY = "\0";

/** Writes to one bucket that go into the new file in one transaction. */
interface Step {
  readonly bucket: Bucket;
  /** They lie behind all that the bucket has in the new file. */
  readonly isAppend: boolean;
  readonly writes: (readonly [key: string, write: Write])[];
  bytes: number;
}

/**
 * Writes the pairs of a backend into a new file, page after full page, while commits to the old file go on. Each bucket is read
 * in key order. A commit to a key that has been read is repeated in the new file; any other is found when its key's turn comes.
 */
export class LmdbRewrite {
  readonly #path: string;
  readonly #source: LmdbEnvironment;
  readonly #file: ReservedFile;
  /** The last key of each bucket that has been read. */
  readonly #readUpTo = new Map<Bucket, string>();
  /** Oldest first. */
  readonly #steps: Step[] = [];
  #target: LmdbEnvironment | undefined;
  #waitingBytes = 0;
  #writtenBytes = 0;
  /** A commit was not followed, so the new file can never be complete. */
  #isOverrun = false;

  private constructor(path: string, source: LmdbEnvironment, file: ReservedFile) {
    this.#path = path;
    this.#source = source;
    this.#file = file;
  }

  /** `path` is the file of `source`. Rejects with the disk's error, and leaves nothing behind then. */
  static async begin(path: string, source: LmdbEnvironment, freeBytes: FreeBytes): Promise<LmdbRewrite> {
    await removeRewrite(path);
    try {
      return new LmdbRewrite(path, source, await ReservedFile.create(rewriteOf(path), freeBytes));
    } catch (error) {
      await removeRewrite(path);
      throw error;
    }
  }

  /** To be called for each commit to the old file, as soon as reads see it. Never throws. */
  follow(layer: WriteLayer): void {
    if (this.#waitingBytes > WAITING_BYTES_MAX) this.#isOverrun = true;
    if (this.#isOverrun) return;
    for (const [bucket, upTo] of this.#readUpTo) {
      let step: Step | undefined;
      layer.in(bucket).visit((key, write) => {
        if (key > upTo) return;
        if (step === undefined || isFull(step)) step = this.#newStep(bucket, { isAppend: false });
        this.#add(step, key, write);
      });
    }
  }

  /** Copies while commits go on. It stops when it has caught up, or after `bytesMax`, because writers may be faster. */
  async copy(bytesMax: number, { signal }: Abortable): Promise<void> {
    await this.#copy(bytesMax, signal);
    await this.#file.sync();
  }

  /**
   * Copies the rest and renames the new file over the old one. No commit may run meanwhile. Resolves with the new file, open; its
   * folder is not synced yet. After a rejection the old file is in its place.
   */
  async finish({ signal }: Abortable): Promise<LmdbEnvironment> {
    await this.#copy(Number.POSITIVE_INFINITY, signal);
    const path = rewriteOf(this.#path);
    const written = this.#opened();
    this.#compare(written);
    await this.#file.reserve(written.measure().totalBytes + STEP_PAGES * written.pageBytes);
    written.sealSync(written.sums);
    const { totalBytes } = written.measure();
    this.#target = undefined;
    await written.close();
    await chmod(path, (await stat(this.#path)).mode);
    await this.#file.finish(totalBytes);
    const target = LmdbEnvironment.open(path, { summaries: written.summaries });
    this.#target = target;
    // A lock file holds nothing that a start needs, so a crash between the two does no harm.
    await rename(lockFileOf(path), lockFileOf(this.#path));
    await rename(path, this.#path);
    this.#target = undefined;
    return target;
  }

  /** Removes the new file, unless it has taken the old one's place. Idempotent. */
  async close(): Promise<void> {
    const target = this.#target;
    this.#target = undefined;
    await target?.close();
    await removeRewrite(this.#path);
    // Last, so that giving back the blocks is not the main thread's work.
    await this.#file.close();
  }

  async #copy(bytesMax: number, signal: AbortSignal): Promise<void> {
    const target = this.#opened();
    while (this.#writtenBytes < bytesMax) {
      signal.throwIfAborted();
      if (this.#isOverrun) {
        throw new CodedError("EBUSY", `more than ${WAITING_BYTES_MAX} bytes of writes wait for the new file`);
      }
      if (this.#steps.length === 0) BUCKETS.some((bucket) => this.#read(bucket));
      const step = this.#steps.shift();
      if (step === undefined) return;
      await this.#file.reserve(bytesAfter(target, step));
      target.writeSync(step.bucket, step.writes, { append: step.isAppend });
      this.#waitingBytes -= step.bytes;
      this.#writtenBytes += step.bytes;
    }
  }

  #opened(): LmdbEnvironment {
    this.#target ??= LmdbEnvironment.open(rewriteOf(this.#path), { noSync: true });
    return this.#target;
  }

  /** Makes a step of the next pairs of a bucket; false when it has no more. */
  #read(bucket: Bucket): boolean {
    const upTo = this.#readUpTo.get(bucket);
    const pairs = this.#source.bucket(bucket).getRange({ start: upTo ?? LEAST_KEY });
    let step: Step | undefined;
    for (const pair of pairs as Iterable<BackendPair>) {
      const key = latin1FromBytes(pair.key);
      if (key === upTo) continue;
      step ??= this.#newStep(bucket, { isAppend: true });
      this.#add(step, key, pair.value);
      this.#readUpTo.set(bucket, key);
      if (isFull(step)) break;
    }
    return step !== undefined;
  }

  #newStep(bucket: Bucket, { isAppend }: Pick<Step, "isAppend">): Step {
    const step = { bucket, isAppend, writes: [], bytes: 0 };
    this.#steps.push(step);
    return step;
  }

  #add(step: Step, key: string, write: Write): void {
    const bytes = key.length + (write?.byteLength ?? 0);
    step.writes.push([key, write]);
    step.bytes += bytes;
    this.#waitingBytes += bytes;
  }

  /** The last look before the old file is given up. */
  #compare(target: LmdbEnvironment): void {
    for (const bucket of BUCKETS) {
      const [written, expected] = [target.count(bucket), this.#source.count(bucket)];
      if (written === expected) continue;
      throw new CodedError(
        "EIO",
        `bucket ${bucket} of the new file has ${written} pairs, expected ${expected}`,
      );
    }
    // A new seal must not cover a record that has changed on the disk since the start.
    const mismatch = findMismatch(this.#source.sums, target.summaries);
    if (mismatch !== undefined) throw damagedBackend(this.#path, mismatch);
  }
}

/** Removes what a rewrite of a file has left. A crash may have interrupted it, and nothing in it may be used again. */
export async function removeRewrite(path: string): Promise<void> {
  await rm(rewriteOf(path), { force: true });
  await rm(lockFileOf(rewriteOf(path)), { force: true });
}

function rewriteOf(path: string): string {
  return `${path}.defrag`;
}

function isFull({ writes, bytes }: Step): boolean {
  return writes.length >= STEP_PAIRS_MAX || bytes >= STEP_BYTES_MAX;
}

/** What the file may have grown to after a step. A pair takes up to twice its size; one amid others also changes two pages. */
function bytesAfter(target: LmdbEnvironment, { isAppend, writes, bytes }: Step): number {
  const pages = STEP_PAGES + (isAppend ? 0 : 2 * writes.length);
  return target.measure().totalBytes + 2 * bytes + pages * target.pageBytes;
}
