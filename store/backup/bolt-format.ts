/** The layout of a bbolt file (docs/file-formats.md, "Backups"). Numbers are little-endian. */

/** Id (8 bytes), kind (2), number of elements (2), number of further pages that belong to it (4). */
export const PAGE_HEADER_BYTES = 16;
/** Of a leaf: flags, position, key length, value length (4 bytes each). Of a branch: position, key length (4 each), child (8). */
export const ELEMENT_BYTES = 16;
/** A bucket as a value: its root page (8 bytes; 0: a leaf follows in the value), and a counter (8). */
export const BUCKET_HEADER_BYTES = 16;
export const PAGE_KIND = { branch: 0x01, leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;
/** Flag of a leaf's element whose value is a bucket. */
export const BUCKET_FLAG = 0x01;
/** The first two pages each say where everything is. The one of the later transaction holds. */
export const META_PAGES = 2;
/** What is used of a meta page. */
export const META_BYTES = 80;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const AT = {
  magic: 16,
  version: 20,
  pageBytes: 24,
  root: 32,
  freelist: 48,
  pages: 56,
  txn: 64,
  sum: 72,
} as const;

export interface BoltMeta {
  readonly pageBytes: number;
  /** The page at which the list of buckets begins. */
  readonly root: number;
  /** No page at or above this one is in use. */
  readonly pages: number;
  readonly transaction: number;
}

export function writePageHeader(
  page: Buffer,
  header: { readonly id: number; readonly kind: number; readonly count: number; readonly overflow: number },
): void {
  page.writeBigUInt64LE(BigInt(header.id), 0);
  page.writeUInt16LE(header.kind, 8);
  page.writeUInt16LE(header.count, 10);
  page.writeUInt32LE(header.overflow, 12);
}

/** A whole meta page. `freelist`: the page that lists the free ones. */
export function encodeMeta(meta: BoltMeta & { readonly freelist: number }): Buffer {
  const page = Buffer.alloc(meta.pageBytes);
  writePageHeader(page, { id: meta.transaction % META_PAGES, kind: PAGE_KIND.meta, count: 0, overflow: 0 });
  page.writeUInt32LE(MAGIC, AT.magic);
  page.writeUInt32LE(VERSION, AT.version);
  page.writeUInt32LE(meta.pageBytes, AT.pageBytes);
  page.writeBigUInt64LE(BigInt(meta.root), AT.root);
  page.writeBigUInt64LE(BigInt(meta.freelist), AT.freelist);
  page.writeBigUInt64LE(BigInt(meta.pages), AT.pages);
  page.writeBigUInt64LE(BigInt(meta.transaction), AT.txn);
  page.writeBigUInt64LE(checksum(page), AT.sum);
  return page;
}

/** Reads the first {@link META_BYTES} of a meta page; a text says what is wrong with it. */
export function decodeMeta(page: Buffer): BoltMeta | string {
  const magic = page.readUInt32LE(AT.magic);
  if (magic !== MAGIC) return `magic number 0x${magic.toString(16)}, expected 0x${MAGIC.toString(16)}`;
  const version = page.readUInt32LE(AT.version);
  if (version !== VERSION) return `format version ${version}, expected ${VERSION}`;
  const sum = page.readBigUInt64LE(AT.sum);
  if (sum !== checksum(page)) return `checksum ${sum.toString(16)}, expected ${checksum(page).toString(16)}`;
  return {
    pageBytes: page.readUInt32LE(AT.pageBytes),
    root: readNumber(page, AT.root),
    pages: readNumber(page, AT.pages),
    transaction: readNumber(page, AT.txn),
  };
}

/** 8 bytes. Only damage makes one that is too large to be exact, and it is then too large for every check. */
export function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

/** FNV-1a with 64 bits, over the fields before the checksum. */
function checksum(page: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of page.subarray(AT.magic, AT.sum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
