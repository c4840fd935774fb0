import { sortInSteps } from "../../base/async/steps.ts";
import type { Backend } from "../backend/backend.ts";
import { bytesFromLatin1, latin1FromBytes } from "../backend/encoding.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { KeyValue } from "../proto/gen/kv.ts";
import { type RangeRequest, RangeRequest_SortOrder, RangeRequest_SortTarget } from "../proto/gen/rpc.ts";
import type { KeyState } from "./key-index.ts";
import { type KeyRange, keyRange } from "./key-range.ts";
import { readRecord } from "./records.ts";
import type { TreeIndex } from "./tree-index.ts";

/** Limits on the work between yields: about a millisecond each. */
const KEYS_PER_STEP = 2000;
const RECORDS_PER_STEP = 250;
const BYTES_PER_STEP = 1024 * 1024;

const SORT_TARGET = RangeRequest_SortTarget;
const SORT_ORDER = RangeRequest_SortOrder;

export interface RangeResult {
  /** Marshalled `mvccpb.KeyValue`s, shared with the backend and read-only. */
  readonly kvs: readonly Uint8Array[];
  readonly more: boolean;
  readonly count: number;
}

interface Hit extends KeyState {
  readonly key: string;
}

/**
 * Reads a range at a pinned revision (etcd txn.executeRange and mvcc rangeKeys). Filtering and sorting use only the
 * index, except for a sort by value. Records are read only for the returned keys, and not at all for keys_only.
 */
export function* readRange(
  request: RangeRequest,
  revision: number,
  from: { readonly index: TreeIndex; readonly backend: Backend },
): Generator<undefined, RangeResult> {
  const range = keyRange(request.key, request.rangeEnd);
  const hitsMax = request.countOnly ? 0 : fetchLimit(request);
  const { hits, count } = yield* collect(from.index, range, revision, hitsMax);
  const matching = hasRevisionFilters(request) ? hits.filter((hit) => passesFilters(request, hit)) : hits;
  if (request.sortTarget === SORT_TARGET.VALUE) {
    return yield* readSortedByValue(request, matching, count, from.backend);
  }
  const sorted = yield* sortHits(request, matching);
  const { limited, more } = applyLimit(request, sorted);
  if (request.keysOnly) return { kvs: yield* mapInSteps(limited, keyOnly), more, count };
  return { kvs: yield* readRecords(from.backend, limited), more, count };
}

/** Whether the request is a plain get of one key, which is the common case. */
export function isSingleKeyGet(request: RangeRequest): boolean {
  return (
    request.rangeEnd.length === 0 && !request.countOnly && !request.keysOnly && !hasRevisionFilters(request)
  );
}

/** The fast path of {@link readRange} for a single-key get. Doesn't yield. */
export function readKey(
  { key }: RangeRequest,
  revision: number,
  from: { readonly index: TreeIndex; readonly backend: Backend },
): RangeResult {
  const state = from.index.stateAt(latin1FromBytes(key), revision);
  const kvs = state === undefined ? [] : [readRecord(from.backend, state)];
  return { kvs, more: false, count: kvs.length };
}

/** Returns the first `hitsMax` keys of a range at `revision`, and the total count. */
function* collect(
  index: TreeIndex,
  range: KeyRange,
  revision: number,
  hitsMax: number,
): Generator<undefined, { readonly hits: Hit[]; readonly count: number }> {
  const hits: Hit[] = [];
  let count = 0;
  let rest: KeyRange | undefined = range;
  for (;;) {
    rest = index.visit(rest, KEYS_PER_STEP, (keyIndex) => {
      const state = keyIndex.at(revision);
      if (state === undefined) return undefined;
      count += 1;
      const { main, sub, createRevision, version } = state;
      if (hits.length < hitsMax) hits.push({ key: keyIndex.key, main, sub, createRevision, version });
      return undefined;
    });
    if (rest === undefined) return { hits, count };
    yield;
  }
}

