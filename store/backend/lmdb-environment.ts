import { type Database, open, type RootDatabase } from "lmdb";
import { CodedError, errorMessage } from "../../base/errors.ts";
import { BUCKET_ENCODING } from "./lmdb-encoding.ts";
import { BUCKETS, type Bucket } from "./port.ts";

/** A key is bytes, or the same as a latin1 string. Keys that are read are bytes. */
export type LmdbBucket = Database<Buffer, Buffer | string>;

const BINARY = { keyEncoding: "binary", encoding: "binary", cache: false } as const;
const META_PAGES = 2;

interface TreeStats {
  readonly treeBranchPageCount: number;
  readonly treeLeafPageCount: number;
  readonly overflowPages: number;
  readonly entryCount: number;
}

interface EnvironmentStats extends TreeStats {
  readonly pageSize: number;
  readonly lastPageNumber: number;
  readonly free: TreeStats;
}

/** One LMDB file that is open, a bucket a sub-database. */
export class LmdbEnvironment {
  readonly root: RootDatabase<Buffer, Buffer>;
  readonly #buckets: ReadonlyMap<Bucket, LmdbBucket>;

  private constructor(root: RootDatabase<Buffer, Buffer>) {
    this.root = root;
    this.#buckets = new Map(
      BUCKETS.map((name) => [name, root.openDB<Buffer, Buffer | string>({ name, ...BUCKET_ENCODING })]),
    );
  }

  /** Opens the file, or makes it. With `noSync` the caller syncs the file, and not each commit. Throws CodedError EOPEN. */
  static open(path: string, { noSync = false }: { readonly noSync?: boolean } = {}): LmdbEnvironment {
    try {
      const root = open<Buffer, Buffer>({
        path,
        noSubdir: true,
        maxDbs: BUCKETS.length,
        // A commit's promise means "synced"; with overlapping syncs it would only mean "visible".
        overlappingSync: false,
        noSync,
        ...BINARY,
      });
      return new LmdbEnvironment(root);
    } catch (error) {
      throw new CodedError("EOPEN", `Cannot open backend ${path}: ${errorMessage(error)}`, { cause: error });
    }
  }

  bucket(bucket: Bucket): LmdbBucket {
    return this.#buckets.get(bucket) as LmdbBucket;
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
