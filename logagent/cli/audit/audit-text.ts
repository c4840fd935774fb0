import { printable } from "../../../base/text/printable.ts";
import type { Audit, AuditRow } from "./audit.ts";

const COLUMNS = [
  "ID",
  "SIZE",
  "SEEN",
  "READ",
  "FRAMED",
  "ACKED",
  "HELD",
  "LOST",
  "UNKNOWN",
  "DROPPED",
  "TRUNCATED",
  "REFUSED",
] as const;

export function auditText(audit: Audit): string {
  return filesText(audit) + audit.sections.map(({ text }) => text).join("");
}

/** The table: one row per file content, one for the removed checkpoints, and the totals. */
function filesText({ rows, removed, totals, unaccounted }: Audit): string {
  const lines = [
    ["PATH", ...COLUMNS, "STATE"],
    ...rows.map(cellsOf),
    ...(removed.files === 0
      ? []
      : [statsCells(`${removed.files} long gone`, { ...removed, held: 0, id: "", size: undefined }, "")]),
    statsCells(`total of ${totals.files}`, { ...totals, id: "", size: undefined }, ""),
  ];
  const widths = lines[0]?.map((_, column) =>
    Math.max(...lines.map((line) => [...(line[column] ?? "")].length)),
  );
  const table = lines.map((line) => line.map((cell, column) => padded(cell, column, widths?.[column] ?? 0)));
  const text = table.map((line) => `${line.join("  ").trimEnd()}\n`).join("");
  const { records, bytes, unknown } = unaccounted;
  if (records === 0) return text;
  return (
    `${text}Not in these sums: ${bytes} bytes and ${unknown} losses of unknown extent, in ${records} loss records that were written ` +
    "since the checkpoints, or right before the agent died\n"
  );
}

type RowStats = Omit<AuditRow, "path" | "entry" | "topic" | "state">;

function cellsOf(row: AuditRow): string[] {
  return statsCells(printable(row.path), row, row.state);
}

function statsCells(name: string, row: RowStats, state: string): string[] {
  const { id, size, seen, read, framed, acked, held, lost, lossesUnknown } = row;
  const { linesDropped, bytesTruncated, bytesRefused } = row;
  const bytes = [seen, read, framed, acked, held, lost];
  const numbers = [...bytes, lossesUnknown, linesDropped, bytesTruncated, bytesRefused].map(String);
  return [name, id, size === undefined ? "-" : `${size}`, ...numbers, state];
}

/** Left-aligns text and right-aligns numbers. */
function padded(cell: string, column: number, width: number): string {
  const space = " ".repeat(width - [...cell].length);
  return column >= 2 && column <= COLUMNS.length ? space + cell : cell + space;
}
