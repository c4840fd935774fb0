import { rm } from "node:fs/promises";
import { type Database, open, type RootDatabase } from "lmdb";
import { asBuffer } from "../../base/as-buffer.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { BUCKETS, type Bucket, damagedBackend } from "./backend.ts";
import { makeLockFile } from "./disk-space.ts";
import type { BucketSummary } from "./lmdb-check.ts";
import { META_PAGES } from "./lmdb-layout.ts";
import type { Write, WriteLayer } from "./overlay.ts";
import { checksumOf, decodeSeal, encodeSeal, SEAL_KEY, type Seal } from "./seal.ts";

/** Writes latin1 keys directly into lmdb's instruction buffer, and copies read results into Node's Buffer pool. */
const BUCKET_ENCODING = {
  encoding: "binary",
  cache: false,
  encoder: { encode: (value: Buffer) => value, decode: copyBorrowed },
  keyEncoder: {
    writeKey(key: Uint8Array | string, target: Uint8Array, start: number): number {
      if (typeof key !== "string") target.set(key, start);
      else for (let i = 0; i < key.length; i++) target[start + i] = key.charCodeAt(i);
      return start + key.length;
    },
    readKey(source: Uint8Array, start: number, end: number): Buffer {
      const key = Buffer.allocUnsafe(end - start);
      for (let at = start; at < end; at++) key[at - start] = source[at]!;
      return key;
    },
  },
} as const;

/** Accepts keys as bytes or latin1 strings, and returns them as bytes. */
export type LmdbBucket = Database<Buffer, Buffer | string>;

const BINARY = { keyEncoding: "binary", encoding: "binary", cache: false } as const;
const SEAL_KEY_BYTES = Buffer.from(SEAL_KEY);

interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly entryCount: number;
}

interface EnvironmentStats extends TreeStats {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly lastTxnId: number;
  readonly free: TreeStats;
}

export interface EnvironmentOptions {
  /** The current contents of the file. A missing bucket is empty. */
  readonly summaries?: ReadonlyMap<string, BucketSummary>;
  /** Skip the sync on commit. The caller syncs the file. */
  readonly noSync?: boolean;
}

/** An open LMDB file. All writes go through this class, which keeps the seal's checksums up to date. */
export class LmdbEnvironment {
  readonly root: RootDatabase<Buffer, Buffer>;
  readonly summaries: ReadonlyMap<Bucket, BucketSummary>;
  readonly #buckets: ReadonlyMap<Bucket, LmdbBucket>;