function* readRecords(backend: Backend, hits: readonly Hit[]): Generator<undefined, Uint8Array[]> {
  const records: Uint8Array[] = [];
  let bytes = 0;
  for (const hit of hits) {
    const record = readRecord(backend, hit);
    records.push(record);
    bytes += record.byteLength;
    if (records.length === hits.length) break;
    if (records.length % RECORDS_PER_STEP !== 0 && bytes < BYTES_PER_STEP) continue;
    bytes = 0;
    yield;
  }
  return records;
}

/** Sorting by value has to read every record in the range. */
function* readSortedByValue(
  request: RangeRequest,
  hits: readonly Hit[],
  count: number,
  backend: Backend,
): Generator<undefined, RangeResult> {
  const records = yield* readRecords(backend, hits);
  const direction = request.sortOrder === SORT_ORDER.DESCEND ? -1 : 1;
  const valued = yield* mapInSteps(records, (record) => ({ record, value: KeyValue.decode(record).value }));
  const sorted = yield* sortInSteps(valued, (a, b) => direction * a.value.compare(b.value));
  const { limited, more } = applyLimit(request, sorted);
  const kvs = yield* mapInSteps(limited, ({ record }) => (request.keysOnly ? withoutValue(record) : record));
  return { kvs, more, count };
}

function* mapInSteps<From, To>(all: readonly From[], map: (one: From) => To): Generator<undefined, To[]> {
  const mapped: To[] = [];
  for (const one of all) {
    if (mapped.length > 0 && mapped.length % RECORDS_PER_STEP === 0) yield;
    mapped.push(map(one));
  }
  return mapped;
}

/** How many keys to fetch: limit + 1 (to detect `more`), or all if filtering or sorting follows. */
function fetchLimit(request: RangeRequest): number {
  const isPlain = isDefaultOrder(request) && !hasRevisionFilters(request);
  return request.limit > 0 && isPlain ? request.limit + 1 : Number.POSITIVE_INFINITY;
}

/**
 * Whether the request uses the index's order. As in etcd, order NONE qualifies for any target, so with a limit only the
 * first keys are fetched and then sorted.
 */
export function isDefaultOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  return sortOrder === SORT_ORDER.NONE || (sortTarget === SORT_TARGET.KEY && sortOrder === SORT_ORDER.ASCEND);
}

export function hasRevisionFilters(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

function passesFilters(request: RangeRequest, { main, createRevision }: Hit): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (
    (maxModRevision === 0 || main <= maxModRevision) &&
    (minModRevision === 0 || main >= minModRevision) &&
    (maxCreateRevision === 0 || createRevision <= maxCreateRevision) &&
    (minCreateRevision === 0 || createRevision >= minCreateRevision)
  );
}

function* sortHits(request: RangeRequest, hits: Hit[]): Generator<undefined, readonly Hit[]> {
  const { sortOrder, sortTarget } = request;
  if (sortTarget === SORT_TARGET.KEY) return sortOrder === SORT_ORDER.DESCEND ? hits.reverse() : hits;
  const number = sortNumber(sortTarget);
  const direction = sortOrder === SORT_ORDER.DESCEND ? -1 : 1;
  return yield* sortInSteps(hits, (a, b) => direction * (number(a) - number(b)));
}

function sortNumber(target: RangeRequest["sortTarget"]): (hit: Hit) => number {
  switch (target) {
    case SORT_TARGET.VERSION:
      return (hit) => hit.version;
    case SORT_TARGET.CREATE:
      return (hit) => hit.createRevision;
    default:
      return (hit) => hit.main;
  }
}

function applyLimit<T>(request: RangeRequest, all: readonly T[]): { limited: readonly T[]; more: boolean } {
  const more = request.limit > 0 && all.length > request.limit;
  return { limited: more ? all.slice(0, request.limit) : all, more };
}

/** Like etcd 3.7, serves keys_only from the index, which doesn't have the lease. */
function keyOnly({ key, main, createRevision, version }: Hit): Uint8Array {
  return KeyValue.encode({
    key: bytesFromLatin1(key),
    createRevision,
    modRevision: main,
    version,
    value: EMPTY_BYTES,
    lease: 0n,
  }).finish();
}

function withoutValue(record: Uint8Array): Uint8Array {
  return KeyValue.encode({ ...KeyValue.decode(record), value: EMPTY_BYTES }).finish();
}
