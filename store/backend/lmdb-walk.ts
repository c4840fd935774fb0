import { NODE, NODE_KIND, OVERFLOW, PAGE, readNumber, type Tree } from "./lmdb-layout.ts";
import type { LmdbPages } from "./lmdb-pages.ts";

/** LMDB's maximum cursor depth. */
const DEPTH_MAX = 32;
/** Bytes read between yields: about a millisecond of work. */
const STEP_BYTES = 512 * 1024;
/** The keys of the free list are transaction ids. */
const NUMBER_KEY_BYTES = 8;

/** A zero-copy view of a record, valid until the visitor returns. */
export interface RecordView {
  page: Buffer;
  keyStart: number;
  keyEnd: number;
  /** A view of the same page, or of the value's overflow pages. */
  values: DataView;
  valueStart: number;
  valueEnd: number;
  /** Whether the value is the descriptor of a sub-database. */
  isTree: boolean;
}

export interface WalkOptions {
  /** For error messages, such as "bucket key". */
  readonly name: string;
  readonly keys: "bytes" | "numbers";
  readonly visit: (record: Readonly<RecordView>) => void;
}

/**
 * Visits a tree's records in order, yielding periodically, and verifies what LMDB trusts: lengths, key order and the
 * tree's counts. Returns the last key, or an empty buffer. Throws CodedError EDAMAGED.
 */
export function walkTree(pages: LmdbPages, tree: Tree, options: WalkOptions): Generator<undefined, Buffer> {
  return new TreeWalk(pages, options).run(tree);
}

class TreeWalk {
  readonly #pages: LmdbPages;
  readonly #options: WalkOptions;
  readonly #counted = { branchPages: 0, leafPages: 0, overflowPages: 0, records: 0 };
  /** One page buffer per tree level. Leaves have height 1. */
  readonly #buffers: Buffer[] = [];
  readonly #record: RecordView;
  /** The previous key. The next key may equal it only if it is a branch key. */
  readonly #last: { bytes: Buffer; start: number; end: number; isBranch: boolean };
  #large = Buffer.alloc(0);
  #spareLeaf: Buffer;
  #stepBytes = 0;

