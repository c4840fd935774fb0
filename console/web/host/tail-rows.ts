/** The rows of a live tail. Independent of the DOM. */
import { printable } from "../../../base/text/printable.ts";
import type { TailItem } from "../../protocol/host.ts";

/** Beyond either limit the oldest rows are dropped, so that a page left open stays responsive. */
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
  /** The tail was interrupted, and the number of missed lines is unknown. */
  | { readonly kind: "gap" }
);

export interface Rows {
  readonly rows: readonly Row[];
  /** Counted since the page was opened. */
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

/** A case-insensitive literal pattern. It has one capture group, so `split()` puts the matches at odd indexes. */
export function searchPattern(search: string): RegExp | undefined {
  return search === "" ? undefined : new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i");
}

/** Escapes control characters, except the newlines and tabs that stack traces need. */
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
