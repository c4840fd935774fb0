import { damagedBackend } from "./backend.ts";
import {
  DATA_VERSION,
  META,
  META_MAGIC,
  META_PAGES,
  PAGE,
  PAGE_KIND,
  readNumber,
  readTree,
  type Tree,
} from "./lmdb-layout.ts";

const PAGE_BYTES_MIN = 512;
const PAGE_BYTES_MAX = 64 * 1024;
/** LMDB doesn't write pages that are allocated and freed in one transaction, so the file may end before its last page. */
const UNWRITTEN_PAGES_MAX = 1024 * 1024;
const OWNER = { none: 0, tree: 1, freeList: 2 } as const;

/** A file that doesn't change while it is being read. */
export interface PageSource {
  readonly path: string;
  readonly bytes: number;
  /** Fills all of `target`. The range must be within the file. */
  read(target: Buffer, position: number): void;
}

/** Reads pages as of the last commit, and tracks the owner of each. Every method may throw CodedError EDAMAGED. */
export class LmdbPages {
  readonly pageBytes: number;
  /** The id of the last transaction. */
  readonly txn: number;
  readonly mainTree: Tree;
  readonly freeTree: Tree;
  /** Whether the file is an unmodified LMDB copy, in which every page has transaction id 1. */
  readonly isCopy: boolean;
  readonly #file: PageSource;
  readonly #owners: Uint8Array;
  #freedTwice = 0;

  constructor(file: PageSource) {
    this.#file = file;
    const first = this.#readMeta(0, 0);
    this.pageBytes = first.readUInt32LE(META.pageBytes);
    const second = this.#readMeta(1, this.pageBytes);
    if (second.readUInt32LE(META.pageBytes) !== this.pageBytes)
      this.fail("the meta pages differ in page size");
    const [even, odd] = [readNumber(first, META.txn), readNumber(second, META.txn)];
    this.isCopy = even === 0 && odd > 1;
    const isConsecutive = even % 2 === 0 && (Math.abs(even - odd) === 1 || (even === 0 && odd % 2 === 1));
    if (!isConsecutive && even + odd > 0)
      this.fail(`the meta pages are from transactions ${even} and ${odd}, expected consecutive transactions`);
    const meta = even >= odd ? first : second;
    this.txn = Math.max(even, odd);
    this.mainTree = readTree(meta, META.mainTree);
    this.freeTree = readTree(meta, META.freeTree);
    const count = readNumber(meta, META.lastPage) + 1;
    if (count < META_PAGES || count > file.bytes / this.pageBytes + UNWRITTEN_PAGES_MAX)
      this.fail(`it has ${file.bytes} bytes, too few for its ${count} pages`);
    this.#owners = new Uint8Array(count).fill(OWNER.tree, 0, META_PAGES);
  }

  /** Marks `count` pages as belonging to a tree. Marking a page twice fails, which also catches cycles. */
  markUsed(number: number, count: number): void {
    if ((number + count) * this.pageBytes > this.#file.bytes)
      this.fail(`it is truncated at ${this.#file.bytes} bytes, before the end of page ${number + count - 1}`);
    this.#requirePages(number, count);
    for (let page = number; page < number + count; page += 1) {
      if (this.#owners[page] !== OWNER.none) this.fail(`page ${page} is used twice`);
      this.#owners[page] = OWNER.tree;
    }
  }

  markFree(number: number, count: number): void {
    this.#requirePages(number, count);
    for (let page = number; page < number + count; page += 1) {
      if (this.#owners[page] === OWNER.tree) this.fail(`page ${page} is in use, but listed as free`);
      if (this.#owners[page] === OWNER.freeList) this.#freedTwice += 1;
      this.#owners[page] = OWNER.freeList;
    }
    if (this.#freedTwice > this.#owners.length) this.fail("the free list has more pages than the file");
  }

  /** Counts pages that are leaked or listed as free twice. They don't affect any record. */
  countStrayPages(): number {
    let count = this.#freedTwice;
    for (let at = this.#owners.indexOf(OWNER.none); at >= 0; at = this.#owners.indexOf(OWNER.none, at + 1))
      count += 1;
    return count;
  }

  /** Reads into `target` from a page that is marked as used, and verifies the page header. */
  read(target: Buffer, number: number, kind: keyof typeof PAGE_KIND): void {
    this.#file.read(target, number * this.pageBytes);
    const own = readNumber(target, PAGE.number);
    if (own !== number) this.fail(`page ${number} has page number ${own} in its header`);
    const found = target.readUInt16LE(PAGE.kind);
    if (found !== PAGE_KIND[kind]) this.fail(`page ${number} is of kind ${found}, expected a ${kind} page`);
    this.checkTxnId(readNumber(target, PAGE.txn), number);
  }

  /** LMDB would treat a page with a future transaction id as dirty, and write to read-only memory. */
  checkTxnId(txn: number, page: number): void {
    if (txn > this.txn)
      this.fail(`page ${page} is from transaction ${txn}, but the last transaction is ${this.txn}`);
  }

  fail(reason: string): never {
    throw damagedBackend(this.#file.path, reason);
  }

  #requirePages(number: number, count: number): void {
    if (number < META_PAGES || number + count > this.#owners.length)
      this.fail(
        `it refers to page ${number + count - 1}, expected ${META_PAGES} to ${this.#owners.length - 1}`,
      );
  }

  #readMeta(number: number, position: number): Buffer {
    if (position + META.bytes > this.#file.bytes)
      this.fail(`it is truncated at ${this.#file.bytes} bytes, before the end of page ${number}`);
    const meta = Buffer.alloc(META.bytes);
    this.#file.read(meta, position);
    const isMeta =
      meta.readUInt16LE(PAGE.kind) === PAGE_KIND.meta &&
      meta.readUInt32LE(META.magic) === META_MAGIC &&
      meta.readUInt32LE(META.version) === DATA_VERSION;
    if (!isMeta) this.fail(`page ${number} is not a meta page`);
    const bytes = meta.readUInt32LE(META.pageBytes);
    if (bytes < PAGE_BYTES_MIN || bytes > PAGE_BYTES_MAX || (bytes & (bytes - 1)) !== 0)
      this.fail(`meta page ${number} has a page size of ${bytes}`);
    return meta;
  }
}
