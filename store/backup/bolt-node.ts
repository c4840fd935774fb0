import { BUCKET_FLAG, ELEMENT_BYTES, PAGE_HEADER_BYTES, PAGE_KIND, readNumber } from "./bolt-format.ts";

/** Keys and values are views of the node's buffer. */
export type BoltNode =
  | { readonly kind: "leaf"; readonly elements: readonly LeafElement[] }
  | { readonly kind: "branch"; readonly elements: readonly BranchElement[] };

export interface LeafElement {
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
export interface KeyBounds {
  readonly from: Buffer | undefined;
  readonly to: Buffer | undefined;
}

/** Decodes a leaf or branch page. Returns a description of the error if it is invalid. */
export function decodeNode(bytes: Buffer, bounds: KeyBounds): BoltNode | string {
  const kind = bytes.readUInt16LE(8);
  const count = bytes.readUInt16LE(10);
  const isLeaf = kind === PAGE_KIND.leaf;
  if (!isLeaf && kind !== PAGE_KIND.branch) return `kind 0x${kind.toString(16)}, expected a leaf or a branch`;
  if (!isLeaf && count === 0) return "a branch without a child, expected one or more";
  let dataAt = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
  if (dataAt > bytes.length) return `${count} elements, expected what fits into ${bytes.length} bytes`;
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
  return disorder(node, bounds) ?? node;
}

function disorder({ elements }: BoltNode, { from, to }: KeyBounds): string | undefined {
  let before: Buffer | undefined;
  for (const [i, { key }] of elements.entries()) {
    if (key.length === 0) return `an empty key in element ${i}, expected one byte or more`;
    const isBehind =
      before === undefined ? from === undefined || from.compare(key) <= 0 : before.compare(key) < 0;
    if (!isBehind) return `the key of element ${i} out of order, expected ascending keys`;
    before = key;
  }
  if (before === undefined || to === undefined || before.compare(to) < 0) return undefined;
  return "a key that belongs to the next page, expected ascending keys";
}
