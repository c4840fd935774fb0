import { alignedRows, counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import type { Volume } from "../../../conf/fleet/top-query.ts";
import { formatBytes, formatDuration } from "../../format/go-text.ts";
import { namedHosts } from "../../format/text.ts";
import type { TopReport } from "./top-report.ts";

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
/** A narrow screen has no columns for lines. */
const BYTE_COLUMNS = [0, 1, 3, 5, 7];
/** The room for names, below which a screen is narrow, and below which no name is shortened. */
const NAME_COLUMNS = { wide: 40, min: 12 } as const;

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
  const roomWith = (shown: readonly number[]) =>
    columns - (linesOf(shown, String)[0]?.length ?? 0) + by.length;
  const allColumns = [...HEADINGS.keys()];
  const longest = Math.max(...all.map(({ name }) => name.length));
  const shown = roomWith(allColumns) >= Math.min(longest, NAME_COLUMNS.wide) ? allColumns : BYTE_COLUMNS;
  const room = Math.max(NAME_COLUMNS.min, roomWith(shown));
  // The end of a path tells files apart.
  return linesOf(shown, (name) => (name.length > room ? `…${name.slice(1 - room).toWellFormed()}` : name));
}

/** What the sums lack. The notes contain untrusted text. */
export function topNotes({ hosts, areRowsPartial, by }: TopReport): string[] {
  const { offline, tooOld, silent, denied, notAsked, failed, configRejected } = hosts;
  const failures = [...Map.groupBy(failed, ({ reason }) => reason)].slice(0, REASONS_MAX);
  const missing: readonly (readonly [string, readonly string[]])[] = [
    ["offline, or not an agent ID", offline],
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
    ...(configRejected.length > 0
      ? [`Logs may be missing: ${namedHosts(configRejected)}: the config is rejected; see logctl agents`]
      : []),
    ...(areRowsPartial
      ? [
          `Some hosts could not list every ${by}, so (other) may hide a row or a part of one; select fewer hosts`,
        ]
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
