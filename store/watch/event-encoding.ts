import { bytesFromLatin1 } from "../backend/encoding.ts";
import type { Change } from "../mvcc/types.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { BinaryWriter } from "../proto/binary-writer.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import type { EventBatch, History, WatchSpec } from "./types.ts";

const TYPE_TAG = 0x08;
const TYPE_DELETE = 1;
const KV_TAG = 0x12;
const PREV_KV_TAG = 0x1a;

/** Events encoded between yields: a few milliseconds. */
const EVENTS_PER_STEP = 500;

/** The options that affect a watcher's events. Watchers with equal options share the encoded events. */
export type EventOptions = Pick<WatchSpec, "prevKv" | "noPut" | "noDelete">;

/** Lazily marshals a change as `mvccpb.Event`, and caches the result. */
export class EncodedChange {
  readonly change: Change;
  readonly #history: History;
  #plain: Buffer | undefined;
  #withPrevious: Buffer | undefined;

  constructor(change: Change, history: History) {
    this.change = change;
    this.#history = history;
  }

  event(prevKv: boolean): Buffer {
    if (!prevKv || this.change.kind === "create") {
      this.#plain ??= this.#encode(undefined);
      return this.#plain;
    }
    this.#withPrevious ??= this.#encode(this.#history.recordAt(this.change.key, this.change.revision - 1));
    return this.#withPrevious;
  }

  #encode(previous: Uint8Array | undefined): Buffer {
    const { kind, key, revision, record } = this.change;
    // Encode this first, because two open BinaryWriters can't share the slab.
    const keyValue = kind === "delete" ? deletedKeyValue(key, revision) : record;
    const writer = new BinaryWriter();
    if (kind === "delete") writer.uint32(TYPE_TAG).int32(TYPE_DELETE);
    writer.uint32(KV_TAG).bytes(keyValue);
    if (previous !== undefined) writer.uint32(PREV_KV_TAG).bytes(previous);
    return writer.finish();
  }
}

/** The changes of one revision that match one target, with a cached batch for each combination of options. */
export class TargetEvents {
  readonly #changes: EncodedChange[] = [];
  readonly #batches = new Map<number, EventBatch | undefined>();

  add(change: EncodedChange): void {
    this.#changes.push(change);
  }

  /** Returns undefined if the watcher's filters exclude every event. */
  *batch(revision: number, eventOptions: EventOptions): Generator<undefined, EventBatch | undefined> {
    const cacheKey =
      (eventOptions.prevKv ? 1 : 0) | (eventOptions.noPut ? 2 : 0) | (eventOptions.noDelete ? 4 : 0);
    if (!this.#batches.has(cacheKey))
      this.#batches.set(cacheKey, yield* this.#makeBatch(revision, eventOptions));
    return this.#batches.get(cacheKey);
  }

  *#makeBatch(
    revision: number,
    { prevKv, noPut, noDelete }: EventOptions,
  ): Generator<undefined, EventBatch | undefined> {
    const events: Buffer[] = [];
    for (const [i, change] of this.#changes.entries()) {
      if (i > 0 && i % EVENTS_PER_STEP === 0) yield;
      const isWanted = !(change.change.kind === "delete" ? noDelete : noPut);
      if (isWanted) events.push(change.event(prevKv));
    }
    return events.length === 0 ? undefined : { revision, events };
  }
}

/** As in etcd, a delete event carries only the key and the revision of the deletion. */
function deletedKeyValue(key: string, revision: number): Buffer {
  return KeyValue.encode({
    key: bytesFromLatin1(key),
    createRevision: 0,
    modRevision: revision,
    version: 0,
    value: EMPTY_BYTES,
    lease: 0n,
  }).finish();
}
