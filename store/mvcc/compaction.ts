import type { Backend } from "../backend/backend.ts";
import { latin1FromBytes } from "../backend/encoding.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { type CompactionHash, CompactionHasher } from "./hash.ts";
import { ALL_KEYS, type KeyRange } from "./key-range.ts";
import { readPage } from "./records.ts";
import { decodeRevisionKey, encodeMainRevision, encodeRevisionKey } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";

/** About a millisecond each. All members compact at once, so a put can wait for one step at every hop. */
const KEYS_PER_STEP = 1000;
const RECORDS_PER_STEP = 125;
/** How many recent compaction hashes to keep (etcd mvcc/hash.go). */
const HASHES_MAX = 10;

const SCHEDULED_KEY = Buffer.from("scheduledCompactRev");
const FINISHED_KEY = Buffer.from("finishedCompactRev");

type IndexPhase = {
  readonly kind: "index";
  readonly target: number;
  readonly rest: KeyRange;
  readonly hasher: CompactionHasher;
};
type RecordsPhase = {
  readonly kind: "records";
  readonly target: number;
  readonly cursor: Buffer;
  readonly hasher: CompactionHasher;
};
type Phase = IndexPhase | RecordsPhase;

/**
 * Incremental compaction: first trims the index, then deletes the backend records that the index no longer references.
 * The scheduled and finished revisions are persisted, so an interrupted compaction reruns after a restart. A newly
 * scheduled compaction waits for the running one.
 */
export class Compaction {
  readonly #index: TreeIndex;
  readonly #backend: Backend;
  #scheduled: number;
  #finished: number;
  #phase: Phase | undefined;
  /** A restart interrupted this compaction, so some records were deleted without being hashed. */
  #isResumed: boolean;
  #hashes: readonly CompactionHash[] = [];

  constructor(deps: { readonly index: TreeIndex; readonly backend: Backend }) {
    this.#index = deps.index;
    this.#backend = deps.backend;
    this.#scheduled = readMeta(deps.backend, SCHEDULED_KEY);
    this.#finished = readMeta(deps.backend, FINISHED_KEY);
    this.#isResumed = this.#scheduled > this.#finished;
  }

  /** Hashes of the last {@link HASHES_MAX} uninterrupted compactions, oldest first. */
  get hashes(): readonly CompactionHash[] {
    return this.#hashes;
  }

  /** The latest scheduled revision, or -1. Reads below it fail. */
  get revision(): number {
    return Math.max(this.#scheduled, this.#finished);
  }

  schedule(revision: number): void {
    this.#scheduled = revision;
    this.#backend.put("meta", SCHEDULED_KEY, encodeRevisionKey(revision, 0, false));
  }

  /** The revision that the next step compacts to, or undefined if idle. */
  get target(): number | undefined {
    if (this.#phase !== undefined) return this.#phase.target;
    return this.#scheduled > this.#finished ? this.#scheduled : undefined;
  }

  /** Does a bounded amount of work. Returns whether more remains. */
  step(): boolean {
    const { target } = this;
    if (target === undefined) return false;
    this.#phase ??= {
      kind: "index",
      target,
      rest: ALL_KEYS,
      hasher: new CompactionHasher(this.#finished),
    };
    switch (this.#phase.kind) {
      case "index":
        this.#phase = this.#compactKeys(this.#phase);
        break;
      case "records":
        this.#phase = this.#deleteRecords(this.#phase);
        break;
      default:
        this.#phase satisfies never;
    }
    return this.target !== undefined;
  }

  #compactKeys({ target, rest, hasher }: IndexPhase): Phase {
    const emptied: string[] = [];
    const next = this.#index.visit(rest, KEYS_PER_STEP, (keyIndex) => {
      if (keyIndex.retainedAt(target) !== undefined) hasher.markKept();
      keyIndex.compact(target);
      if (keyIndex.isEmpty) emptied.push(keyIndex.key);
      return undefined;
    });
    for (const key of emptied) this.#index.delete(key);
    if (next !== undefined) return { kind: "index", target, rest: next, hasher };
    return { kind: "records", target, cursor: encodeMainRevision(0), hasher };
  }

  #deleteRecords({ target, cursor, hasher }: RecordsPhase): Phase | undefined {
    const end = encodeMainRevision(target + 1);
    const { pairs, rest } = readPage(this.#backend, cursor, end, RECORDS_PER_STEP);
    for (const pair of pairs) {
      const at = decodeRevisionKey(pair.key);
      const isKept = this.#index.get(latin1FromBytes(KeyValue.decode(pair.value).key))?.has(at) ?? false;
      hasher.add(pair, at, isKept);
      if (!isKept) this.#backend.delete("key", pair.key);
    }
    hasher.endPage();
    if (rest !== undefined) return { kind: "records", target, cursor: rest, hasher };
    if (!this.#isResumed) this.#hashes = [...this.#hashes, hasher.at(target)].slice(-HASHES_MAX);
    this.#isResumed = false;
    this.#finished = target;
    this.#backend.put("meta", FINISHED_KEY, encodeRevisionKey(target, 0, false));
    return undefined;
  }
}

function readMeta(backend: Backend, key: Buffer): number {
  const record = backend.get("meta", key);
  return record === undefined ? -1 : decodeRevisionKey(record).main;
}
