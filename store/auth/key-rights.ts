import { compareLatin1 } from "../backend/latin1.ts";
import { type KeyRange, keyRange } from "../mvcc/key-range.ts";
import { type Permission, Permission_Type } from "../proto/gen/auth.ts";
import type { Access } from "./types.ts";

/** Keys from `start` to below `end`, as latin1 strings. */
interface Span {
  readonly start: string;
  end: string;
}

/** No latin1 string is as large as this one. */
const NO_END = "\u0100";

/** The keys that some permissions cover together. Ranges that touch count as one. */
export class KeyRights {
  readonly #spans: Readonly<Record<Access, readonly Span[]>>;

  constructor(permissions: readonly Permission[]) {
    const spansOf = (type: Permission_Type) =>
      joined(
        permissions.filter(({ permType }) => permType === type || permType === Permission_Type.READWRITE),
      );
    this.#spans = { read: spansOf(Permission_Type.READ), write: spansOf(Permission_Type.WRITE) };
  }

  /** A range that ends before it starts has no key, and takes the right to its start. */
  covers(access: Access, { start, end = NO_END, single }: KeyRange): boolean {
    const span = lastFrom(this.#spans[access], start);
    return span !== undefined && start < span.end && (single || end <= span.end);
  }
}

function joined(permissions: readonly Permission[]): Span[] {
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

/** The last span that starts at the key or before it. */
function lastFrom(spans: readonly Span[], key: string): Span | undefined {
  let low = 0;
  let high = spans.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (spans[middle]!.start <= key) low = middle + 1;
    else high = middle;
  }
  return spans[low - 1];
}
