import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { isDerivedPath } from "../../../conf/collect/entry.ts";
import { describeLossReason } from "../../../conf/diagnostics/loss-reasons.ts";
import type { FileAccount } from "../../state/checkpoints/account.ts";
import type { JournaledLoss } from "../../state/losses/loss-codec.ts";
import type { Audit, AuditRow } from "./audit.ts";

const ROWS_SHOWN_MAX = 20;

const COLUMNS = [
  "ID",
  "SIZE",
  "SEEN",
  "READ",
  "FRAMED",
  "ACKED",
  "PENDING",
  "LOST",
  "UNKNOWN",
  "DROPPED",
  "TRUNCATED",
  "REJECTED",
] as const;

/** The JSON output has the keys, which are a released interface. */
const STATE_LABELS: Readonly<Record<AuditRow["state"], string>> = {
  "at its path": "present",
  moved: "moved",
  compressed: "compressed",
  buffered: "buffered",
  replaced: "replaced",
  gone: "missing",
  unknown: "unknown",
};

export function auditText(audit: Audit): string {
  return filesText(audit) + withheldText(audit) + audit.sections.map(({ text }) => text).join("");
}

/** The newest loss records of files. Inputs with their own section list theirs there. */
export function lossesText(losses: Iterable<JournaledLoss>): string {
  const ofFiles = [...losses].filter(({ path }) => !isDerivedPath(path)).reverse();
  if (ofFiles.length === 0) return "";
  const lines = ofFiles.slice(0, ROWS_SHOWN_MAX).map(({ noticedAtMs, path, from, to, reason }) => {
    const range = to === "unknown" ? `from byte ${from}, unknown size` : `bytes ${from} to ${to}`;
    return `  ${new Date(noticedAtMs).toISOString()}  ${printable(`${path}, ${range}: ${describeLossReason(reason)}`)}\n`;
  });
  const more = ofFiles.length - lines.length;
  return `Loss records:\n${lines.join("")}${more > 0 ? `  and ${more} more; use -o json to list all\n` : ""}`;
}

/** The table: one row per file content, one for the removed checkpoints, and the totals. */
function filesText({ rows, removed, totals, unaccounted }: Audit): string {
  const lines = [
    ["PATH", ...COLUMNS, "STATE"],
    ...rows.map(cellsOf),
    ...(removed.files === 0
      ? []
      : [
          statsCells(
            `pruned (${counted(removed.files, "file")})`,
            { ...removed, held: 0, id: "", size: undefined },
            "",
          ),
        ]),
    statsCells(`total (${counted(totals.files, "file")})`, { ...totals, id: "", size: undefined }, ""),
  ];
  const widths = lines[0]?.map((_, column) =>
    Math.max(...lines.map((line) => [...(line[column] ?? "")].length)),
  );
  const table = lines.map((line) => line.map((cell, column) => padded(cell, column, widths?.[column] ?? 0)));
  const text = table.map((line) => `${line.join("  ").trimEnd()}\n`).join("");
  const { records, bytes, unknown } = unaccounted;
  if (records === 0) return text;
  return (
    `${text}Not included in the totals: ${counted(records, "loss record")} (${counted(bytes, "byte")}, and ${counted(unknown, "loss", "losses")} of unknown size) ` +
    "written after the last checkpoint or just before the agent crashed\n"
  );
}

/** The files that have withheld the most lines. */
function withheldText({ rows, totals }: Audit): string {
  const linesOf = ({ linesSampled, linesSkipped }: FileAccount) => linesSampled + linesSkipped;
  if (linesOf(totals) === 0) return "";
  const counts = ({ linesSampled, linesSkipped }: FileAccount) =>
    `${linesSampled} sampled, ${linesSkipped} skipped`;
  const files = rows.filter((row) => linesOf(row) > 0).sort((a, b) => linesOf(b) - linesOf(a));
  const lines = files
    .slice(0, ROWS_SHOWN_MAX)
    .map((row) => `  ${printable(row.path)} (${row.id}): ${counts(row)}\n`);
  return `Lines withheld, which count as ACKED (approximate after a crash): ${counts(totals)}\n${lines.join("")}`;
}

type RowStats = Omit<AuditRow, "path" | "entry" | "topic" | "state" | "isFinished">;

function cellsOf(row: AuditRow): string[] {
  const label = row.state === "gone" && row.isFinished ? "finished" : STATE_LABELS[row.state];
  return statsCells(printable(row.path), row, label);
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
