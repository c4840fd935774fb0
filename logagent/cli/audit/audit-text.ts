import { printable } from "../../../base/text/printable.ts";
import type { JournalAccount } from "../../inputs/journal/commands/audit.ts";
import { lossText } from "../../inputs/journal/losses.ts";
import type { PortAccount } from "../../inputs/syslog/commands/audit.ts";
import { lostBytes } from "../../state/losses/loss.ts";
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
/** Per port. The JSON output lists all. */
const PORT_LOSSES_SHOWN_MAX = 20;

export function auditText(audit: Audit): string {
  return filesText(audit) + audit.journals.map(journalText).join("") + audit.ports.map(portText).join("");
}

/** One line for the port, and one for each recent loss. */
function portText({ entry, held, lost, lossesUnknown, losses }: PortAccount): string {
  const where = losses.length > 0 ? ' (in the row "long gone")' : "";
  const lines = losses.slice(0, PORT_LOSSES_SHOWN_MAX).map((loss) => {
    const extent = loss.to === "unknown" ? "unknown extent" : `${lostBytes(loss)} bytes`;
    return `  ${new Date(loss.noticedAtMs).toISOString()}  ${extent}: ${loss.reason}\n`;
  });
  if (losses.length > lines.length)
    lines.push(`  and ${losses.length - lines.length} more: -o json has all\n`);
  return `${printable(entry)}: ${held} bytes wait in its buffer, ${lost} bytes lost, ${lossesUnknown} losses of unknown extent${where}\n${lines.join("")}`;
}

/** One line for the entry, and one for each loss, newest first. */
function journalText({ entry, ackedTo, losses }: JournalAccount): string {
  const acked = ackedTo === undefined ? "nothing is acknowledged yet" : `acknowledged to ${ackedTo}`;
  const records = losses.records.map(
    (loss) => `  ${new Date(loss.noticedAtMs).toISOString()}  ${lossText(loss)}\n`,
  );
  return `${printable(entry)}: ${acked}, ${losses.entries} entries lost, ${losses.unknown} losses of unknown extent\n${records.join("")}`;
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
