/** The layout of a bbolt file (logagent/state/README.md, "Backups"). Numbers are little-endian. */

/** Page ID (8 bytes), kind (2), element count (2), overflow page count (4). */
export const PAGE_HEADER_BYTES = 16;
/** Leaf: flags, position, key length, value length (4 bytes each). Branch: position, key length (4 each), child (8). */
export const ELEMENT_BYTES = 16;
/** A bucket's value: its root page (8 bytes; 0 for an inline bucket) and a sequence number (8). */
export const BUCKET_HEADER_BYTES = 16;
export const PAGE_KIND = { branch: 0x01, leaf: 0x02, meta: 0x04, freelist: 0x10 } as const;
/** Marks a leaf element whose value is a bucket. */
export const BUCKET_FLAG = 0x01;
/** The file starts with two meta pages. The one with the higher transaction ID is current. */
export const META_PAGES = 2;
/** The used part of a meta page. */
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
  /** The root bucket's page. */
  readonly root: number;
  /** The high-water mark: no page at or above it is in use. */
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

/** Encodes a full meta page. `freelist` is the ID of the freelist page. */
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

/** Decodes the first {@link META_BYTES} of a meta page. Returns a description of the error if it is invalid. */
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

/** Reads a uint64. Only a corrupt value exceeds 2^53, and it then fails every range check despite the rounding. */
export function readNumber(bytes: Buffer, at: number): number {
  return bytes.readUInt32LE(at) + bytes.readUInt32LE(at + 4) * 2 ** 32;
}

/** 64-bit FNV-1a over the fields before the checksum. */
function checksum(page: Buffer): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of page.subarray(AT.magic, AT.sum)) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  }
  return hash;
}
