import { CodedError } from "../../base/errors.ts";

export type Bucket = (typeof BUCKETS)[number];

/** Bucket names follow etcd's schema. Older releases ignore buckets that were added later. */
export const BUCKETS = [
  "key",
  "meta",
  "lease",
  "alarm",
  "members",
  "members_removed",
  "auth",
  "authUsers",
  "authRoles",
] as const;

/** Bytes, or the equivalent latin1 string, which is cheaper. */
export type BackendKey = Uint8Array | string;

/**
 * The key-value file under the store. Keys and values are bytes, and keys sort bytewise. Reads are synchronous and see
 * writes immediately. `commit()` makes writes durable atomically, so a crash never separates data from its applied index.
 */
export interface Backend {
  /** Returns undefined if the key is absent. The backend owns the value, so don't modify it. */
  get(bucket: Bucket, key: BackendKey): Uint8Array | undefined;
  /**
   * Returns the pairs in [from, to) in key order. An undefined `to` and a `limit` of 0 mean unbounded. Consume the
   * result synchronously, without writing to the bucket.
   */
  range(bucket: Bucket, from: Uint8Array, to: Uint8Array | undefined, limit: number): Iterable<BackendPair>;
  /** Takes ownership of `value`, and copies `key`. */
  put(bucket: Bucket, key: BackendKey, value: Uint8Array): void;
  delete(bucket: Bucket, key: Uint8Array): void;
  /**
   * Atomically makes all earlier writes durable. Later writes belong to the next commit. A rejection is fatal and the
   * process must exit: the file holds either this commit or the previous one.
   */
  commit(): Promise<void>;
  /** Bytes written but not yet committed, which {@link size} doesn't include. */
  readonly pendingBytes: number;
  /** The file size, and how much of it is in use. */
  size(): { readonly totalBytes: number; readonly inUseBytes: number };
  /**
   * Writes a consistent, compacted copy of the committed state to a new file, without syncing it. Doesn't block reads
   * or commits. Throws CodedError EEXIST or ENOSPC.
   */
  copy(path: string): Promise<void>;
  /**
   * Opens the output of any member's `copy` as a separate backend. Close it before moving or installing the file.
   * Throws CodedError ENOENT, EFORMAT or EDAMAGED.
   */
  openCopy(path: string): Promise<Backend>;
  /**
   * Atomically and durably replaces the content with the synced copy at `path`, which is moved. Waits for running
   * commits and copies, and discards uncommitted writes. Only `size` and `pendingBytes` may be used until it resolves.
   * A rejection is fatal.
   */
  install(path: string): Promise<void>;
  /**
   * Releases unused space to the file system. It is crash-safe, and reads, writes and commits continue meanwhile.
   * Rejects with a CodedError and leaves the backend usable: ECANCELED on close or install, ENOSPC, or another I/O
   * error.
   */
  defragment(): Promise<void>;
  /** Waits for running commits and copies, then closes. Discards uncommitted writes. Idempotent. */
  close(): Promise<void>;
}

export interface BackendPair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/** A few milliseconds of work. */
const PAIRS_PER_STEP = 500;
/** Appending a zero byte to a key gives the key's immediate successor. */
const ZERO = Buffer.from([0]);

/** Visits a bucket's pairs in key order, yielding periodically. The bucket may be modified between yields. */
export function* visitBucket(
  backend: Pick<Backend, "range">,
  bucket: Bucket,
  visit: (pair: BackendPair) => void,
): Generator<undefined, void> {
  for (let from: Uint8Array = Buffer.alloc(0); ;) {
    const pairs = [...backend.range(bucket, from, undefined, PAIRS_PER_STEP)];
    for (const pair of pairs) visit(pair);
    const last = pairs.at(-1);
    if (last === undefined || pairs.length < PAIRS_PER_STEP) return;
    from = Buffer.concat([last.key, ZERO]);
    yield;
  }
}

export function damagedBackend(path: string, reason: string): CodedError<"EDAMAGED"> {
  return new CodedError(
    "EDAMAGED",
    `Cannot use backend ${path}: the file is corrupt: ${reason}. Replace the member that wrote it, or restore a backup`,
  );
}
