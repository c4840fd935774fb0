/** Parses `--since` and `--until`. */

import { withoutFraction } from "../../../base/text/format.ts";
import { parseGoDuration } from "../../../conf/schema/go-parse.ts";
import { UsageError } from "../../errors.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 86_400_000;
const CLOCK = /^(\d{1,2}):(\d\d)(?::(\d\d))?$/;
const DATE = /^(\d{4})-(\d\d)-(\d\d)(?:[T ](\d\d):(\d\d)(?::(\d\d)(\.\d+)?)?)? ?(Z|UTC|[+-]\d\d:?\d\d)?$/i;
const EXPECTED =
  'expected a time such as 09:00, "2026-03-01 09:00" or 2026-03-01T09:00:00Z, or an age such as 2h';

export interface TimeRange {
  readonly sinceMs: number;
  /** Exclusive. */
  readonly untilMs: number;
}

/**
 * Times without a zone are local. A time of day is the last one for `since`, and the next one after that for `until`.
 * The range ends no later than now. Throws UsageError.
 */
export function timeRangeOf(
  { since, until = "now" }: { readonly since: string; readonly until?: string | undefined },
  nowMs: number,
): TimeRange {
  const sinceMs = parseSince(since, { nearMs: nowMs, nowMs });
  const untilMs = timeOfDay(until, { nearMs: sinceMs, direction: 1 }) ?? instantOf(until, nowMs);
  if (untilMs === undefined) throw invalidTime("--until", until);
  if (sinceMs >= nowMs) throw new UsageError(`--since ${timeText(sinceMs)} is in the future`);
  checkOrder({ sinceMs, untilMs });
  return { sinceMs, untilMs: Math.min(untilMs, nowMs) };
}

/**
 * A range that may end in the future, and by default lasts an hour. A time of day is the nearest one for `until`, so that a job
 * that starts early doesn't get yesterday's answer. Throws UsageError.
 */
export function rangeEndingAt(
  { since, until = "now" }: { readonly since?: string; readonly until?: string },
  nowMs: number,
): TimeRange {
  const untilMs = timeOfDay(until, { nearMs: nowMs + DAY_MS / 2, direction: -1 }) ?? instantOf(until, nowMs);
  if (untilMs === undefined || untilMs <= 0) throw invalidTime("--until", until);
  if (since === undefined) return { sinceMs: untilMs - HOUR_MS, untilMs };
  const sinceMs = parseSince(since, { nearMs: untilMs, nowMs });
  checkOrder({ sinceMs, untilMs });
  return { sinceMs, untilMs };
}

function parseSince(
  text: string,
  { nearMs, nowMs }: { readonly nearMs: number; readonly nowMs: number },
): number {
  const sinceMs = timeOfDay(text, { nearMs, direction: -1 }) ?? instantOf(text, nowMs);
  if (sinceMs === undefined) throw invalidTime("--since", text);
  return sinceMs;
}

function checkOrder({ sinceMs, untilMs }: TimeRange): void {
  if (untilMs <= sinceMs)
    throw new UsageError(`--until ${timeText(untilMs)} is not after --since ${timeText(sinceMs)}`);
}

function invalidTime(flag: string, text: string): UsageError {
  return new UsageError(`invalid ${flag} ${JSON.stringify(text)}: ${EXPECTED}`);
}

/** In UTC, to the second. */
export function timeText(ms: number): string {
  return withoutFraction(new Date(ms).toJSON() ?? "an invalid time");
}

export function rangeText({ sinceMs, untilMs }: TimeRange): string {
  return `${timeText(sinceMs)} to ${timeText(untilMs)}`;
}

function timeOfDay(
  text: string,
  { nearMs, direction }: { readonly nearMs: number; readonly direction: 1 | -1 },
): number | undefined {
  const [hour, minute = 0, second = 0] =
    CLOCK.exec(text.trim())
      ?.slice(1)
      .map((part) => Number(part ?? 0)) ?? [];
  if (hour === undefined || hour > 23 || minute > 59 || second > 59) return undefined;
  const date = new Date(nearMs);
  const sameDayMs = date.setHours(hour, minute, second, 0);
  if ((sameDayMs - nearMs) * direction >= 0) return sameDayMs;
  return date.setDate(date.getDate() + direction);
}

function instantOf(written: string, nowMs: number): number | undefined {
  const text = written.trim();
  if (text === "now") return nowMs;
  const age = /^-?(?:(\d+)d)?(.*?)(?: ago)?$/.exec(text) ?? [];
  const ageMs = Number(age[1] ?? 0) * DAY_MS + (age[2] ? (parseGoDuration(age[2]) ?? Number.NaN) : 0);
  if (ageMs > 0) return Math.floor(nowMs - ageMs);
  const [, year, month, day, hour = "00", minute = "00", second = "00", fraction = "", zone = ""] =
    DATE.exec(text) ?? [];
  const date = `${year}-${month}-${day}`;
  // Date.parse() accepts 30 February.
  if (new Date(date).toJSON()?.startsWith(date) !== true) return undefined;
  const ms = Date.parse(`${date}T${hour}:${minute}:${second}${fraction}${zone.replace(/^(utc|z)$/i, "Z")}`);
  return Number.isNaN(ms) ? undefined : ms;
}
