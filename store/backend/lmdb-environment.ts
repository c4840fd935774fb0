import { rm } from "node:fs/promises";
import { type Database, open, type RootDatabase } from "lmdb";
import { asBuffer } from "../../base/as-buffer.ts";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { damagedBackend } from "./damaged-backend.ts";
import type { BucketSummary } from "./lmdb-check.ts";
import { BUCKET_ENCODING } from "./lmdb-encoding.ts";
import { META_PAGES } from "./lmdb-layout.ts";
import { makeLockFile } from "./lmdb-room.ts";
import { BUCKETS, type Bucket } from "./port.ts";
import { checksumOf } from "./record-checksum.ts";
import { decodeSeal, encodeSeal, SEAL_KEY, type Seal } from "./seal.ts";
import type { Write, WriteLayer } from "./write-layer.ts";

/** A key is bytes, or the same as a latin1 string. Keys that are read are bytes. */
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
  /** What the file holds. A bucket that is left out is empty. */
  readonly summaries?: ReadonlyMap<string, BucketSummary>;
  /** The caller syncs the file, and not each commit. */
  readonly noSync?: boolean;
}

/** One LMDB file that is open, a bucket a sub-database. All writes go through here, so that the sums of the seal follow them. */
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

  /** Opens the file, or makes it. Throws CodedError EOPEN. */
  static open(path: string, options: EnvironmentOptions): LmdbEnvironment {
    try {
      makeLockFile(lockFileOf(path));
      const root = open<Buffer, Buffer>({
        path,
        noSubdir: true,
        maxDbs: BUCKETS.length,
        // A commit's promise means "synced"; with overlapping syncs it would only mean "visible".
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
   * Writes a layer and the seal; resolves when they are synced. One call runs at a time. LMDB's binding puts all writes of one turn of
   * the event loop into one transaction, and gives them one promise.
   */
  async commit(layer: WriteLayer): Promise<void> {
    const txn = this.lastTxn + 1;
    for (const bucket of BUCKETS) {
      const database = this.bucket(bucket);
      const summary = this.summaries.get(bucket) as BucketSummary;
      layer.in(bucket).visit((key, write) => {
        follow(summary, database, key, write);
        void (write === null ? database.remove(key) : database.put(key, asBuffer(write)));
      });
    }
    try {
      await this.root.put(SEAL_KEY_BYTES, encodeSeal({ txn, sums: this.sums }));
    } catch (error) {
      // The library keeps the reason in a promise of its own.
      await (error as { readonly commitError?: Promise<never> }).commitError;
      throw error;
    }
  }

  /** One transaction on this thread, without a seal. With `append` the keys lie behind all that the bucket has. */
  writeSync(
    bucket: Bucket,
    writes: readonly (readonly [key: string, write: Write])[],
    options: { readonly append: boolean },
  ): void {
    const database = this.bucket(bucket);
    const summary = this.summaries.get(bucket) as BucketSummary;
    this.root.transactionSync(() => {
      for (const [key, write] of writes) {
        follow(summary, database, key, write);
        if (write === null) database.removeSync(key);
        else database.putSync(key, asBuffer(write), options);
      }
    });
  }

  /** Writes a seal in a transaction of its own. */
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

  /** Pairs in a bucket. */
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

/** LMDB gives a copy another number of transaction. The seal gets it too, and keeps its sums: damage in the original still shows. */
export async function renewSealOfCopy(path: string): Promise<void> {
  const copy = LmdbEnvironment.open(path, { noSync: true });
  try {
    const seal = decodeSeal(copy.root.getBinary(SEAL_KEY_BYTES) ?? Buffer.alloc(0));
    if (seal === undefined) throw damagedBackend(path, "its seal has a wrong CRC32C");
    copy.sealSync(seal.sums);
  } finally {
    await copy.close();
    await rm(lockFileOf(path), { force: true });
  }
}

/** To be called before the write. A put of a client lies behind all other keys, so it needs no look into the file. */
function follow(summary: BucketSummary, database: LmdbBucket, key: string, write: Write): void {
  let sum = summary.sum + (write === null ? 0 : checksumOf(key, write));
  if (key > summary.lastKey) summary.lastKey = key;
  else {
    const lent = database.getBinaryFast(key);
    if (lent !== undefined) sum -= checksumOf(key, lent.subarray(0, lent.length));
  }
  summary.sum = sum | 0;
}
