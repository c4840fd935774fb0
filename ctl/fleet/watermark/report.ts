import { counted } from "../../../base/text/format.ts";
import { printable } from "../../../base/text/printable.ts";
import { formatSeconds } from "../../format/go-text.ts";
import { rangeText, timeText } from "../queries/time-range.ts";
import { fleetResult, type HostResult, type Range } from "./evaluate.ts";

/** `-w json` lists all. */
const HOSTS_SHOWN_MAX = 20;

export function watermarkJson(hosts: readonly HostResult[], { topic, sinceMs, untilMs }: Range): object {
  const time = (ms: number | undefined) => (ms ? new Date(ms) : null);
  return {
    result: fleetResult(hosts),
    topic: topic ?? null,
    since: new Date(sinceMs),
    until: new Date(untilMs),
    completeThrough: time(fleetThroughMs(hosts, untilMs)),
    hostCount: hosts.filter(isCovered).length,
    hosts: notable(hosts).map((host) => ({
      agent: host.agent,
      result: host.result,
      completeThrough: time(host.throughMs),
      topic: host.topic ?? null,
      cause: host.cause ?? null,
      gaps: host.gaps.map((gap) => ({
        topic: gap.topic,
        from: time(gap.fromMs),
        to: time(gap.toMs),
        reason: gap.reason,
      })),
      clockAheadMs: host.clockAheadMs ?? null,
    })),
  };
}

export function watermarkText(hosts: readonly HostResult[], range: Range): string {
  const subject = range.topic === undefined ? "all topics" : `topic ${range.topic}`;
  const count = hosts.filter(isCovered).length;
  const finished = hosts.filter(
    ({ topic, throughMs }) => topic !== undefined && throughMs === undefined,
  ).length;
  const listed = notable(hosts);
  const lines = [
    `${fleetResult(hosts)}: ${subject}, ${rangeText(range)}`,
    count === 0
      ? `No selected host ships to ${range.topic ?? "any topic"}`
      : `Watermark of ${counted(count, "host")}: ${timeOrNone(fleetThroughMs(hosts, range.untilMs))}`,
    ...(finished > 0 ? [`Not waited for, after a final stop or --once: ${counted(finished, "host")}`] : []),
    ...listed.slice(0, HOSTS_SHOWN_MAX).flatMap(hostLines),
    ...(listed.length > HOSTS_SHOWN_MAX
      ? [`and ${counted(listed.length - HOSTS_SHOWN_MAX, "more host")}: use -w json`]
      : []),
  ];
  return lines.map((line) => `${printable(line)}\n`).join("");
}

function hostLines({ agent, result, throughMs, cause, gaps, clockAheadMs }: HostResult): readonly string[] {
  const lines = [`${agent}: ${result}${result === "late" ? `, watermark ${timeOrNone(throughMs)}` : ""}`];
  if (cause !== undefined) lines.push(`  ${cause}`);
  for (const { topic, fromMs, toMs, reason } of gaps)
    lines.push(
      `  gap in ${topic}, ${fromMs === 0 ? "up" : `from ${timeText(fromMs)}`} to ${timeText(toMs)}: ${reason}`,
    );
  if (clockAheadMs !== undefined)
    lines.push(
      `  its clock is about ${formatSeconds(Math.abs(clockAheadMs))} ${clockAheadMs > 0 ? "ahead of" : "behind"} this machine's`,
    );
  return lines;
}

/** 0 if it is unknown. If all hosts have finished, nothing is left before `untilMs`. */
function fleetThroughMs(hosts: readonly HostResult[], untilMs: number): number {
  const times = hosts.flatMap(({ throughMs }) => throughMs ?? []);
  if (times.length > 0) return times.reduce((a, b) => Math.min(a, b));
  return hosts.some(isCovered) ? untilMs : 0;
}

function isCovered({ topic, result }: HostResult): boolean {
  return topic !== undefined || result !== "complete";
}

/** Furthest behind first. */
function notable(hosts: readonly HostResult[]): readonly HostResult[] {
  const timeOf = ({ throughMs = Number.MAX_SAFE_INTEGER }: HostResult) => throughMs;
  return hosts
    .filter(({ result, clockAheadMs }) => result !== "complete" || clockAheadMs !== undefined)
    .sort((a, b) => timeOf(a) - timeOf(b));
}

function timeOrNone(ms: number | undefined): string {
  return ms ? timeText(ms) : "none";
}
