import { crc32c } from "@node-rs/crc32";
import type { Backend, BackendPair } from "../backend/backend.ts";
import { latin1FromBytes } from "../backend/encoding.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { ALL_KEYS, type KeyRange } from "./key-range.ts";
import { readPage } from "./records.ts";
import { decodeRevisionKey, encodeMainRevision } from "./revision.ts";
import { STOP, type TreeIndex } from "./tree-index.ts";

const KEYS_PER_STEP = 5000;

/**
 * CRC-32C of the records up to `revision`, compatible with etcd (mvcc/hash.go). Skips the records that the compaction
 * at `compactRevision` deletes, so members agree whether or not it has finished. Of those that it retains, only the
 * ones still current at `revision` count, unless no key is live at `revision`.
 */
export function* hashRecords(
  revisions: { readonly revision: number; readonly compactRevision: number },
  from: { readonly index: TreeIndex; readonly backend: Backend },
): Generator<undefined, number> {
  const { revision, compactRevision } = revisions;
  const keptAt = (yield* hasLiveKey(from.index, revision)) ? revision : compactRevision;
  let hash = crc32c("key");
  const end = encodeMainRevision(Math.max(revision + 1, 0));
  let cursor = encodeMainRevision(0);
  for (;;) {
    const { pairs, rest } = readPage(from.backend, cursor, end);
    for (const { key, value } of pairs) {
      const at = decodeRevisionKey(key);
      if (at.main <= compactRevision) {
        const kept = from.index.get(latin1FromBytes(KeyValue.decode(value).key))?.retainedAt(keptAt);
        if (kept?.main !== at.main || kept.sub !== at.sub) continue;
      }
      if (at.main === compactRevision && at.tombstone) continue;
      hash = crc32c(value, crc32c(key, hash));
    }
    if (rest === undefined) return hash;
    cursor = rest;
    yield;
  }
}

function* hasLiveKey(index: TreeIndex, revision: number): Generator<undefined, boolean> {
  let found = false;
  let rest: KeyRange | undefined = ALL_KEYS;
  for (;;) {
    rest = index.visit(rest, KEYS_PER_STEP, (keyIndex) => {
      found = keyIndex.retainedAt(revision)?.tombstone === false;
      return found ? STOP : undefined;
    });
    if (rest === undefined) return found;
    yield;
  }
}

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
