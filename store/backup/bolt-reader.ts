import {
  type BoltMeta,
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  decodeMeta,
  ELEMENT_BYTES,
  META_BYTES,
  META_PAGES,
  PAGE_HEADER_BYTES,
  PAGE_KIND,
  readNumber,
} from "./bolt-format.ts";
import { type Content, damaged } from "./content.ts";
import type { ReadOnlyFile } from "./read-only-file.ts";

/** bbolt uses the page size of the machine that created the file. */
const PAGE_SIZES = [1024, 2048, 4096, 8192, 16_384, 32_768, 65_536];
/** A node is read into memory at once. It holds a few values, and etcd advises against requests above 10 MiB. */
const NODE_BYTES_MAX = 256 * 1024 * 1024;
/** Deeper than any real tree. Stops the walk if pages form a cycle. */
const DEPTH_MAX = 64;
/** etcd has ten. */
const BUCKETS_MAX = 1_000;
const ALL_KEYS: KeyBounds = { from: undefined, to: undefined };

interface Bolt {
  readonly file: ReadOnlyFile;
  readonly meta: BoltMeta;
}

/**
 * Opens a bbolt file without nested buckets, such as etcd's. A walk keeps one node per level in memory and validates
 * every page that it reads. Throws CodedError EDAMAGED with the file and the page.
 */
export async function openBolt(file: ReadOnlyFile): Promise<Content> {
  const bolt = { file, meta: await readMeta(file) };
  const buckets = await readBuckets(bolt);
  return {
    path: file.path,
    buckets: [...buckets.keys()],
    totalBytes: bolt.meta.pages * bolt.meta.pageBytes,
    async *batches(name) {
      const value = buckets.get(name);
      if (value === undefined) return;
      for await (const leaf of bucketLeaves(bolt, name, value)) {
        if (leaf.some(({ isBucket }) => isBucket)) {
          throw damaged(file.path, `bucket "${name}" holds a bucket, expected only keys and values`);
        }
        yield leaf;
      }
    },
  };
}

/** A crash can tear one meta page. Like bbolt, this falls back to the other. */
async function readMeta(file: ReadOnlyFile): Promise<BoltMeta> {
  const { path, bytes } = file;
  if (bytes < META_BYTES) throw damaged(path, `it has only ${bytes} bytes, expected an etcd database`);
  const first = decodeMeta(await file.read(0, META_BYTES));
  let meta = typeof first === "string" ? undefined : first;
  for (const at of meta === undefined ? PAGE_SIZES : [meta.pageBytes]) {
    if (at + META_BYTES > bytes) break;
    const second = decodeMeta(await file.read(at, META_BYTES));
    if (typeof second === "string" || second.pageBytes !== at) continue;
    if (meta === undefined || second.transaction > meta.transaction) meta = second;
  }
  if (meta === undefined) throw damaged(path, `it is corrupt or not an etcd database: page 0 has ${first}`);
  if (!PAGE_SIZES.includes(meta.pageBytes)) {
    throw damaged(path, `its pages have ${meta.pageBytes} bytes, expected one of ${PAGE_SIZES.join(", ")}`);
  }
  if (meta.pages * meta.pageBytes > bytes) {
    throw damaged(path, `it is truncated at ${bytes} bytes, expected ${meta.pages * meta.pageBytes}`);
  }
  return meta;
}

async function readBuckets(bolt: Bolt): Promise<ReadonlyMap<string, Buffer>> {
  const { path } = bolt.file;
  const buckets = new Map<string, Buffer>();
  for await (const leaf of leaves(bolt, { id: bolt.meta.root, depth: 1, bounds: ALL_KEYS })) {
    for (const { key, value, isBucket } of leaf) {
      const name = key.toString("latin1");
      if (!isBucket || value.length < BUCKET_HEADER_BYTES) {
        throw damaged(path, `${JSON.stringify(name)} in the list of buckets is a value, expected a bucket`);
      }
      if (buckets.size === BUCKETS_MAX) throw damaged(path, `it has more than ${BUCKETS_MAX} buckets`);
      buckets.set(name, value);
    }
  }
  return buckets;
}

/** A small bucket is inline: its only leaf is stored in its value. */
async function* bucketLeaves(
  bolt: Bolt,
  name: string,
  value: Buffer,
): AsyncGenerator<readonly LeafElement[]> {
  const root = readNumber(value, 0);
  if (root !== 0) return yield* leaves(bolt, { id: root, depth: 1, bounds: ALL_KEYS });
  const inline = value.subarray(BUCKET_HEADER_BYTES);
  const node = inline.length < PAGE_HEADER_BYTES ? undefined : decodeNode(inline, ALL_KEYS);
  if (typeof node === "object" && node.kind === "leaf") return yield node.elements;
  const found = typeof node === "string" ? node : "an inline page that is not a leaf";
  throw damaged(bolt.file.path, `bucket "${name}" has ${found}`);
}

