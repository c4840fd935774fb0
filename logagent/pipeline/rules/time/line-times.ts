import { compileGroups, type GroupPattern } from "../../../../base/patterns/linear-pattern.ts";
import type { Entry } from "../../../../conf/collect/entry.ts";
import { fieldsOfTruncatedJson, type JsonLine } from "../json-line.ts";
import { findTime, type TimeParts } from "./formats.ts";
import { fromEpoch, type Instant, instantOf } from "./instant.ts";
import { isDatabaseName, offsetMsOf, Zone } from "./zones.ts";

/** Limit on the input of `timePattern`, because capturing groups is slow. */
const MATCHED_CHARACTERS = 4_096;
/** How far a line may be ahead of the agent's clock. A later time is from the previous year, or is content. */
export const AHEAD_MAX_MS = 7 * 86_400_000;
/** How far a line may be ahead of its file's mtime: its zone may be UTC+14 while the entry's is UTC-12. */
export const ZONE_SPAN_MS = 26 * 3_600_000;
/** An earlier mtime comes from a build tool or an unset clock. */
const MODIFIED_MS_MIN = Date.UTC(2000, 0);
/** Far enough to reach a 29 February. */
const YEARS_BACK_MAX = 4;
/** Limit on the distinct tz database zones, such as Europe/Berlin, that are resolved per entry. */
const ZONES_MAX = 64;
const MONTHS = ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
/** The timestamp fields of common loggers. The first one with a valid time wins. */
export const COMMON_FIELDS = [
  "@timestamp",
  "timestamp",
  "time",
  "ts",
  "@t",
  "t",
  "t.$date",
  "datetime",
  "date",
  "asctime",
  "timeMillis",
  "__REALTIME_TIMESTAMP",
  "TimeStamp",
  "time_iso8601",
  "time_local",
  "Timestamp",
  "Time",
];

/** Seconds and nanoseconds in two fields, as log4j2 and Google's libraries write them. */
export const COMMON_PAIRS = [
  ["instant.epochSecond", "instant.nanoOfSecond"],
  ["timestamp.seconds", "timestamp.nanos"],
] as const;

/** The latest time at which a line can have been written, and the latest timestamp that it can then show. */
interface Bound {
  readonly writtenByMs: number;
  readonly lastMs: number;
}

/** Extracts the timestamp from a log line. */
export class LineTimes {
  readonly #field: string | undefined;
  readonly #pattern: GroupPattern | undefined;
  readonly #zone: Zone;
  readonly #takesFirstPass: boolean;
  readonly #namedZones = new Map<string, Zone | undefined>();
  /** Cached, because consecutive lines of a busy log share the same second. */
  #last: { readonly parts: TimeParts; readonly lastMs: number; readonly seconds: number } | undefined;

  /** With `takesFirstPass`, a local time that repeats at the end of DST is always the earlier instant. */
  constructor(
    { timeField, timePattern, timeZone }: Pick<Entry, "timeField" | "timePattern" | "timeZone">,
    { takesFirstPass = false } = {},
  ) {
    this.#takesFirstPass = takesFirstPass;
    this.#field = timeField;
    this.#pattern = timePattern === undefined ? undefined : compileGroups(timePattern);
    this.#zone = new Zone(timeZone);
  }

