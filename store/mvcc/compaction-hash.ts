import { crc32c } from "@node-rs/crc32";
import type { BackendPair } from "../backend/backend.ts";
import type { decodeRevisionKey } from "./revision.ts";

/** The hash of all records up to a revision, computed during the compaction at that revision. */
export interface CompactionHash {
  readonly hash: number;
  readonly revision: number;
  /** The previous compaction's revision, or -1. Two hashes are comparable only if this is equal. */
  readonly compactRevision: number;
}

/**
 * Hashes the records that a compaction scans, including those that it deletes. The result equals HashKV at that
 * revision before the compaction, without an extra scan (etcd mvcc/kvstore_compaction.go).
 */
export class CompactionHasher {
  readonly #compactRevision: number;
  #isAnythingKept = false;
  #hash = crc32c("key");
  #unhashed: Uint8Array[] = [];

  constructor(compactRevision: number) {
    this.#compactRevision = compactRevision;
  }

  /** Call this before any `add` if the compaction retains a revision of some key. */
  markKept(): void {
    this.#isAnythingKept = true;
  }

  /** Adds the next record in revision order. `isKept` is whether the compaction retains it. */
  add({ key, value }: BackendPair, at: ReturnType<typeof decodeRevisionKey>, isKept: boolean): void {
    // As in etcd, skip dropped records at or below the previous compaction, unless nothing is retained at all.
    if (at.main <= this.#compactRevision && this.#isAnythingKept && !isKept) return;
    if (at.main === this.#compactRevision && at.tombstone) return;
    this.#unhashed.push(key, value);
  }

  /** Hashes the added records in one native call. Call it after each page. */
  endPage(): void {
    if (this.#unhashed.length > 0) this.#hash = crc32c(Buffer.concat(this.#unhashed), this.#hash);
    this.#unhashed = [];
  }

  at(revision: number): CompactionHash {
    this.endPage();
    return { hash: this.#hash, revision, compactRevision: this.#compactRevision };
  }
}
