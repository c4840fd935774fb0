import { chmod, rename, rm, stat } from "node:fs/promises";
import type { Abortable } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import { type BackendPair, BUCKETS, type Bucket, damagedBackend } from "./backend.ts";
import { type FreeBytes, ReservedFile } from "./disk-space.ts";
import { latin1FromBytes } from "./encoding.ts";
import { findMismatch } from "./lmdb-check.ts";
import { LmdbEnvironment, lockFileOf } from "./lmdb-environment.ts";
import type { Write, WriteLayer } from "./overlay.ts";

/** Limits on one step, after which the event loop runs. The last pair may exceed the byte limit. */
const STEP_PAIRS_MAX = 512;
const STEP_BYTES_MAX = 512 * 1024;
/** The backlog of committed writes to mirror. Defragmentation fails above it. */
const BACKLOG_BYTES_MAX = 256 * 1024 * 1024;
/** Page overhead of a transaction: the paths from the roots, and the free list. */
const STEP_PAGES = 64;
/** The smallest LMDB key. Without an explicit start, lmdb skips keys that begin with a low byte. */
const MIN_KEY = "\0";

/** One transaction on the new file, with writes to one bucket. */
interface Step {
  readonly bucket: Bucket;
  /** Whether the keys are above all of the bucket's keys in the new file. */
  readonly isAppend: boolean;
  readonly writes: (readonly [key: string, write: Write])[];
  bytes: number;
}

/**
 * Online defragmentation: copies each bucket in key order into a new, densely packed file while commits to the old file
 * continue. Writes to keys that were already copied are mirrored, and the scan picks up all others.
 */
export class LmdbDefrag {
  readonly #path: string;
  readonly #source: LmdbEnvironment;
  readonly #file: ReservedFile;
  /** The last key scanned in each bucket. */
  readonly #readUpTo = new Map<Bucket, string>();
  /** Oldest first. */
  readonly #steps: Step[] = [];
  #target: LmdbEnvironment | undefined;
  #backlogBytes = 0;
  #writtenBytes = 0;
  /** The backlog overflowed and a commit was dropped, so the new file can't be completed. */
  #isOverrun = false;

  private constructor(path: string, source: LmdbEnvironment, file: ReservedFile) {
    this.#path = path;
    this.#source = source;
    this.#file = file;
  }

  /** `path` is the file of `source`. On an I/O error, cleans up and rejects. */
  static async begin(path: string, source: LmdbEnvironment, freeBytes: FreeBytes): Promise<LmdbDefrag> {
    await removeDefragFiles(path);
    try {
      return new LmdbDefrag(path, source, await ReservedFile.create(defragPathOf(path), freeBytes));
    } catch (error) {
      await removeDefragFiles(path);
      throw error;
    }
  }

  /** Call this for every commit to the old file, as soon as it is visible to reads. Never throws. */
  mirror(layer: WriteLayer): void {
    if (this.#backlogBytes > BACKLOG_BYTES_MAX) this.#isOverrun = true;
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

  /** Copies concurrently with commits until it has caught up, or for at most `bytesMax` in case writers are faster. */
  async copy(bytesMax: number, { signal }: Abortable): Promise<void> {
    await this.#copy(bytesMax, signal);
    await this.#file.sync();
  }

  /**
   * Copies the rest, renames the new file over the old one, and returns it open. Commits must be paused, and the caller
   * must sync the folder. On failure the old file stays in place.
   */
  async finish({ signal }: Abortable): Promise<LmdbEnvironment> {
    await this.#copy(Number.POSITIVE_INFINITY, signal);
    const path = defragPathOf(this.#path);
    const written = this.#openTarget();
    this.#verify(written);
    await this.#file.reserve(written.measure().totalBytes + STEP_PAGES * written.pageBytes);
    written.sealSync(written.sums);
    const { totalBytes } = written.measure();
    this.#target = undefined;
    await written.close();
    await chmod(path, (await stat(this.#path)).mode);
    await this.#file.finish(totalBytes);
    const target = LmdbEnvironment.open(path, { summaries: written.summaries });
    this.#target = target;
    // A crash between the two renames is harmless, because the lock file has no persistent state.
    await rename(lockFileOf(path), lockFileOf(this.#path));
    await rename(path, this.#path);
    this.#target = undefined;
    return target;
  }

  /** Removes the new file, unless it has replaced the old one. Idempotent. */
  async close(): Promise<void> {
    const target = this.#target;
    this.#target = undefined;
    await target?.close();
    await removeDefragFiles(this.#path);
    // Close last, so that the blocks are freed off the main thread.
    await this.#file.close();
  }

  async #copy(bytesMax: number, signal: AbortSignal): Promise<void> {
    const target = this.#openTarget();
    while (this.#writtenBytes < bytesMax) {
      signal.throwIfAborted();
      if (this.#isOverrun) {
        throw new CodedError(
          "EBUSY",
          `more than ${BACKLOG_BYTES_MAX} bytes of writes are queued for the new file`,
        );
      }
      if (this.#steps.length === 0) BUCKETS.some((bucket) => this.#read(bucket));
      const step = this.#steps.shift();
      if (step === undefined) return;
      await this.#file.reserve(bytesAfter(target, step));
      target.writeSync(step.bucket, step.writes, { append: step.isAppend });
      this.#backlogBytes -= step.bytes;
      this.#writtenBytes += step.bytes;
    }
  }

  #openTarget(): LmdbEnvironment {
    this.#target ??= LmdbEnvironment.open(defragPathOf(this.#path), { noSync: true });
    return this.#target;
  }

  /** Queues a step with the bucket's next pairs. Returns false at the end of the bucket. */
  #read(bucket: Bucket): boolean {
    const upTo = this.#readUpTo.get(bucket);
    const pairs = this.#source.bucket(bucket).getRange({ start: upTo ?? MIN_KEY });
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
    this.#backlogBytes += bytes;
  }

  /** Compares counts and checksums before the old file is replaced. */
  #verify(target: LmdbEnvironment): void {
    for (const bucket of BUCKETS) {
      const [written, expected] = [target.count(bucket), this.#source.count(bucket)];
      if (written === expected) continue;
      throw new CodedError(
        "EIO",
        `bucket ${bucket} of the new file has ${written} pairs, expected ${expected}`,
      );
    }
    // Don't seal a record that was corrupted on disk after the backend was opened.
    const mismatch = findMismatch(this.#source.sums, target.summaries);
    if (mismatch !== undefined) throw damagedBackend(this.#path, mismatch);
  }
}

/** Removes the temporary files of a defragmentation. An interrupted one can't be resumed. */
export async function removeDefragFiles(path: string): Promise<void> {
  await rm(defragPathOf(path), { force: true });
  await rm(lockFileOf(defragPathOf(path)), { force: true });
}

function defragPathOf(path: string): string {
  return `${path}.defrag`;
}

function isFull({ writes, bytes }: Step): boolean {
  return writes.length >= STEP_PAIRS_MAX || bytes >= STEP_BYTES_MAX;
}

/** Upper bound on the file size after a step: twice each pair's size, plus two dirty pages per non-append write. */
function bytesAfter(target: LmdbEnvironment, { isAppend, writes, bytes }: Step): number {
  const pages = STEP_PAGES + (isAppend ? 0 : 2 * writes.length);
  return target.measure().totalBytes + 2 * bytes + pages * target.pageBytes;
}