  /** `json` is the parsed line, if it is an object. A missing year is inferred from the mtime, or else from `readAtMs`. */
  of(
    text: string,
    json: Pick<JsonLine, "textAt"> | undefined,
    readAtMs: number,
    modifiedAtMs?: number,
  ): Instant | undefined {
    const bound = boundOf(readAtMs, modifiedAtMs);
    const fields = json ?? fieldsOfTruncatedJson(text.slice(0, MATCHED_CHARACTERS));
    if (this.#field !== undefined) return this.#inValue(fields?.textAt(this.#field), bound);
    if (this.#pattern !== undefined) return this.#inValue(text, bound);
    const found = fields === undefined ? this.#inText(text, bound) : this.#inCommonFields(fields, bound);
    return found !== undefined && found.seconds * 1000 <= readAtMs + AHEAD_MAX_MS ? found : undefined;
  }

  /** The instant that a timestamp stands for, in a line that was read at `readAtMs`. */
  instantOf(parts: TimeParts, readAtMs: number, modifiedAtMs?: number): Instant | undefined {
    return this.#resolve(parts, boundOf(readAtMs, modifiedAtMs));
  }

  #inCommonFields(fields: Pick<JsonLine, "textAt">, bound: Bound): Instant | undefined {
    for (const name of COMMON_FIELDS) {
      const instant = this.#inValue(fields.textAt(name), bound);
      if (instant !== undefined) return instant;
    }
    const [seconds, nanos = ""] =
      COMMON_PAIRS.map((pair) => pair.map((name) => fields.textAt(name))).find(([first]) => first) ?? [];
    return fromEpoch(`${seconds}.${nanos.padStart(9, "0")}`);
  }

  #inValue(value: string | undefined, bound: Bound): Instant | undefined {
    if (value === undefined) return undefined;
    const groups =
      this.#pattern === undefined
        ? { time: value }
        : Object.fromEntries(this.#pattern.groupsIn(value.slice(0, MATCHED_CHARACTERS)) ?? []);
    return groups.time
      ? (fromEpoch(groups.time) ?? this.#inText(groups.time, bound))
      : this.#resolve(groups as TimeParts, bound);
  }

  #inText(text: string, bound: Bound): Instant | undefined {
    const parts = findTime(text);
    return parts && this.#resolve(parts, bound);
  }

  #resolve(parts: TimeParts, bound: Bound): Instant | undefined {
    if (this.#last?.lastMs !== bound.lastMs || !isSameSecond(this.#last.parts, parts))
      this.#last = { parts, lastMs: bound.lastMs, seconds: this.#withYear(parts, bound) / 1000 };
    return /\D/.test(parts.fraction ?? "") ? undefined : instantOf(this.#last.seconds, parts.fraction);
  }

  #withYear(parts: TimeParts, bound: Bound): number {
    const { year } = parts;
    if (year)
      return this.#utcMs(parts, Number(year.length === 2 ? (year < "70" ? "20" : "19") + year : year), bound);
    const { lastMs } = bound;
    for (let back = 0; back <= YEARS_BACK_MAX; back++) {
      const utcMs = this.#utcMs(parts, new Date(lastMs).getUTCFullYear() - back, bound);
      if (utcMs <= lastMs) return utcMs;
    }
    return Number.NaN;
  }

  /** Returns NaN for an invalid time. */
  #utcMs(parts: TimeParts, year: number, bound: Bound): number {
    const localMs = localMsOf(parts, year);
    const offsetMs = parts.zone ? offsetMsOf(parts.zone) : undefined;
    if (offsetMs !== undefined || Number.isNaN(localMs)) return localMs - (offsetMs ?? 0);
    const zone = this.#zoneOf(parts.zone?.trim() ?? "");
    return zone?.toUtcMs(localMs, this.#takesFirstPass ? { writtenByMs: 0 } : bound) ?? Number.NaN;
  }

  /** Returns undefined if the line names an unknown zone. */
  #zoneOf(name: string): Zone | undefined {
    if (!isDatabaseName(name)) return this.#zone;
    if (!this.#namedZones.has(name) && this.#namedZones.size < ZONES_MAX)
      this.#namedZones.set(name, Zone.named(name));
    return this.#namedZones.get(name);
  }
}

function boundOf(readAtMs: number, modifiedAtMs = 0): Bound {
  if (modifiedAtMs < MODIFIED_MS_MIN) return { writtenByMs: readAtMs, lastMs: readAtMs + AHEAD_MAX_MS };
  const writtenByMs = Math.min(readAtMs, modifiedAtMs);
  return { writtenByMs, lastMs: writtenByMs + ZONE_SPAN_MS };
}

function isSameSecond(a: TimeParts, b: TimeParts): boolean {
  const isSameClock =
    a.second === b.second && a.minute === b.minute && a.hour === b.hour && a.ampm === b.ampm;
  return isSameClock && a.day === b.day && a.month === b.month && a.year === b.year && a.zone === b.zone;
}

/** Interprets the parts as UTC, or returns NaN if they are invalid. A leap second maps to the second before it. */
function localMsOf(parts: TimeParts, year: number): number {
  const month = (Number(parts.month) || MONTHS.indexOf(parts.month?.slice(0, 3).toLowerCase() ?? "") + 1) - 1;
  const [day, shownHour, minute, second] = [
    Number(parts.day),
    Number(parts.hour),
    Number(parts.minute),
    Number(parts.second ?? 0),
  ];
  const hour =
    parts.ampm && shownHour <= 12 ? (shownHour % 12) + (/^[p下]/i.test(parts.ampm) ? 12 : 0) : shownHour;
  const localMs = Date.UTC(year, month, day, hour, minute, Math.min(second, 59));
  const isDate =
    year >= 1970 &&
    year <= 9999 &&
    month >= 0 &&
    month < 12 &&
    day >= 1 &&
    localMs < Date.UTC(year, month + 1);
  return isDate && hour < 24 && minute < 60 && second <= 60 && Math.min(hour, minute, second) >= 0
    ? localMs
    : Number.NaN;
}
