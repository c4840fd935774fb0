import { compareLatin1 } from "../backend/encoding.ts";
import { type KeyRange, keyRange } from "../mvcc/key-range.ts";
import { type Permission, Permission_Type } from "../proto/gen/auth.ts";
import type { Access } from "./types.ts";

/** The latin1 keys in [start, end). */
interface Span {
  readonly start: string;
  end: string;
}

/** Sorts after every latin1 string. */
const NO_END = "\u0100";

/** The union of a set of key permissions (etcd unifiedRangePermissions). Adjacent ranges are merged. */
export class RangePermissions {
  readonly #spans: Readonly<Record<Access, readonly Span[]>>;

  constructor(permissions: readonly Permission[]) {
    const spansOf = (type: Permission_Type) =>
      mergeSpans(
        permissions.filter(({ permType }) => permType === type || permType === Permission_Type.READWRITE),
      );
    this.#spans = { read: spansOf(Permission_Type.READ), write: spansOf(Permission_Type.WRITE) };
  }

  /** An inverted range is empty, but still requires permission on its start key. */
  covers(access: Access, { start, end = NO_END, single }: KeyRange): boolean {
    const span = findSpan(this.#spans[access], start);
    return span !== undefined && start < span.end && (single || end <= span.end);
  }
}

function mergeSpans(permissions: readonly Permission[]): Span[] {
  const spans: Span[] = [];
  for (const span of permissions.map(spanOf).sort((a, b) => compareLatin1(a.start, b.start))) {
    const last = spans.at(-1);
    if (last === undefined || last.end < span.start) spans.push(span);
    else if (last.end < span.end) last.end = span.end;
  }
  return spans;
}

function spanOf({ key, rangeEnd }: Permission): Span {
  const { start, end, single } = keyRange(key, rangeEnd);
  return { start, end: single ? `${start}\0` : (end ?? NO_END) };
}

/** Returns the last span that starts at or before `key`. */
function findSpan(spans: readonly Span[], key: string): Span | undefined {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (spans[middle]!.start <= key) low = middle + 1;
    else high = middle;
  }
  return spans[low - 1];
}
