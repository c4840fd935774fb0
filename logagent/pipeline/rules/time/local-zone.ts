// The local time zone as the C library reads it, and so as most programs log. Node only looks up a zone's name: it ignores
// a file that is mounted on /etc/localtime, and the daylight saving rule in a POSIX `TZ`.
import type { ZoneSetting } from "../../../../base/fs/zone-file.ts";

/** Returns how many milliseconds a zone is ahead of UTC at an instant. */
export type OffsetAt = (utcMs: number) => number;

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const HEADER_BYTES = 44;
const TYPE_BYTES = 6;

const NAME = "(?:[A-Za-z]{3,}|<[^>]+>)";
const TIME = String.raw`([+-]?\d+(?::\d+){0,2})`;
const CHANGE = String.raw`,(J?\d+|M\d+\.[1-5]\.[0-6])(?:/${TIME})?`;
const RULE = new RegExp(`^${NAME}${TIME}(?:(${NAME})${TIME}?(?:${CHANGE}${CHANGE})?)?$`);

/** Node's own zone data is the fallback, because an image may have a name in `TZ` but no tz database. */
export function localOffsets({ name, file }: ZoneSetting): OffsetAt {
  const byNode: OffsetAt = (utcMs) => -new Date(utcMs).getTimezoneOffset() * 60_000;
  return (file && parseZoneFile(file)) ?? parseRule(name) ?? byNode;
}

/** TZif, version 2 or later (RFC 8536 §3). Undefined if the file is anything else. */
function parseZoneFile(file: Buffer): OffsetAt | undefined {
  const version1 = readBlock(file, 4);
  const block = version1 && readBlock(version1.rest, 8);
  if (block === undefined) return undefined;
  const { times, typeIndexes, types, rest } = block;
  const footer = parseRule(rest.toString("latin1").trim());
  return (utcMs) => {
    const last = typeIndexes.findLastIndex(
      (_, index) => Number(times.readBigInt64BE(8 * index)) * 1000 <= utcMs,
    );
    if (footer !== undefined && last === typeIndexes.length - 1) return footer(utcMs);
    return types.readInt32BE((typeIndexes[last] ?? 0) * TYPE_BYTES) * 1000;
  };
}

type Block = Readonly<Record<"times" | "typeIndexes" | "types" | "rest", Buffer>>;

/** A header and its data block. */
function readBlock(bytes: Buffer, timeBytes: number): Block | undefined {
  if (bytes.length < HEADER_BYTES || bytes.toString("latin1", 0, 4) !== "TZif") return undefined;
  const indicatorBytes = bytes.readUInt32BE(20) + bytes.readUInt32BE(24);
  const leapBytes = bytes.readUInt32BE(28) * (timeBytes + 4);
  const timeCount = bytes.readUInt32BE(32);
  const typeCount = bytes.readUInt32BE(36);
  const nameBytes = bytes.readUInt32BE(40);
  const indexesAt = HEADER_BYTES + timeCount * timeBytes;
  const typesAt = indexesAt + timeCount;
  const end = typesAt + typeCount * TYPE_BYTES + nameBytes + leapBytes + indicatorBytes;
  const typeIndexes = bytes.subarray(indexesAt, typesAt);
  if (end > bytes.length || typeCount === 0 || typeIndexes.some((index) => index >= typeCount))
    return undefined;
  return {
    times: bytes.subarray(HEADER_BYTES),
    typeIndexes,
    types: bytes.subarray(typesAt),
    rest: bytes.subarray(end),
  };
}

/** A rule such as `CET-1CEST,M3.5.0,M10.5.0/3` (POSIX.1 §8.3). Its offsets count westward, and its default dates are those of the US. */
function parseRule(text: string): OffsetAt | undefined {
  const [, standard, dstName, dst, startDay = "M3.2.0", startTime = "2", endDay = "M11.1.0", endTime = "2"] =
    RULE.exec(text) ?? [];
  if (standard === undefined) return undefined;
  const standardMs = -durationMs(standard);
  if (dstName === undefined) return () => standardMs;
  const dstMs = dst === undefined ? standardMs + HOUR_MS : -durationMs(dst);
  return (utcMs) => {
    const year = new Date(utcMs + standardMs).getUTCFullYear();
    const startMs = midnightMs(startDay, year) + durationMs(startTime) - standardMs;
    const endMs = midnightMs(endDay, year) + durationMs(endTime) - dstMs;
    const isDst = startMs < endMs ? utcMs >= startMs && utcMs < endMs : utcMs >= startMs || utcMs < endMs;
    return isDst ? dstMs : standardMs;
  };
}

function durationMs(text: string): number {
  const [hours = 0, minutes = 0, seconds = 0] = text.split(":").map(Number);
  return (text.startsWith("-") ? -1000 : 1000) * (Math.abs(hours) * 3600 + minutes * 60 + seconds);
}

/** `Mm.w.d` is weekday d of week w in month m, where week 5 is the last. `Jn` counts from 1 without February 29, and `n` from 0 with it. */
function midnightMs(day: string, year: number): number {
  if (day.startsWith("J")) {
    const inCommonYear = new Date(Date.UTC(2001, 0, Number(day.slice(1))));
    return inCommonYear.setUTCFullYear(year);
  }
  if (!day.startsWith("M")) return Date.UTC(year, 0, 1 + Number(day));
  const [month = 1, week = 1, weekday = 0] = day.slice(1).split(".").map(Number);
  const weekMs =
    week === 5 ? Date.UTC(year, month, 1) - 7 * DAY_MS : Date.UTC(year, month - 1, 1 + 7 * (week - 1));
  return weekMs + ((weekday - new Date(weekMs).getUTCDay() + 7) % 7) * DAY_MS;
}
