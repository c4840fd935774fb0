import { counted } from "../../../base/text/format.ts";
import { formatBytes } from "../../format/go-text.ts";
import { byName, namedHosts } from "../../format/text.ts";
import type { EntryMatches, QueryResults } from "./query-hosts.ts";

/** With more hosts than this, an entry gets a summary instead of one line per host. */
const HOST_LINES_MAX = 5;

/** Renders the agents' responses about which files match. */
export function matchLines({ entries, silent, failure }: QueryResults): readonly string[] {
  if (failure !== undefined) return [`Cannot query the agents for matching files: ${failure}.`];
  const responded = entries.filter(({ responses }) => responses.length > 0);
  const unqueried = entries.filter(({ asked }) => asked.length === 0).length;
  const ordered = responded.sort((a, b) => byName(titleOf(a), titleOf(b)));
  return [
    ...(responded.length === 0 ? [] : ["Files that currently match:", ...ordered.flatMap(entryLines)]),
    ...(silent.length === 0 ? [] : [`No response in time from ${namedHosts(silent)}: see --ask-timeout.`]),
    ...(unqueried === 0
      ? []
      : [
          `No agent was queried for ${counted(unqueried, "entry", "entries")}: see --ask. Queries need agent 0.2.0 or later.`,
        ]),
  ];
}

function titleOf({ group, entry }: EntryMatches): string {
  return `${group === undefined ? "own collect config" : `group ${group}`}, ${entry.path}`;
}

function entryLines(queried: EntryMatches): readonly string[] {
  const { responses, hosts } = queried;
  const lines = responses.length <= HOST_LINES_MAX ? responses.map(hostLine) : summedLines(responses);
  return [
    `    ${titleOf(queried)}, on ${responses.length} of ${counted(hosts, "online host")}`,
    ...lines.map((line) => `        ${line}`),
  ];
}

function hostLine({ ip, files, bytes, names, notes }: EntryMatches["responses"][number]): string {
  const named = names.length === 0 ? "" : ` (${names.join(", ")}${files > names.length ? ", …" : ""})`;
  return [`${ip}: ${amount({ files, bytes })}${named}`, ...notes].join("; ");
}

/** Names only notable hosts: the one with the most data, those without files, and those with a note. */
function summedLines(responses: EntryMatches["responses"]): readonly string[] {
  const sum = (field: "files" | "bytes") => responses.reduce((total, response) => total + response[field], 0);
  const most = responses.reduce((a, b) => (b.bytes > a.bytes || (a.files === 0 && b.files > 0) ? b : a));
  const remarks = responses.flatMap(({ ip, files, notes }) =>
    [...(files === 0 ? ["no files"] : []), ...notes].map((remark) => ({ ip, remark })),
  );
  return [
    ...(most.files === 0
      ? []
      : [`total: ${amount({ files: sum("files"), bytes: sum("bytes") })}`, `largest on ${hostLine(most)}`]),
    ...[...Map.groupBy(remarks, ({ remark }) => remark)].map(
      ([remark, same]) => `${namedHosts(same.map(({ ip }) => ip))}: ${remark}`,
    ),
  ];
}

function amount({ files, bytes }: { readonly files: number; readonly bytes: number }): string {
  return files === 0 ? "no files" : `${counted(files, "file")}, ${formatBytes(bytes)}`;
}
