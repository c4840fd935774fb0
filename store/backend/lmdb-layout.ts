// The on-disk layout of LMDB data version 2 on 64-bit systems (liblmdb mdb.c: MDB_page, MDB_node, MDB_db, MDB_meta).

export const META_PAGES = 2;
export const META_MAGIC = 0xbeefc0de;
export const DATA_VERSION = 2;

export const PAGE_KIND = { branch: 1, leaf: 2, overflow: 4, meta: 8 } as const;
export const NODE_KIND = { plain: 0, overflow: 1, tree: 2 } as const;

/** Offsets in a page. `lower` and `upper` bound the free space, relative to the end of the header. */
export const PAGE = {
  number: 0,
  txn: 8,
  kind: 18,
  lower: 20,
  upper: 22,
  pages: 20,
  headerBytes: 24,
} as const;
/** Offsets in a node. A branch node stores its child's page number in place of size and kind. */
export const NODE = { size: 0, kind: 4, keyBytes: 6, headerBytes: 8 } as const;
/** Offsets in a leaf node's reference to overflow pages. */
export const OVERFLOW = { page: 0, txn: 8, pages: 16, bytes: 24 } as const;
/** Offsets in a meta page. */
export const META = {
  magic: 24,
  version: 28,
  pageBytes: 48,
  freeTree: 48,
  mainTree: 96,
  lastPage: 144,
  txn: 152,
  bytes: 160,
} as const;
export const TREE_BYTES = 48;

/** The descriptor of a B+ tree (MDB_db). */
export interface Tree {
  readonly flags: number;
  readonly depth: number;
  readonly branchPages: number;
  readonly leafPages: number;
  readonly overflowPages: number;
  readonly records: number;
  /** Undefined if the tree is empty. */
  readonly root: number | undefined;
}

export function readTree(bytes: Buffer, at: number): Tree {
  return {
    flags: bytes.readUInt16LE(at + 4),
    depth: bytes.readUInt16LE(at + 6),
    branchPages: readNumber(bytes, at + 8),
    leafPages: readNumber(bytes, at + 16),
    overflowPages: readNumber(bytes, at + 24),
    records: readNumber(bytes, at + 32),
    root: bytes.readBigInt64LE(at + 40) === -1n ? undefined : readNumber(bytes, at + 40),
  };
}

/** Reads an int64. Inexact beyond 2^53, which no valid file reaches. */
export function readSigned(bytes: Buffer, at: number): number {
  return bytes.readInt32LE(at + 4) * 2 ** 32 + bytes.readUInt32LE(at);
}

/** Reads a uint64, with the same limit. */
export function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at + 4) * 2 ** 32 + bytes.readUInt32LE(at);
}
