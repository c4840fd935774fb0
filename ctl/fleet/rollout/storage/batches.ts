import type { Compare, Operation } from "../../../../store/client/types.ts";

/** Of etcd's 128 compares and 128 operations, two of each are left for the state and the lock. */
const OPERATIONS_MAX = 126;
/** Keys and values in one request; etcd takes 1.5 MiB. */
const BYTES_MAX = 1024 * 1024;

/** What must stay in one transaction. */
export interface Writes {
  readonly compare: readonly Compare[];
  readonly success: readonly Operation[];
}

/** As few transactions as hold them, in their order. One that is too large for any stands alone. */
export function inBatches(all: readonly Writes[]): readonly Writes[] {
  const batches: { compare: Compare[]; success: Operation[]; bytes: number }[] = [];
  for (const writes of all) {
    const bytes = bytesOf(writes);
    const last = batches.at(-1);
    const fits =
      last !== undefined &&
      last.bytes + bytes <= BYTES_MAX &&
      last.compare.length + writes.compare.length <= OPERATIONS_MAX &&
      last.success.length + writes.success.length <= OPERATIONS_MAX;
    if (fits) {
      last.compare.push(...writes.compare);
      last.success.push(...writes.success);
      last.bytes += bytes;
    } else batches.push({ compare: [...writes.compare], success: [...writes.success], bytes });
  }
  return batches.map(({ compare, success }) => ({ compare, success }));
}

/** Holds while nobody has written the key. `revision` 0: while there is none. */
export function unchanged(key: string, revision: number): Compare {
  return { key, target: "mod", result: "=", operand: revision };
}

/** Null deletes the key. */
export function setKey(key: string, value: string | Uint8Array | null): Operation {
  return value === null ? { kind: "delete", key } : { kind: "put", key, value };
}

export function unguarded(operation: Operation): Writes {
  return { compare: [], success: [operation] };
}

function bytesOf({ compare, success }: Writes): number {
  const texts = success.flatMap((one) => {
    if (one.kind === "txn") return [];
    return one.kind === "put" ? [one.key, one.value] : [one.key];
  });
  return [...compare.map(({ key }) => key), ...texts].reduce((sum, text) => sum + Buffer.byteLength(text), 0);
}