  constructor(pages: LmdbPages, options: WalkOptions) {
    this.#pages = pages;
    this.#options = options;
    const page = Buffer.alloc(pages.pageBytes);
    this.#spareLeaf = page;
    this.#record = {
      page,
      keyStart: 0,
      keyEnd: 0,
      values: viewOf(page),
      valueStart: 0,
      valueEnd: 0,
      isTree: false,
    };
    this.#last = { bytes: page, start: 0, end: 0, isBranch: false };
  }

  *run(tree: Tree): Generator<undefined, Buffer> {
    const { name } = this.#options;
    if (tree.depth > DEPTH_MAX || (tree.depth === 0) !== (tree.root === undefined))
      this.#pages.fail(`${name} has depth ${tree.depth}, and its root is page ${tree.root ?? "none"}`);
    if (tree.root !== undefined && tree.depth === 1) this.#leaf(tree.root);
    else if (tree.root !== undefined) yield* this.#branch(tree.root, tree.depth);
    for (const what of ["records", "leafPages", "branchPages", "overflowPages"] as const) {
      if (this.#counted[what] === tree[what]) continue;
      const noun = what.replace("Pages", " pages");
      this.#pages.fail(`${name} has ${this.#counted[what]} ${noun}, expected ${tree[what]}`);
    }
    return this.#last.bytes.subarray(this.#last.start, this.#last.end);
  }

  *#branch(number: number, height: number): Generator<undefined, void> {
    const page = this.#buffer(height);
    const count = this.#load(page, number, "branch");
    this.#counted.branchPages += 1;
    for (let index = 0; index < count; index += 1) {
      const at = nodeAt(page, index);
      const start = at + NODE.headerBytes;
      // LMDB ignores the first key of a branch page.
      if (index > 0) this.#checkKeyOrder(page, number, start, start + uint16(page, at + NODE.keyBytes), true);
      const child = page.readUIntLE(at, 6);
      if (height > 2) yield* this.#branch(child, height - 1);
      else this.#leaf(child);
      if (this.#stepBytes < STEP_BYTES) continue;
      this.#stepBytes = 0;
      yield;
    }
  }

  #leaf(number: number): void {
    // Alternate between two buffers, because #last may point into the previous leaf.
    const page = this.#buffer(1);
    this.#buffers[1] = this.#spareLeaf;
    this.#spareLeaf = page;
    const count = this.#load(page, number, "leaf");
    this.#counted.leafPages += 1;
    this.#counted.records += count;
    const record = this.#record;
    const view = viewOf(page);
    record.page = page;
    for (let index = 0; index < count; index += 1) {
      const at = nodeAt(page, index);
      const kind = uint16(page, at + NODE.kind);
      const size = view.getUint32(at + NODE.size, true);
      record.keyStart = at + NODE.headerBytes;
      record.keyEnd = record.keyStart + uint16(page, at + NODE.keyBytes);
      this.#checkKeyOrder(page, number, record.keyStart, record.keyEnd, false);
      record.isTree = kind === NODE_KIND.tree;
      const isLarge = kind === NODE_KIND.overflow;
      record.values = isLarge ? this.#readLarge(page.subarray(record.keyEnd), size) : view;
      record.valueStart = isLarge ? PAGE.headerBytes : record.keyEnd;
      record.valueEnd = record.valueStart + size;
      this.#options.visit(record);
    }
  }

  /** Reads a page, verifies that its nodes exactly fill the area after the free space, and returns the node count. */
  #load(page: Buffer, number: number, kind: "branch" | "leaf"): number {
    this.#pages.markUsed(number, 1);
    this.#pages.read(page, number, kind);
    this.#stepBytes += page.length;
    const lower = uint16(page, PAGE.lower);
    const first = PAGE.headerBytes + uint16(page, PAGE.upper);
    if (lower === 0 || lower % 2 !== 0 || PAGE.headerBytes + lower > first || first > page.length)
      this.#fail(number, "has an invalid record count");
    let filled = 0;
    for (let index = 0; index < lower / 2; index += 1) {
      const at = nodeAt(page, index);
      const isInside = at >= first && at % 2 === 0 && at + NODE.headerBytes <= page.length;
      const bytes = isInside ? nodeBytes(page, at, kind) : Number.POSITIVE_INFINITY;
      if (at + bytes > page.length)
        this.#fail(number, `has an invalid type, offset or size in record ${index}`);
      filled += bytes + (bytes % 2);
    }
    if (first + filled !== page.length)
      this.#fail(number, `has records of ${filled} bytes, expected ${page.length - first}`);
    return lower / 2;
  }

  #readLarge(reference: Buffer, size: number): DataView {
    const number = readNumber(reference, OVERFLOW.page);
    const count = readNumber(reference, OVERFLOW.pages);
    const bytes = PAGE.headerBytes + size;
    if (bytes > count * this.#pages.pageBytes)
      this.#fail(number, `starts a run of ${count} pages, which does not fit a value of ${size} bytes`);
    this.#pages.markUsed(number, count);
    this.#pages.checkTxnId(readNumber(reference, OVERFLOW.txn), number);
    if (this.#large.length < bytes) this.#large = Buffer.alloc(bytes);
    this.#pages.read(this.#large.subarray(0, bytes), number, "overflow");
    const own = this.#large.readUInt32LE(PAGE.pages);
    if (own !== count) this.#fail(number, `starts a value of ${own} pages, expected ${count}`);
    this.#counted.overflowPages += count;
    this.#stepBytes += bytes;
    return viewOf(this.#large);
  }

  /** Branch and leaf keys must form one ascending sequence, or a lookup could miss a record. */
  #checkKeyOrder(page: Buffer, number: number, start: number, end: number, isBranch: boolean): void {
    const last = this.#last;
    let order = end - start - (last.end - last.start);
    if (this.#options.keys === "numbers") {
      if (end - start !== NUMBER_KEY_BYTES) this.#fail(number, `has a key of ${end - start} bytes`);
      order = readNumber(page, start) - (last.end === 0 ? 0 : readNumber(last.bytes, last.start));
    } else {
      const other = last.bytes;
      for (let i = start, j = last.start; i < end && j < last.end; i += 1, j += 1) {
        if (page[i] === other[j]) continue;
        order = page[i]! - other[j]!;
        break;
      }
    }
    if (order < 0 || (order === 0 && !last.isBranch)) this.#fail(number, "has a key that is out of order");
    last.bytes = page;
    last.start = start;
    last.end = end;
    last.isBranch = isBranch;
  }

  #buffer(height: number): Buffer {
    this.#buffers[height] ??= Buffer.alloc(this.#pages.pageBytes);
    return this.#buffers[height];
  }

  #fail(page: number, what: string): never {
    return this.#pages.fail(`page ${page} of ${this.#options.name} ${what}`);
  }
}

function viewOf({ buffer, byteOffset, length }: Buffer): DataView {
  return new DataView(buffer, byteOffset, length);
}

function uint16(page: Buffer, at: number): number {
  return page[at]! | (page[at + 1]! << 8);
}

function nodeAt(page: Buffer, index: number): number {
  return PAGE.headerBytes + uint16(page, PAGE.headerBytes + 2 * index);
}

/** Returns Infinity for an unknown node kind. */
function nodeBytes(page: Buffer, at: number, pageKind: "branch" | "leaf"): number {
  const head = NODE.headerBytes + uint16(page, at + NODE.keyBytes);
  if (pageKind === "branch") return head;
  const kind = uint16(page, at + NODE.kind);
  if (kind === NODE_KIND.overflow) return head + OVERFLOW.bytes;
  return kind > NODE_KIND.tree ? Number.POSITIVE_INFINITY : head + page.readUInt32LE(at + NODE.size);
}
