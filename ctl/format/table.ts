import { printable } from "../../base/text/printable.ts";
import type { Format, FormatOptions } from "./format.ts";
import { hashRows, healthRows, memberRows, type Rows, statusRows } from "./rows.ts";

/** The `table` format. As in etcdctl, only verbs with tabular results support it. */
export function tableFormat(options: FormatOptions): Partial<Format> {
  const write = (rows: Rows) => options.out(drawTable(rows));
  return {
    memberList: (result) => write(memberRows(result)),
    endpointHealth: (list) => write(healthRows(list)),
    endpointStatus: (list) => write(statusRows(list)),
    endpointHash: (list) => write(hashRows(list)),
  };
}

/** Draws a table in etcdctl's style: centred upper-case headings, right-aligned cells, no rules between rows. */
export function drawTable(rows: Rows): string {
  return draw(rows, { head: () => centre, cell: () => right });
}

/** Draws a table that has no etcdctl counterpart. It is left-aligned, except for the columns named in `numeric`. */
export function drawTextTable(rows: Rows, numeric: readonly string[] = []): string {
  const align = (column: number) => (numeric.includes(rows.header[column] ?? "") ? right : left);
  return draw(rows, { head: align, cell: align });
}

type Alignment = (column: number) => (text: string, columns: number) => string;

function draw(
  { header, rows: raw }: Rows,
  align: { readonly head: Alignment; readonly cell: Alignment },
): string {
  const rows = raw.map((row) => row.map((cell) => printable(cell)));
  const heads = header.map((head) => head.toUpperCase().replaceAll("_", " "));
  const widths = heads.map((head, column) =>
    Math.max(width(head), ...rows.map((row) => width(row[column] ?? ""))),
  );
  const rule = (first: string, middle: string, last: string) =>
    `${first}${widths.map((columns) => "─".repeat(columns + 2)).join(middle)}${last}\n`;
  const line = (cells: readonly string[]) => `│ ${cells.join(" │ ")} │\n`;
  const headLine = line(heads.map((head, column) => align.head(column)(head, widths[column] ?? 0)));
  const body = rows.map((row) =>
    line(widths.map((columns, column) => align.cell(column)(row[column] ?? "", columns))),
  );
  const between = rows.length === 0 ? "" : rule("├", "┼", "┤");
  return `${rule("┌", "┬", "┐")}${headLine}${between}${body.join("")}${rule("└", "┴", "┘")}`;
}

function width(text: string): number {
  return [...text].length;
}

function left(text: string, columns: number): string {
  return text + " ".repeat(columns - width(text));
}

function right(text: string, columns: number): string {
  return " ".repeat(columns - width(text)) + text;
}

function centre(text: string, columns: number): string {
  const space = columns - width(text);
  const before = Math.floor(space / 2);
  return " ".repeat(before) + text + " ".repeat(space - before);
}
