import { PAGE, readNumber, readSigned, readTree, TREE_BYTES, type Tree } from "./lmdb-layout.ts";
import { LmdbPages, type PageSource } from "./lmdb-pages.ts";
import { type RecordView, walkTree } from "./lmdb-walk.ts";
import { checksumInPage, decodeSeal, SEAL_KEY, type Seal } from "./seal.ts";

/** MDB_INTEGERKEY. The free list's flags may also include the environment flag MDB_NOSUBDIR. */
const FREE_TREE_FLAGS = 0x0008;
const NO_SUBFOLDER_FLAG = 0x4000;
const NUMBER_BYTES = 8;

export interface BucketSummary {
  /** The bucket's checksum as in the seal, but as a signed int32. */
  sum: number;
  /** An upper bound on the bucket's keys, as a latin1 string. */
  lastKey: string;
}

/** The result of checking a structurally valid file, which LMDB can safely open. */
export interface CheckedFile {
  readonly buckets: ReadonlyMap<string, BucketSummary>;
  /** The last transaction id, if it wrote a seal. If undefined, the records couldn't be verified. */
  readonly sealedTxn: number | undefined;
  /** Describes the bucket that doesn't match the seal, if any. */
  readonly mismatch: string | undefined;
  /** Pages that are leaked or listed as free twice. LMDB refuses to copy such a file. */
  readonly strayPages: number;
}

/**
 * Verifies every page reachable from the last commit, yielding periodically. LMDB itself validates almost nothing: it
 * serves a corrupt value, and crashes on a corrupt length. Throws CodedError EDAMAGED.
 */
export function* checkPages(file: PageSource): Generator<undefined, CheckedFile> {
  const pages = new LmdbPages(file);
  const { trees, seal } = yield* readMainTree(pages);
  const buckets = new Map<string, BucketSummary>();
  for (const [name, tree] of trees) buckets.set(name, yield* sumBucket(pages, tree, `bucket ${name}`));
  yield* readFreeTree(pages);
  const current = seal?.txn === pages.txn ? seal : undefined;
  return {
    buckets,
    sealedTxn: current?.txn,
    mismatch: current && findMismatch(current.sums, buckets),
    strayPages: pages.countStrayPages(),
  };
}

/** Describes the first bucket whose checksum differs from `sums`. */
export function findMismatch(
  sums: Seal["sums"],
  buckets: ReadonlyMap<string, BucketSummary>,
): string | undefined {
  for (const [name, expected] of Object.entries(sums)) {
    const found = (buckets.get(name)?.sum ?? 0) >>> 0;
    if (found !== expected)
      return `the records of bucket ${name} have checksum ${found}, expected ${expected}`;
  }
  return undefined;
}

function* readMainTree(
  pages: LmdbPages,
): Generator<undefined, { trees: ReadonlyMap<string, Tree>; seal: Seal | undefined }> {
  const trees = new Map<string, Tree>();
  let seal: Seal | undefined;
  const visit = (record: RecordView) => {
    const { page, keyStart, keyEnd, isTree } = record;
    const value = bytesOfValue(record);
    // The lmdb package NUL-terminates bucket names.
    const name = page.toString("latin1", keyStart, keyEnd).replace(/\0$/, "");
    if (isTree && value.length === TREE_BYTES) trees.set(name, readTree(value, 0));
    else if (isTree || name !== SEAL_KEY)
      pages.fail(`${JSON.stringify(name)} is neither a bucket nor the checksum record`);
    else seal = decodeSeal(value) ?? pages.fail("the checksum record has an invalid CRC32C");
  };
  const name = "the list of buckets";
  requireFlags(pages, name, pages.mainTree.flags);
  yield* walkTree(pages, pages.mainTree, { name, keys: "bytes", visit });
  requireFreshRoot(pages);
  return { trees, seal };
}

/** Every commit rewrites the root page, so an older root means that the disk lost a write. */
function requireFreshRoot(pages: LmdbPages): void {
  const { root, depth } = pages.mainTree;
  const header = Buffer.alloc(PAGE.headerBytes);
  if (root !== undefined) pages.read(header, root, depth > 1 ? "branch" : "leaf");
  const txn = readNumber(header, PAGE.txn);
  if (txn !== (pages.isCopy ? 1 : pages.txn))
    pages.fail(`the list of buckets is from transaction ${txn}, but the last transaction is ${pages.txn}`);
}

function* sumBucket(pages: LmdbPages, tree: Tree, name: string): Generator<undefined, BucketSummary> {
  requireFlags(pages, name, tree.flags);
  let sum = 0;
  const visit = (record: RecordView) => {
    if (record.isTree) pages.fail(`a record of ${name} is marked as a bucket`);
    sum = (sum + checksumInPage(record)) | 0;
  };
  const lastKey = yield* walkTree(pages, tree, { name, keys: "bytes", visit });
  return { sum, lastKey: lastKey.toString("latin1") };
}

/** Each record is a count followed by that many numbers: a page, 0 (unused), or -length and then a run's first page. */
function* readFreeTree(pages: LmdbPages): Generator<undefined, void> {
  const name = "the list of free pages";
  requireFlags(pages, name, (pages.freeTree.flags & ~NO_SUBFOLDER_FLAG) ^ FREE_TREE_FLAGS);
  const visit = (record: RecordView) => {
    const { page, keyStart, isTree } = record;
    const txn = readNumber(page, keyStart);
    const numbers = bytesOfValue(record);
    const numberAt = (index: number) =>
      (index + 1) * NUMBER_BYTES <= numbers.length
        ? readSigned(numbers, index * NUMBER_BYTES)
        : pages.fail(`record ${txn} of ${name} is truncated`);
    const count = numberAt(0);
    if (isTree || txn > pages.txn || count < 0)
      pages.fail(`record ${txn} of ${name} is not a valid page list`);
    for (let index = 1; index <= count; index += 1) {
      const number = numberAt(index);
      if (number > 0) pages.markFree(number, 1);
      if (number >= 0) continue;
      index += 1;
      pages.markFree(numberAt(index), -number);
    }
  };
  yield* walkTree(pages, pages.freeTree, { name, keys: "numbers", visit });
}

function bytesOfValue({ values, valueStart, valueEnd }: RecordView): Buffer {
  return Buffer.from(values.buffer, values.byteOffset + valueStart, valueEnd - valueStart);
}

function requireFlags(pages: LmdbPages, name: string, unexpected: number): void {
  if (unexpected !== 0) pages.fail(`${name} has unexpected flags 0x${unexpected.toString(16)}`);
}
