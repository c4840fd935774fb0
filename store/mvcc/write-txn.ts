import { invariant } from "../../base/invariant.ts";
import type { Backend } from "../backend/backend.ts";
import { bytesFromLatin1, latin1FromBytes } from "../backend/encoding.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { KeyIndex } from "./key-index.ts";
import type { KeyRange } from "./key-range.ts";
import { encodeRecord } from "./records.ts";
import { encodeRevisionKey, revisionKeyText } from "./revision.ts";
import type { TreeIndex } from "./tree-index.ts";
import type { Change, LeaseBindings } from "./types.ts";

/** Keys visited, and keys deleted, between yields: a few milliseconds each. */
const KEYS_PER_STEP = 5000;
const DELETIONS_PER_STEP = 500;

const NO_LEASE = 0n;

/**
 * A set of changes at main revision `beginRevision + 1`. They go to the index and the backend immediately, and become
 * visible when the transaction ends. There is no rollback, so validate before writing.
 */
export class WriteTxn {
  readonly beginRevision: number;
  #changes: Change[] = [];
  readonly #index: TreeIndex;
  readonly #backend: Backend;
  readonly #leases: LeaseBindings;

  constructor(
    beginRevision: number,
    deps: { readonly index: TreeIndex; readonly backend: Backend; readonly leases: LeaseBindings },
  ) {
    this.beginRevision = beginRevision;
    this.#index = deps.index;
    this.#backend = deps.backend;
    this.#leases = deps.leases;
  }

  /** The revision for reads inside the transaction, which see its own changes. */
  get revision(): number {
    return this.#changes.length > 0 ? this.beginRevision + 1 : this.beginRevision;
  }

  get changes(): readonly Change[] {
    return this.#changes;
  }

  /** `lease` must exist, or be 0n for none. Copies `key` (bytes or latin1) and `value`. */
  put(key: Buffer | string, value: Buffer, lease: bigint): void {
    const revision = this.beginRevision + 1;
    const sub = this.#changes.length;
    const index = this.#indexOf(latin1FromBytes(key));
    const { createRevision, version } = index.put(revision, sub);
    const record = encodeRecord({
      key: index.key,
      createRevision,
      modRevision: revision,
      version,
      value,
      lease,
    });
    this.#backend.put("key", revisionKeyText(revision, sub), record);
    const change: Change = { key: index.key, revision, kind: version === 1 ? "create" : "update", record };
    // Most transactions have one change, and the first push() would make V8 allocate 17 slots.
    if (sub === 0) this.#changes = [change];
    else this.#changes.push(change);
    this.#bindLease(index.key, lease);
  }

  /** Deletes the keys of a range in order, and returns their count. */
  *deleteRange(range: KeyRange): Generator<undefined, number> {
    const { revision } = this;
    const found: KeyIndex[] = [];
    for (let rest: KeyRange | undefined = range; rest !== undefined;) {
      if (rest !== range) yield;
      rest = this.#index.visit(rest, KEYS_PER_STEP, (index) => {
        if (index.at(revision) !== undefined) found.push(index);
        return undefined;
      });
    }
    yield* this.#deleteAll(found);
    return found.length;
  }

  /** Deletes latin1 keys in the given order. They must exist. */
  *deleteKeys(keys: readonly string[]): Generator<undefined, void> {
    yield* this.#deleteAll(keys.map((key) => this.#index.get(key)));
  }

  *#deleteAll(found: readonly (KeyIndex | undefined)[]): Generator<undefined, void> {
    for (const [i, index] of found.entries()) {
      if (i > 0 && i % DELETIONS_PER_STEP === 0) yield;
      if (index === undefined) invariant(false, "a key that is deleted existed");
      this.#delete(index);
    }
  }

  #delete(index: KeyIndex): void {
    const revision = this.beginRevision + 1;
    const sub = this.#changes.length;
    const { key } = index;
    const record = KeyValue.encode({
      key: bytesFromLatin1(key),
      createRevision: 0,
      modRevision: 0,
      version: 0,
      value: EMPTY_BYTES,
      lease: NO_LEASE,
    }).finish();
    this.#backend.put("key", encodeRevisionKey(revision, sub, true), record);
    const existed = index.tombstone(revision, sub);
    invariant(existed, "a key that is deleted existed");
    this.#changes.push({ key, revision, kind: "delete", record });
    this.#bindLease(key, NO_LEASE);
  }

  #indexOf(key: string): KeyIndex {
    const known = this.#index.get(key);
    if (known !== undefined) return known;
    const fresh = new KeyIndex(key);
    this.#index.add(fresh);
    return fresh;
  }

  #bindLease(key: string, lease: bigint): void {
    const bound = this.#leases.leaseOf(key);
    if (bound === lease) return;
    if (bound !== NO_LEASE) this.#leases.detach(bound, key);
    if (lease !== NO_LEASE) this.#leases.attach(lease, key);
  }
}
