/** What a live tail has shown so far. It knows no browser. */
import { printable } from "../../../base/text/printable.ts";
import type { TailItem } from "../../protocol/tail.ts";

/** The oldest rows go beyond either limit, so that a page that is left open stays quick. */
export const ROWS_MAX = 1_000;
export const CHARACTERS_MAX = 500_000;

export type Row = { readonly key: number } & (
  | {
      readonly kind: "line";
      readonly atMs: number;
      readonly source: string;
      readonly text: string;
      readonly moreBytes: number;
    }
  | { readonly kind: "skipped"; readonly lines: number }
  /** The tail was away. Nobody has counted what was shipped meanwhile. */
  | { readonly kind: "gap" }
);

export interface Rows {
  readonly rows: readonly Row[];
  /** Since the page was opened. */
  readonly lines: number;
  readonly skipped: number;
}

export const NO_ROWS: Rows = { rows: [], lines: 0, skipped: 0 };

export function withItems(before: Rows, items: readonly TailItem[]): Rows {
  const rows = [...before.rows];
  let { lines, skipped } = before;
  for (const item of items) {
    const last = rows.at(-1);
    const key = (last?.key ?? 0) + 1;
    if ("text" in item) {
      const { atMs, source, text, moreBytes = 0 } = item;
      rows.push({ key, kind: "line", atMs, source: printable(source), text: shownText(text), moreBytes });
      lines += 1;
      continue;
    }
    skipped += item.skipped;
    if (last?.kind === "skipped") rows[rows.length - 1] = { ...last, lines: last.lines + item.skipped };
    else rows.push({ key, kind: "skipped", lines: item.skipped });
  }
  return { rows: newest(rows), lines, skipped };
}

export function withGap(before: Rows): Rows {
  const last = before.rows.at(-1);
  if (last === undefined || last.kind === "gap") return before;
  return { ...before, rows: [...before.rows, { key: last.key + 1, kind: "gap" }] };
}

/** Finds the text as it is typed, in either case. What a split by it gives has the matches at its odd places. */
export function searchPattern(search: string): RegExp | undefined {
  return search === "" ? undefined : new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
}

/** A stack trace keeps its lines and tabs. All other control characters are shown as escapes. */
function shownText(text: string): string {
  return text.replace(/[^\n\t]+/g, printable);
}

function newest(rows: readonly Row[]): readonly Row[] {
  let characters = 0;
  const tooOld = rows.findLastIndex((row, index) => {
    characters += row.kind === "line" ? row.text.length + row.source.length : 0;
    return characters > CHARACTERS_MAX || rows.length - index > ROWS_MAX;
  });
  return rows.slice(tooOld + 1);
}
