import { counted } from "../../../base/text/format.ts";
import { formatBytes } from "../../format/go-text.ts";
import { byName, namedHosts } from "../../format/text.ts";
import type { AnsweredSubject, Answers } from "./query-hosts.ts";

/** With more hosts than this, an entry gets a summary instead of one line per host. */
const HOST_LINES_MAX = 5;

/** Renders the agents' responses about which files match. */
export function answerLines({ subjects, silent, failure }: Answers): readonly string[] {
  if (failure !== undefined) return [`The agents cannot be asked which files match: ${failure}.`];
  const answered = subjects.filter(({ answers }) => answers.length > 0);
  const unasked = subjects.filter(({ asked }) => asked.length === 0).length;
  const ordered = answered.sort((a, b) => byName(titleOf(a), titleOf(b)));
  return [
    ...(answered.length === 0 ? [] : ["Files that match today:", ...ordered.flatMap(subjectLines)]),
    ...(silent.length === 0 ? [] : [`No answer in time from ${namedHosts(silent)}: see --ask-timeout.`]),
    ...(unasked === 0
      ? []
      : [
          `No agent was asked about ${counted(unasked, "entry", "entries")}: see --ask. An older agent cannot be asked.`,
        ]),
  ];
}

function titleOf({ group, entry }: AnsweredSubject): string {
  return `${group === undefined ? "own list" : `group ${group}`}, ${entry.path}`;
}

function subjectLines(subject: AnsweredSubject): readonly string[] {
  const { answers, hosts } = subject;
  const lines = answers.length <= HOST_LINES_MAX ? answers.map(hostLine) : summedLines(answers);
  return [
    `    ${titleOf(subject)}, on ${answers.length} of ${counted(hosts, "living host")}`,
    ...lines.map((line) => `        ${line}`),
  ];
}

function hostLine({ ip, files, bytes, names, notes }: AnsweredSubject["answers"][number]): string {
  const named = names.length === 0 ? "" : ` (${names.join(", ")}${files > names.length ? ", …" : ""})`;
  return [`${ip}: ${amount({ files, bytes })}${named}`, ...notes].join("; ");
}

/** Names only notable hosts: the one with the most data, those without files, and those with a note. */
function summedLines(answers: AnsweredSubject["answers"]): readonly string[] {
  const sum = (field: "files" | "bytes") => answers.reduce((total, answer) => total + answer[field], 0);
  const most = answers.reduce((a, b) => (b.bytes > a.bytes || (a.files === 0 && b.files > 0) ? b : a));
  const remarks = answers.flatMap(({ ip, files, notes }) =>
    [...(files === 0 ? ["no file"] : []), ...notes].map((remark) => ({ ip, remark })),
  );
  return [
    ...(most.files === 0
      ? []
      : [`in all: ${amount({ files: sum("files"), bytes: sum("bytes") })}`, `most on ${hostLine(most)}`]),
    ...[...Map.groupBy(remarks, ({ remark }) => remark)].map(
      ([remark, same]) => `${namedHosts(same.map(({ ip }) => ip))}: ${remark}`,
    ),
  ];
}

function amount({ files, bytes }: { readonly files: number; readonly bytes: number }): string {
  return files === 0 ? "no file" : `${counted(files, "file")}, ${formatBytes(bytes)}`;
}
