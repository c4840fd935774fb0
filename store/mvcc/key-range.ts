import { latin1FromBytes } from "../backend/encoding.ts";

/** Latin1 keys in [start, end), or only `start` if `single`. An undefined `end` is unbounded. */
export interface KeyRange {
  readonly start: string;
  readonly end: string | undefined;
  readonly single: boolean;
}

export const ALL_KEYS: KeyRange = { start: "", end: undefined, single: false };

/** Follows etcd: an empty range_end means one key, "\0" means all keys from `key`, and otherwise it is exclusive. */
export function keyRange(key: Uint8Array, rangeEnd: Uint8Array): KeyRange {
  const start = latin1FromBytes(key);
  if (rangeEnd.length === 0) return { start, end: undefined, single: true };
  if (rangeEnd.length === 1 && rangeEnd[0] === 0) return { start, end: undefined, single: false };
  return { start, end: latin1FromBytes(rangeEnd), single: false };
}

export function isInRange(key: string, { start, end, single }: KeyRange): boolean {
  return single ? key === start : key >= start && (end === undefined || key < end);
}
