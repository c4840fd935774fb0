import { alignedRows, counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import type { Volume } from "../../../conf/fleet/top-query.ts";
import type { TopReport } from "../../../conf/fleet/top-report.ts";
import { formatBytes, formatDuration } from "../../format/go-text.ts";
import { namedHosts } from "../../format/text.ts";

const HEADINGS = [
  "WRITTEN/s",
  "READ/s",
  "LINES/s",
  "WITHHELD/s",
  "LINES/s",
  "SHIPPED/s",
  "LINES/s",
  "BACKLOG",
];
/** On a narrow screen, only the lines that were read have a column. */
const NARROW_COLUMNS = [0, 1, 2, 3, 5, 7];
/** A name is never shortened below this. */
const NAME_COLUMNS_MIN = 12;

/** The name comes last, so that a long one moves no number. `columns` is the width of a screen that does not wrap. */
export function topTable(report: TopReport, columns = Number.POSITIVE_INFINITY): string[] {
  const { by, rows, other, total, hosts, windowMs } = report;
  const hasHost = by === "file" || by === "pod";
  const summary = `total of ${counted(hosts.responded, "host")} over ${formatDuration(windowMs)}`;
  const all = [
    { cells: HEADINGS, host: "HOST", name: by.toUpperCase() },
    ...rows.map((row) => ({ cells: cellsOf(row), host: row.host ?? "", name: row.name || `(no ${by})` })),
    ...(other === null ? [] : [{ cells: cellsOf(other), host: "", name: "(other)" }]),
    { cells: cellsOf(total), host: "", name: "" },
  ].map((row) => ({ ...row, host: printable(row.host), name: printable(row.name) }));
  const linesOf = (shown: readonly number[], nameOf: (name: string) => string) =>
    alignedRows(
      all.map(({ cells, host, name }) => [
        ...shown.map((at) => cells[at] ?? ""),
        ...(hasHost ? [host] : []),
        name === "" ? `(${summary})` : nameOf(name),
      ]),
      [...shown.keys()],
    );
  const wide = linesOf([...HEADINGS.keys()], (name) => name);
  if (wide.every((line) => line.length <= columns)) return wide;
  const [heading = ""] = linesOf(NARROW_COLUMNS, (name) => name);
  const room = Math.max(NAME_COLUMNS_MIN, columns - heading.length + by.length);
  // The end of a path tells files apart.
  return linesOf(NARROW_COLUMNS, (name) =>
    name.length > room ? `…${name.slice(1 - room).toWellFormed()}` : name,
  );
}

/** What the sums lack. The notes contain untrusted text. */
export function topNotes({ hosts, areRowsPartial, by }: TopReport): string[] {
  const { offline, tooOld, silent, denied, notAsked, failed } = hosts;
  const failures = [...Map.groupBy(failed, ({ reason }) => reason)].slice(0, REASONS_MAX);
  const missing: readonly (readonly [string, readonly string[]])[] = [
    ["offline", offline],
    ["the agent is too old; upgrade it", tooOld],
    ["no response in time", silent],
    ["this user has no write permission on the host's questions/ keys", denied],
    ["not asked after so many denials; select the hosts that this user has permission for", notAsked],
    ...failures.map(([reason, all]) => [reason, all.map(({ host }) => host)] as const),
  ];
  return [
    ...missing.flatMap(([why, some]) =>
      some.length === 0 ? [] : `Not counted: ${namedHosts(some)}: ${why}`,
    ),
    ...(areRowsPartial
      ? [`Some hosts could not list every ${by}, so a part of a row may be in (other)`]
      : []),
  ];
}

const REASONS_MAX = 3;

function cellsOf(volume: Volume): string[] {
  const bytes = (count: number) => formatBytes(Math.ceil(count));
  const lines = (count: number) => String(count < 10 ? Math.ceil(count * 10) / 10 : Math.round(count));
  return [
    bytes(volume.writtenBytes),
    ...[bytes(volume.readBytes), lines(volume.readLines)],
    ...[bytes(volume.withheldBytes), lines(volume.withheldLines)],
    ...[bytes(volume.shippedBytes), lines(volume.shippedLines)],
    bytes(volume.backlogBytes),
  ];
}