  private constructor(root: RootDatabase<Buffer, Buffer>, { summaries }: EnvironmentOptions) {
    this.root = root;
    this.summaries = new Map(BUCKETS.map((name) => [name, { sum: 0, lastKey: "", ...summaries?.get(name) }]));
    this.#buckets = new Map(
      BUCKETS.map((name) => [name, root.openDB<Buffer, Buffer | string>({ name, ...BUCKET_ENCODING })]),
    );
  }

  /** Opens or creates the file. Throws CodedError EOPEN. */
  static open(path: string, options: EnvironmentOptions): LmdbEnvironment {
    try {
      makeLockFile(lockFileOf(path));
      const root = open<Buffer, Buffer>({
        path,
        noSubdir: true,
        maxDbs: BUCKETS.length,
        // Otherwise a commit would resolve when it is visible, before it is synced.
        overlappingSync: false,
        noSync: options.noSync ?? false,
        ...BINARY,
      });
      return new LmdbEnvironment(root, options);
    } catch (error) {
      throw new CodedError("EOPEN", `Cannot open backend ${path}: ${errorMessage(error)}`, { cause: error });
    }
  }

  bucket(bucket: Bucket): LmdbBucket {
    return this.#buckets.get(bucket) as LmdbBucket;
  }

  /**
   * Writes a layer and the seal, and resolves when they are synced. Calls must not overlap. They form one transaction
   * because lmdb batches all writes of an event loop turn.
   */
  async commit(layer: WriteLayer): Promise<void> {
    const txn = this.lastTxn + 1;
    for (const bucket of BUCKETS) {
      const database = this.bucket(bucket);
      const summary = this.summaries.get(bucket) as BucketSummary;
      layer.in(bucket).visit((key, write) => {
        updateSummary(summary, database, key, write);
        void (write === null ? database.remove(key) : database.put(key, asBuffer(write)));
      });
    }
    try {
      await this.root.put(SEAL_KEY_BYTES, encodeSeal({ txn, sums: this.sums }));
    } catch (error) {
      // lmdb reports the real cause through a separate promise.
      await (error as { readonly commitError?: Promise<never> }).commitError;
      throw error;
    }
  }

  /** Runs one synchronous transaction without a seal. `append` requires keys above all existing ones (MDB_APPEND). */
  writeSync(
    bucket: Bucket,
    writes: readonly (readonly [key: string, write: Write])[],
    options: { readonly append: boolean },
  ): void {
    const database = this.bucket(bucket);
    const summary = this.summaries.get(bucket) as BucketSummary;
    this.root.transactionSync(() => {
      for (const [key, write] of writes) {
        updateSummary(summary, database, key, write);
        if (write === null) database.removeSync(key);
        else database.putSync(key, asBuffer(write), options);
      }
    });
  }

  /** Writes the seal in a separate transaction. */
  sealSync(sums: Seal["sums"]): void {
    const seal = encodeSeal({ txn: this.lastTxn + 1, sums });
    this.root.transactionSync(() => this.root.putSync(SEAL_KEY_BYTES, seal));
  }

  get sums(): Seal["sums"] {
    return Object.fromEntries(Array.from(this.summaries, ([bucket, { sum }]) => [bucket, sum >>> 0]));
  }

  get lastTxn(): number {
    return (this.root.getStats() as EnvironmentStats).lastTxnId;
  }

  count(bucket: Bucket): number {
    return (this.bucket(bucket).getStats() as TreeStats).entryCount;
  }

  get pageBytes(): number {
    return (this.root.getStats() as EnvironmentStats).pageSize;
  }

  measure(): { readonly totalBytes: number; readonly inUseBytes: number } {
    const root = this.root.getStats() as EnvironmentStats;
    const trees: TreeStats[] = [root, root.free];
    for (const bucket of this.#buckets.values()) trees.push(bucket.getStats() as TreeStats);
    let pages = META_PAGES;
    for (const tree of trees) pages += tree.treeBranchPageCount + tree.treeLeafPageCount + tree.overflowPages;
    return {
      totalBytes: (root.lastPageNumber + 1) * root.pageSize,
      inUseBytes: pages * root.pageSize,
    };
  }

  close(): Promise<void> {
    return this.root.close();
  }
}

export function lockFileOf(path: string): string {
  return `${path}-lock`;
}

/** Updates the seal to the copy's transaction id. Keeps the checksums, so corruption in the source stays detectable. */
export async function renewSealOfCopy(path: string): Promise<void> {
  const copy = LmdbEnvironment.open(path, { noSync: true });
  try {
    const seal = decodeSeal(copy.root.getBinary(SEAL_KEY_BYTES) ?? Buffer.alloc(0));
    if (seal === undefined) throw damagedBackend(path, "the checksum record has an invalid CRC32C");
    copy.sealSync(seal.sums);
  } finally {
    await copy.close();
    await rm(lockFileOf(path), { force: true });
  }
}

/** Call this before the write. Appended keys, which include all client puts, need no lookup of an old value. */
function updateSummary(summary: BucketSummary, database: LmdbBucket, key: string, write: Write): void {
  let sum = summary.sum + (write === null ? 0 : checksumOf(key, write));
  if (key > summary.lastKey) summary.lastKey = key;
  else {
    const borrowed = database.getBinaryFast(key);
    if (borrowed !== undefined) sum -= checksumOf(key, borrowed.subarray(0, borrowed.length));
  }
  summary.sum = sum | 0;
}

/** Copies from lmdb's reused buffer, whose `length` it overrides. Its own copies are unpooled and slow down GC. */
export function copyBorrowed(borrowed: Uint8Array, length = borrowed.length): Buffer {
  const copy = Buffer.allocUnsafe(length);
  Buffer.prototype.copy.call(borrowed, copy, 0, 0, length);
  return copy;
}
