import { dirname } from "node:path";
import { crc32c } from "@node-rs/crc32";
import BTreeModule from "sorted-btree";
import { CodedError, errorCode } from "../../../base/errors.ts";
import { readWholeFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { invariant } from "../../../base/invariant.ts";
import {
  type Backend,
  type BackendKey,
  type BackendPair,
  BUCKETS,
  type Bucket,
} from "../../../store/backend/backend.ts";
import { bytesFromLatin1, latin1FromBytes } from "../../../store/backend/encoding.ts";
import { checkFormatVersion } from "../../../store/backend/format.ts";
import { Overlay, type WriteLayer } from "../../../store/backend/overlay.ts";

/** Estimated overhead per pair, for size(). */
const PAIR_OVERHEAD_BYTES = 16;

export interface MemBackendOptions {
  /** The committed content. Empty by default. */
  readonly file?: MemFile;
  /** Required for copy(), openCopy() and install(). */
  readonly disk?: Disk;
  /** Awaited before each commit or install takes effect, so that a simulator can inject a delay or a crash. */
  readonly beforeCommit?: () => Promise<void>;
}

/** An in-memory Backend that loses uncommitted writes in a simulated crash. */
export class MemBackend implements Backend {
  readonly file: MemFile;
  readonly #disk: Disk | undefined;
  readonly #beforeCommit: () => Promise<void>;
  readonly #overlay = new Overlay();
  #commits: Promise<void> = Promise.resolve();
  #state: "open" | "installing" | "closing" | "closed" | "crashed" = "open";

  /** Throws CodedError EFORMAT if the file has a newer format. */
  constructor(options: MemBackendOptions = {}) {
    this.file = options.file ?? new MemFile();
    this.#disk = options.disk;
    this.#beforeCommit = options.beforeCommit ?? (() => Promise.resolve());
    const meta = this.file.tree("meta");
    checkFormatVersion(
      {
        get: (_, key) => meta.get(latin1FromBytes(key)),
        put: (_, key, value) => meta.set(latin1FromBytes(key), value),
      },
      "in memory",
    );
  }

  get(bucket: Bucket, key: BackendKey): Uint8Array | undefined {
    this.#assertOpen();
    const write = this.#overlay.get(bucket, key);
    if (write !== undefined) return write ?? undefined;
    return this.file.tree(bucket).get(latin1FromBytes(key));
  }

  range(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined, limit: number): Iterable<BackendPair> {
    this.#assertOpen();
    return this.#overlay.merge(bucket, { from, to }, limit, pairsOf(this.file.tree(bucket), from, to));
  }

  put(bucket: Bucket, key: BackendKey, value: Uint8Array): void {
    this.#assertOpen();
    this.#overlay.set(bucket, key, value);
  }

  delete(bucket: Bucket, key: Uint8Array): void {
    this.#assertOpen();
    this.#overlay.set(bucket, key, null);
  }

  commit(): Promise<void> {
    if (this.#state === "crashed") return never();
    this.#assertOpen();
    const layer = this.#overlay.freeze();
    this.#commits = this.#commits.then(() => this.#commitLayer(layer));
    return this.#commits;
  }

  get pendingBytes(): number {
    return this.#overlay.pendingBytes;
  }

  size(): { readonly totalBytes: number; readonly inUseBytes: number } {
    let bytes = 0;
    for (const tree of this.file.buckets.values()) {
      for (const [key, value] of tree.entries()) bytes += key.length + value.byteLength + PAIR_OVERHEAD_BYTES;
    }
    return { totalBytes: bytes, inUseBytes: bytes };
  }

  async copy(path: string): Promise<void> {
    this.#assertOpen();
    const disk = this.#copiesDisk();
    const content = encodeMemFile(this.file);
    if (await exists(disk, path)) {
      throw new CodedError("EEXIST", `Cannot copy backend to ${path}: the file already exists`);
    }
    const file = await disk.open(path, { create: true });
    try {
      await file.write([content], 0);
    } finally {
      await file.close();
    }
  }

  async openCopy(path: string): Promise<Backend> {
    const disk = this.#copiesDisk();
    const file = decodeMemFile(await readWholeFile(disk, path), path);
    return new CopyInMemory(file, { disk, path });
  }

  async install(path: string): Promise<void> {
    this.#assertOpen();
    this.#state = "installing";
    this.#overlay.discardPending();
    await this.#commits;
    const disk = this.#copiesDisk();
    const content = decodeMemFile(await readWholeFile(disk, path), path);
    await this.#beforeCommit();
    await this.#neverAfterCrash();
    this.file.replaceBy(content);
    await disk.remove(path);
    await disk.syncFolder(dirname(path));
    await this.#neverAfterCrash();
    this.#state = "open";
  }

  /** Only waits for commits, because deletions free their memory immediately. */
  async defragment(): Promise<void> {
    this.#assertOpen();
    await this.#commits;
  }

  async close(): Promise<void> {
    if (this.#state !== "open") return;
    this.#state = "closing";
    await this.#commits;
    if (this.#state === "closing") this.#state = "closed";
  }

  /**
   * Simulates a process crash. Uncommitted writes are lost, pending and later commits never settle, and no other method
   * may be called. `file` is preserved.
   */
  crash(): void {
    this.#state = "crashed";
  }

  async #commitLayer(layer: WriteLayer): Promise<void> {
    await this.#beforeCommit();
    await this.#neverAfterCrash();
    for (const bucket of BUCKETS) {
      const tree = this.file.tree(bucket);
      layer.in(bucket).visit((key, write) => {
        if (write === null) tree.delete(key);
        else tree.set(key, write);
      });
    }
    this.#overlay.drop(layer);
  }

  async #neverAfterCrash(): Promise<void> {
    if (this.#state === "crashed") await never();
  }

  #copiesDisk(): Disk {
    invariant(this.#disk !== undefined, "a backend in memory has a disk for its copies");
    return this.#disk;
  }

  #assertOpen(): void {
    invariant(this.#state === "open", `the backend is open, not ${this.#state}`);
  }
}

/** An opened copy, whose commits are written back to its file. */
class CopyInMemory extends MemBackend {
  readonly #disk: Disk;
  readonly #path: string;

  constructor(file: MemFile, place: { readonly disk: Disk; readonly path: string }) {
    super({ file, disk: place.disk });
    this.#disk = place.disk;
    this.#path = place.path;
  }

  override async commit(): Promise<void> {
    const isChanged = this.pendingBytes > 0;
    await super.commit();
    if (!isChanged) return;
    const file = await this.#disk.open(this.#path, { create: false });
    try {
      await file.truncate(0);
      await file.write([encodeMemFile(this.file)], 0);
      await file.sync();
    } finally {
      await file.close();
    }
  }
}

async function exists(disk: Disk, path: string): Promise<boolean> {
  try {
    await (await disk.open(path, { create: false })).close();
    return true;
  } catch (error) {
    if (errorCode(error) === "ENOENT") return false;
    throw error;
  }
}

function never(): Promise<never> {
  return new Promise(() => undefined);
}

function* pairsOf(tree: MemTree, from: Uint8Array, to: Uint8Array | undefined): Generator<BackendPair> {
  const end = to === undefined ? undefined : latin1FromBytes(to);
  for (const [key, value] of tree.entries(latin1FromBytes(from))) {
    if (end !== undefined && key >= end) return;
    yield { key: bytesFromLatin1(key), value };
  }
}

const BTree = BTreeModule.default;
export type MemTree = InstanceType<typeof BTree<string, Uint8Array>>;

/** The committed pairs, which survive a crash. Open a new MemBackend on it to simulate a restart. */
export class MemFile {
  #buckets: ReadonlyMap<Bucket, MemTree> = new Map(BUCKETS.map((bucket) => [bucket, new BTree()]));

  get buckets(): ReadonlyMap<Bucket, MemTree> {
    return this.#buckets;
  }

  tree(bucket: Bucket): MemTree {
    return this.#buckets.get(bucket) as MemTree;
  }

  /** Takes over the content of `other`, which must not be used afterwards. */
  replaceBy(other: MemFile): void {
    this.#buckets = other.#buckets;
  }
}

const MAGIC = 0x6d656d62;
const PAIR_HEADER_BYTES = 8;
const CRC_BYTES = 4;

/**
 * Deterministic encoding: magic, then each bucket's pair count and pairs (key length, value length, key, value), then a
 * CRC32C. Numbers are big-endian uint32.
 */
function encodeMemFile(file: MemFile): Buffer {
  const parts: Buffer[] = [uint32(MAGIC)];
  for (const bucket of BUCKETS) {
    const tree = file.tree(bucket);
    parts.push(uint32(tree.size));
    for (const [key, value] of tree.entries()) {
      parts.push(uint32(key.length), uint32(value.byteLength), bytesFromLatin1(key), Buffer.from(value));
    }
  }
  const content = Buffer.concat(parts);
  return Buffer.concat([content, uint32(crc32c(content))]);
}

/** Throws CodedError EFORMAT for invalid bytes. `name` is the file name for the error message. */
function decodeMemFile(bytes: Buffer, name: string): MemFile {
  const end = bytes.length - CRC_BYTES;
  if (
    end < 4 ||
    bytes.readUInt32BE(0) !== MAGIC ||
    crc32c(bytes.subarray(0, end)) !== bytes.readUInt32BE(end)
  ) {
    throw new CodedError(
      "EFORMAT",
      `Cannot open backend ${name}: ${bytes.length} bytes, expected a whole copy`,
    );
  }
  const file = new MemFile();
  let at = 4;
  for (const bucket of BUCKETS) {
    const tree = file.tree(bucket);
    const count = bytes.readUInt32BE(at);
    at += 4;
    for (let i = 0; i < count; i += 1) {
      const keyAt = at + PAIR_HEADER_BYTES;
      const valueAt = keyAt + bytes.readUInt32BE(at);
      const pairEnd = valueAt + bytes.readUInt32BE(at + 4);
      tree.set(
        latin1FromBytes(bytes.subarray(keyAt, valueAt)),
        Buffer.from(bytes.subarray(valueAt, pairEnd)),
      );
      at = pairEnd;
    }
  }
  return file;
}

function uint32(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(4);
  bytes.writeUInt32BE(value >>> 0);
  return bytes;
}
