import { keyRange } from "../mvcc/key-range.ts";
import type { KeyMeta, MvccStore } from "../mvcc/mvcc-store.ts";
import { STOP } from "../mvcc/tree-index.ts";
import { type Compare, Compare_CompareResult, Compare_CompareTarget } from "../proto/gen/rpc.ts";

const TARGET = Compare_CompareTarget;
const RESULT = Compare_CompareResult;

/**
 * Whether a comparison holds for every key of its range at a pinned revision (etcd txn.applyCompare). If the range is
 * empty, the counters and the lease compare as 0, and a value comparison fails.
 */
export function* evaluateCompare(
  compare: Compare,
  store: MvccStore,
  revision: number,
): Generator<undefined, boolean> {
  let keys = 0;
  let all = true;
  yield* store.visitKeyMeta(keyRange(compare.key, compare.rangeEnd), revision, (meta) => {
    keys += 1;
    all = matchesResult(compare, difference(compare, meta));
    return all ? undefined : STOP;
  });
  if (keys > 0) return all;
  if (compare.target === TARGET.VALUE) return false;
  return matchesResult(compare, difference(compare, ABSENT));
}

const ABSENT = { createRevision: 0, modRevision: 0, version: 0 };

/** Three-way comparison of the stored field with the expected one. */
function difference(compare: Compare, meta: Omit<KeyMeta, "record"> & Partial<KeyMeta>): number {
  const { targetUnion } = compare;
  switch (compare.target) {
    case TARGET.VERSION:
      return meta.version - (targetUnion?.$case === "version" ? targetUnion.value : 0);
    case TARGET.CREATE:
      return meta.createRevision - (targetUnion?.$case === "createRevision" ? targetUnion.value : 0);
    case TARGET.MOD:
      return meta.modRevision - (targetUnion?.$case === "modRevision" ? targetUnion.value : 0);
    case TARGET.VALUE: {
      const expected = targetUnion?.$case === "value" ? targetUnion.value : Buffer.alloc(0);
      return (meta.record?.().value ?? Buffer.alloc(0)).compare(expected);
    }
    case TARGET.LEASE: {
      const expected = targetUnion?.$case === "lease" ? targetUnion.value : 0n;
      const stored = meta.record?.().lease ?? 0n;
      return stored < expected ? -1 : stored > expected ? 1 : 0;
    }
    default:
      // As in etcd, an unknown target compares as equal.
      return 0;
  }
}

function matchesResult({ result }: Compare, difference: number): boolean {
  switch (result) {
    case RESULT.EQUAL:
      return difference === 0;
    case RESULT.NOT_EQUAL:
      return difference !== 0;
    case RESULT.GREATER:
      return difference > 0;
    case RESULT.LESS:
      return difference < 0;
    default:
      return true;
  }
}
