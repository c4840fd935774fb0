import { counted, withoutFraction } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import type { ResultOf } from "../../../conf/fleet/history-query.ts";
import { formatBytes, formatDuration } from "../../format/go-text.ts";
import { drawTextTable } from "../../format/table.ts";
import { isActive, type ReplayStatus, shareSent, shownHostState, shownState } from "./replay-status.ts";

const BAR_COLUMNS = 30;

/** One host's part of a dry run. */
export type HostPlan = { readonly agent: string } & (ResultOf<"plan"> | { readonly unknown: string });

export function progressLine(status: ReplayStatus): string {
  const { bytes, totalBytes, records, hosts } = status;
  const ended = hosts.filter((host) => !isActive(host)).length;
  const share = shareSent(status);
  const bar = "#".repeat(Math.floor(share * BAR_COLUMNS)).padEnd(BAR_COLUMNS, "-");
  const sent = `${formatBytes(bytes)} of ${formatBytes(totalBytes)}, ${counted(records, "record")}`;
  const blocked = hosts.filter((host) => shownHostState(host) === "blocked").length;
  return `[${bar}] ${Math.floor(share * 100)}%  ${sent}, ${ended} of ${counted(hosts.length, "host")} finished${blocked > 0 ? `, ${blocked} blocked` : ""}`;
}

export function statusText(status: ReplayStatus): string {
  const { id, kind, state, user, at, since, until, path, topic, hosts, deadline } = status;
  const rows = hosts.map((host) => [
    host.agent,
    shownHostState(host),
    String(host.records),
    formatBytes(host.bytes),
  ]);
  const details = hosts.flatMap(({ agent, blockedBy, problems, notes }) => [
    ...(blockedBy === null ? [] : [`${agent}: waiting: ${blockedBy}`]),
    ...problems.map((problem) => `${agent}: not sent: ${problem}`),
    ...notes.map((note) => `${agent}: ${note}`),
  ]);
  const shown = shownState(status);
  const head = [
    `${kind === "repair" ? "Repair" : "Replay"} ${id} is ${shown === "nothing sent" ? "done, and has sent nothing" : shown}. ${user} started it at ${withoutFraction(at)}.`,
    `${path ?? "All files"}${status.isWithheld ? ", only withheld lines" : ""}, ${withoutFraction(since)} to ${withoutFraction(until)}${topic === null ? "" : `, to topic ${topic}`}`,
    ...(state === "running"
      ? [progressLine(status), `Offline hosts join until ${withoutFraction(deadline)}.`]
      : []),
  ];
  return (
    lines(head) +
    drawTextTable({ header: ["host", "state", "records", "sent"], rows }, ["records", "sent"]) +
    lines(details)
  );
}

export function historyText(replays: readonly ReplayStatus[]): string {
  const header = ["id", "started", "user", "kind", "since", "until", "path", "hosts", "records", "state"];
  const rows = replays.map((replay) => {
    const { id, at, user, kind, since, until, path, hosts, records } = replay;
    const range = [since, until].map(withoutFraction);
    const cells = [
      id,
      withoutFraction(at),
      user,
      replay.isWithheld ? "withheld" : kind,
      ...range,
      path ?? "",
      hosts.length,
      records,
    ];
    return [...cells.map(String), shownState(replay)];
  });
  return drawTextTable({ header, rows }, ["hosts", "records"]);
}

export function planText(plans: readonly HostPlan[]): string {
  return lines(
    plans.flatMap((plan) => {
      if ("unknown" in plan) return [`${plan.agent}: unknown, because ${plan.unknown}`];
      const { agent, fileCount, bytes, files, problems, notes } = plan;
      return [
        `${agent}: ${fileCount === 0 ? "nothing to send" : `${formatBytes(bytes)} in ${counted(fileCount, "file")}`}`,
        ...files.map((file) => `  ${file.path}: ${formatBytes(file.bytes)}, by ${file.chosenBy}`),
        ...(fileCount > files.length ? [`  and ${fileCount - files.length} more`] : []),
        ...problems.map((problem) => `  Cannot send: ${problem}`),
        ...notes.map((note) => `  Note: ${note}`),
      ];
    }),
  );
}

export interface Pace {
  readonly bytesPerSecond: number | undefined;
  /** In milliseconds from the start. */
  readonly deadline: number;
}

/** How long the largest host would need, with its equal share of the rate. */
export function paceLine(plans: readonly HostPlan[], { bytesPerSecond, deadline }: Pace): string {
  const limit = `the deadline of ${formatDuration(deadline)}`;
  if (bytesPerSecond === undefined) return `It has no rate limit, and would stop at ${limit}`;
  const bytes = plans.reduce((most, plan) => Math.max(most, "bytes" in plan ? plan.bytes : 0), 0);
  const ms = Math.ceil((bytes * plans.length) / bytesPerSecond) * 1000;
  return `At this rate it would take about ${formatDuration(ms)}, which is ${ms > deadline ? "past" : "within"} ${limit}`;
}

function lines(texts: readonly string[]): string {
  return texts.map((text) => `${printable(text)}\n`).join("");
}