async function* leaves(
  bolt: Bolt,
  { id, depth, bounds }: { readonly id: number; readonly depth: number; readonly bounds: KeyBounds },
): AsyncGenerator<readonly LeafElement[]> {
  const { path } = bolt.file;
  if (depth > DEPTH_MAX)
    throw damaged(path, `page ${id} is at depth ${depth}, expected ${DEPTH_MAX} at most`);
  const node = decodeNode(await readNode(bolt, id), bounds);
  if (typeof node === "string") throw damaged(path, `page ${id} has ${node}`);
  if (node.kind === "leaf") return yield node.elements;
  for (const [i, { key, child }] of node.elements.entries()) {
    const to = node.elements[i + 1]?.key ?? bounds.to;
    yield* leaves(bolt, { id: child, depth: depth + 1, bounds: { from: key, to } });
  }
}

async function readNode({ file, meta: { pages, pageBytes } }: Bolt, id: number): Promise<Buffer> {
  if (id < META_PAGES || id >= pages) {
    throw damaged(file.path, `a tree refers to page ${id}, expected ${META_PAGES} to ${pages - 1}`);
  }
  const page = await file.read(id * pageBytes, pageBytes);
  const own = readNumber(page, 0);
  if (own !== id) throw damaged(file.path, `page ${id} has ID ${own} in its header`);
  const count = 1 + page.readUInt32LE(12);
  const countMax = Math.min(pages - id, NODE_BYTES_MAX / pageBytes);
  if (count > countMax)
    throw damaged(file.path, `page ${id} spans ${count} pages, expected ${countMax} at most`);
  return count === 1 ? page : file.read(id * pageBytes, count * pageBytes);
}

/** Keys and values are views of the node's buffer. */
type BoltNode =
  | { readonly kind: "leaf"; readonly elements: readonly LeafElement[] }
  | { readonly kind: "branch"; readonly elements: readonly BranchElement[] };

interface LeafElement {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly isBucket: boolean;
}

interface BranchElement {
  readonly key: Buffer;
  /** The page of the subtree that starts at this key. */
  readonly child: number;
}

/** The key range that a node's parent assigns to it: `from` <= key < `to`. Undefined means unbounded. */
interface KeyBounds {
  readonly from: Buffer | undefined;
  readonly to: Buffer | undefined;
}

/** Decodes a leaf or branch page. Returns a description of the error if it is invalid. */
function decodeNode(bytes: Buffer, bounds: KeyBounds): BoltNode | string {
  const kind = bytes.readUInt16LE(8);
  const count = bytes.readUInt16LE(10);
  const isLeaf = kind === PAGE_KIND.leaf;
  if (!isLeaf && kind !== PAGE_KIND.branch) return `kind 0x${kind.toString(16)}, expected a leaf or a branch`;
  if (!isLeaf && count === 0) return "a branch with no children";
  let dataAt = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
  if (dataAt > bytes.length) return `${count} elements, which do not fit into ${bytes.length} bytes`;
  const leaves: LeafElement[] = [];
  const branches: BranchElement[] = [];
  for (let i = 0; i < count; i += 1) {
    const at = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
    const fieldsAt = isLeaf ? at + 4 : at;
    const keyAt = at + bytes.readUInt32LE(fieldsAt);
    const valueAt = keyAt + bytes.readUInt32LE(fieldsAt + 4);
    // bbolt leaves no gaps between elements, so this catches a corrupt count or length without a checksum.
    if (keyAt !== dataAt) return `element ${i} at byte ${keyAt}, expected it at ${dataAt}`;
    dataAt = valueAt + (isLeaf ? bytes.readUInt32LE(at + 12) : 0);
    if (dataAt > bytes.length) return `element ${i} up to byte ${dataAt}, expected ${bytes.length} at most`;
    const key = bytes.subarray(keyAt, valueAt);
    if (isLeaf) {
      const isBucket = (bytes.readUInt32LE(at) & BUCKET_FLAG) !== 0;
      leaves.push({ key, value: bytes.subarray(valueAt, dataAt), isBucket });
    } else branches.push({ key, child: readNumber(bytes, at + 8) });
  }
  const node: BoltNode = isLeaf ? { kind: "leaf", elements: leaves } : { kind: "branch", elements: branches };
  return checkOrder(node, bounds) ?? node;
}

function checkOrder({ elements }: BoltNode, { from, to }: KeyBounds): string | undefined {
  let before: Buffer | undefined;
  for (const [i, { key }] of elements.entries()) {
    if (key.length === 0) return `an empty key in element ${i}, expected one byte or more`;
    const isOrdered =
      before === undefined ? from === undefined || from.compare(key) <= 0 : before.compare(key) < 0;
    if (!isOrdered) return `the key of element ${i} out of order, expected ascending keys`;
    before = key;
  }
  if (before === undefined || to === undefined || before.compare(to) < 0) return undefined;
  return "a key that belongs to the next page, expected ascending keys";
}
