import type { BackendPair } from "../backend/backend.ts";
import {
  BUCKET_FLAG,
  BUCKET_HEADER_BYTES,
  ELEMENT_BYTES,
  encodeMeta,
  META_PAGES,
  PAGE_HEADER_BYTES,
  PAGE_KIND,
  writePageHeader,
} from "./bolt-format.ts";

const PAGE_BYTES = 4096;
/** The freelist follows the meta pages and is empty. */
const FREELIST_PAGE = META_PAGES;
/** If a branch has fewer children, bbolt fails on a later deletion under it. */
const CHILDREN_MIN = 2;

export interface BoltBucket {
  readonly name: string;
  /** Must return the same pairs on every call, ascending by key, with no empty keys. */
  pairs(): Iterable<BackendPair>;
}

/** What the meta pages record about the rest of the file. */
export interface BoltLayout {
  readonly root: number;
  readonly totalBytes: number;
}

interface Child {
  readonly key: Uint8Array;
  readonly id: number;
}

/** A tree node and its pages. `buckets` is a leaf whose values are buckets. */
type Node = { readonly id: number; readonly pages: number } & (
  | { readonly kind: "pairs" | "buckets"; readonly elements: readonly BackendPair[] }
  | { readonly kind: "branch"; readonly elements: readonly Child[] }
);

/**
 * Computes the file's layout. The file is streamed and its meta pages name its last page, so the pairs are walked
 * twice: here and in {@link boltPages}. Yields each node's size, so that the caller can yield to the event loop.
 */
export function* measureBolt(buckets: readonly BoltBucket[]): Generator<number, BoltLayout> {
  let last = { id: 0, pages: 0 };
  for (const node of nodesOf(buckets)) {
    last = node;
    yield node.pages * PAGE_BYTES;
  }
  return { root: last.id, totalBytes: (last.id + last.pages) * PAGE_BYTES };
}

/** Yields a bbolt file node by node. Keeps one leaf in memory, plus one branch per level. */
export function* boltPages(buckets: readonly BoltBucket[], layout: BoltLayout): Generator<Buffer, void> {
  const meta = { root: layout.root, pages: layout.totalBytes / PAGE_BYTES, pageBytes: PAGE_BYTES };
  for (let transaction = 0; transaction < META_PAGES; transaction += 1) {
    yield encodeMeta({ ...meta, freelist: FREELIST_PAGE, transaction });
  }
  const freelist = Buffer.alloc(PAGE_BYTES);
  writePageHeader(freelist, { id: FREELIST_PAGE, kind: PAGE_KIND.freelist, count: 0, overflow: 0 });
  yield freelist;
  for (const node of nodesOf(buckets)) yield encodeNode(node);
}

/** Yields all nodes in page order. Children precede their parent, so the last node is the root. */
function* nodesOf(buckets: readonly BoltBucket[]): Generator<Node, void> {
  const file = { nextPage: FREELIST_PAGE + 1 };
  const list: BackendPair[] = [];
  for (const bucket of buckets.toSorted((one, other) => (one.name < other.name ? -1 : 1))) {
    const value = Buffer.alloc(BUCKET_HEADER_BYTES);
    value.writeBigUInt64LE(BigInt(yield* new TreeBuilder(file).build("pairs", bucket.pairs())));
    list.push({ key: Buffer.from(bucket.name, "latin1"), value });
  }
  yield* new TreeBuilder(file).build("buckets", list);
}

/** Builds a B+ tree bottom-up. */
class TreeBuilder {
  readonly #file: { nextPage: number };
  /** For each level above the leaves, the children that have no parent yet. */
  readonly #levels: { children: Child[]; bytes: number }[] = [];

  constructor(file: { nextPage: number }) {
    this.#file = file;
  }

  /** Returns the root's page ID. */
  *build(kind: "pairs" | "buckets", pairs: Iterable<BackendPair>): Generator<Node, number> {
    let elements: BackendPair[] = [];
    let bytes = PAGE_HEADER_BYTES;
    for (const pair of pairs) {
      const more = ELEMENT_BYTES + pair.key.byteLength + pair.value.byteLength;
      // Keep at least two values per leaf: on its own, each large value could waste half a page.
      if (elements.length >= 2 && pagesOf(bytes + more) > pagesOf(bytes)) {
        yield* this.#add({ kind, elements, ...this.#allocate(bytes) }, 0);
        elements = [];
        bytes = PAGE_HEADER_BYTES;
      }
      elements.push(pair);
      bytes += more;
    }
    yield* this.#add({ kind, elements, ...this.#allocate(bytes) }, 0);
    for (let level = 0; ; level += 1) {
      const children = this.#levels[level]?.children ?? [];
      if (children.length === 1) return (children[0] as Child).id;
      yield* this.#add(this.#branch(children), level + 1);
    }
  }

  *#add(node: Node, level: number): Generator<Node, void> {
    yield node;
    const waiting = this.#levels[level] ?? { children: [], bytes: PAGE_HEADER_BYTES };
    this.#levels[level] = waiting;
    const key = Buffer.from(node.elements[0]?.key ?? []);
    waiting.children.push({ key, id: node.id });
    waiting.bytes += ELEMENT_BYTES + key.length;
    if (waiting.bytes <= PAGE_BYTES || waiting.children.length < 2 * CHILDREN_MIN) return;
    // Hold back enough children for the last branch of this level.
    const full = waiting.children;
    waiting.children = full.splice(-CHILDREN_MIN);
    waiting.bytes = branchBytes(waiting.children);
    yield* this.#add(this.#branch(full), level + 1);
  }

  #branch(elements: readonly Child[]): Node {
    return { kind: "branch", elements, ...this.#allocate(branchBytes(elements)) };
  }

  #allocate(bytes: number): { readonly id: number; readonly pages: number } {
    const place = { id: this.#file.nextPage, pages: pagesOf(bytes) };
    this.#file.nextPage += place.pages;
    return place;
  }
}

function encodeNode({ id, pages, kind, elements }: Node): Buffer {
  const page = Buffer.alloc(pages * PAGE_BYTES);
  const pageKind = kind === "branch" ? PAGE_KIND.branch : PAGE_KIND.leaf;
  writePageHeader(page, { id, kind: pageKind, count: elements.length, overflow: pages - 1 });
  let at = PAGE_HEADER_BYTES;
  let dataAt = at + elements.length * ELEMENT_BYTES;
  for (const element of elements) {
    const keyBytes = element.key.byteLength;
    page.set(element.key, dataAt);
    if ("id" in element) {
      page.writeUInt32LE(dataAt - at, at);
      page.writeUInt32LE(keyBytes, at + 4);
      page.writeBigUInt64LE(BigInt(element.id), at + 8);
    } else {
      page.writeUInt32LE(kind === "buckets" ? BUCKET_FLAG : 0, at);
      page.writeUInt32LE(dataAt - at, at + 4);
      page.writeUInt32LE(keyBytes, at + 8);
      page.writeUInt32LE(element.value.byteLength, at + 12);
      page.set(element.value, dataAt + keyBytes);
      dataAt += element.value.byteLength;
    }
    dataAt += keyBytes;
    at += ELEMENT_BYTES;
  }
  return page;
}

function branchBytes(children: readonly Child[]): number {
  return children.reduce((bytes, { key }) => bytes + ELEMENT_BYTES + key.byteLength, PAGE_HEADER_BYTES);
}

function pagesOf(bytes: number): number {
  return Math.ceil(bytes / PAGE_BYTES);
}
