import { AREA_ZONE, PLAIN_ZONE } from "./zones.ts";

/** The components of a timestamp as written in a line. These are also the group names of a `timePattern`. */
export type TimeParts = {
  readonly [name in "year" | "month" | "day" | "hour" | "minute" | "second" | "fraction" | "ampm" | "zone"]?:
    | string
    | undefined;
};

/** A token that continues with a letter or hyphen is a host name or pid, not a zone. */
const END = String.raw`(?![\w-]|\.\w)`;
/** What follows the zone in `date`, and in PostgreSQL's CSV log and its text log with any log_line_prefix. */
const AFTER_ZONE = String.raw` \[|\]| \d{4}\b|,[",]|.*\b(?:LOG|INFO|NOTICE|WARNING|ERROR|FATAL|PANIC|DEBUG|DETAIL|HINT|CONTEXT|STATEMENT|QUERY|LOCATION):  `;
const ZONE = [
  String.raw` ?(?:UTC|GMT)?[+-]\d\d?:?(?:00|30|45)`,
  String.raw` ?(?:UTC|GMT)[+-]\d\d?`,
  // PostgreSQL and `date` write only the hours. After a space, -12 could be any number, so it needs their context.
  String.raw`[+-]\d\d| \+[01]\d| -0\d| -1[0-2](?=${AFTER_ZONE})|(?<=\.\d{3}) -1[0-2]$`,
  // PHP writes its configured zone name and a closing bracket. `date` continues with the year.
  String.raw` ${AREA_ZONE}| (?:${PLAIN_ZONE})(?=\]| \d{4}\b)`,
  String.raw`z| ?Z| utc| \(UTC\)| ?\[UTC\]| ?(?!(?:${PLAIN_ZONE})\b)[A-Z]{3,4}`,
].join("|");
const CLOCK = new RegExp(
  [
    String.raw`(?<!\d)(?<hour>\d\d?):(?<minute>\d\d):(?<second>\d\d)(?!\d)(?:[.,](?<fraction>\d+)|:(?<millis>\d{3})\b)?`,
    // Includes Chinese a.m. and p.m., escaped because otherwise V8 would store the whole bundle as a two-byte string.
    String.raw`(?:\s?(?<ampm>[AaPp]\.?[Mm]\.?|[\u4e0a\u4e0b]\u5348)${END})?`,
    `(?:(?<zone>${ZONE})${END})?`,
    String.raw`(?: (?<lateYear>\d{4})\b(?<lateZone> [+-]\d{4}\b)?)?`,
  ].join(""),
  "g",
);
/** A time of day that starts this early is the line's own. If it has no clear date, later dates are ignored. */
const OWN_CLOCK_BEFORE = 13;
const MONTH = "(?<month>jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}";
/** The longest date, including the separator before the time of day. */
export const DATE_CHARACTERS_MAX = 24;
export const CLOCK_CHARACTERS_MAX = 64;
/** A timestamp further into a line is probably content, and not the line's own time. */
export const SEARCHED_CHARACTERS = 160;
/** Words after the seconds that CLOCK interprets by what follows them, or by whether a fraction precedes them. */
const NEEDS_CONTEXT = new RegExp(String.raw`^(?: -1[0-2]| (?:\d{4}|${PLAIN_ZONE}) $)`);

/** Date formats that can precede the time of day. `03/04/2026` is left out because it is ambiguous. */
const DATES = [
  // ISO 8601, log4j, Python, Go, nginx's error log, Sophos UTM
  String.raw`(?<!\d)(?<year>\d{4})[-/.:](?<month>\d\d?)[-/.:](?<day>\d\d?)(?:[T_:-]|\s{1,2}| - )`,
  // Apache's access log, Tomcat, PHP, Redis, RFC 2822
  String.raw`\b(?<day>\d\d?)[-/ ]${MONTH}[-/ ](?<year>\d{4}|(?<=\d\d[-/ ]\w{3}[-/ ])\d\d)(?:::?| )`,
  // Boost, network devices
  String.raw`\b(?<year>\d{4})[- ]${MONTH}(?:-| {1,2})(?<day>\d\d?) `,
  // ctime and Apache's error log, with the year after the time
  String.raw`\b(?<weekday>mon|tue|wed|thu|fri|sat|sun) ${MONTH} {1,2}(?<day>\d\d?) `,
  // syslog, java.util.logging
  String.raw`(?:\b|(?<=\dm))${MONTH} {1,2}(?<day>\d\d?),?(?: (?<year>\d{4}),?)? `,
  String.raw`\b(?<day>\d\d?)\.(?<month>\d\d?)\.(?<year>\d{4}),? `,
  // klog and glog
  String.raw`^[IWEF](?<year>\d{4})?(?<month>\d\d)(?<day>\d\d) `,
].map((source) => new RegExp(`${source}$`, "i"));

/** Cached, because most lines start like the previous one. */
let lastDate: { readonly before: string; readonly date: Readonly<Record<string, string>> | undefined } = {
  before: "",
  date: undefined,
};

/** Finds the first date with a time of day. The time must start within the first SEARCHED_CHARACTERS. */
export function findTime(line: string): TimeParts | undefined {
  const text = line.slice(0, SEARCHED_CHARACTERS + CLOCK_CHARACTERS_MAX);
  CLOCK.lastIndex = 0;
  for (
    let clock = CLOCK.exec(text);
    clock !== null && clock.index < SEARCHED_CHARACTERS;
    clock = CLOCK.exec(text)
  ) {
    const before = text.slice(Math.max(0, clock.index - DATE_CHARACTERS_MAX), clock.index);
    const date = dateAtEndOf(before);
    if (date !== undefined) return partsOf(date, clock.groups ?? {});
    // An IPv6 address goes on with a colon.
    if (clock.index < OWN_CLOCK_BEFORE && text[CLOCK.lastIndex] !== ":" && !before.endsWith(":")) break;
  }
  return undefined;
}

/**
 * Like {@link findTime}, for the start of a line up to `lastWord`, the word after its first time of day. It
 * gives up if that time has no date, or if the rest of the line could change the result.
 */
export function timeAtFirstClock(text: string, lastWord: string): TimeParts | "no date" | "needs context" {
  CLOCK.lastIndex = 0;
  const clock = CLOCK.exec(text);
  const date = clock && dateAtEndOf(text.slice(Math.max(0, clock.index - DATE_CHARACTERS_MAX), clock.index));
  if (!date) return "no date";
  const groups = clock.groups ?? {};
  // The `date` command writes the year after the zone.
  const mayContinue = groups.ampm !== undefined || (date.weekday !== undefined && groups.zone !== undefined);
  return mayContinue || NEEDS_CONTEXT.test(lastWord) ? "needs context" : partsOf(date, groups);
}

function partsOf(date: Readonly<Record<string, string>>, clock: Readonly<Record<string, string>>): TimeParts {
  const {
    hour,
    minute,
    second,
    millis,
    fraction = millis,
    ampm,
    lateYear,
    lateZone,
    zone = lateZone,
  } = clock;
  const year = date.weekday === undefined ? date.year : lateYear;
  return { year, month: date.month, day: date.day, hour, minute, second, fraction, ampm, zone };
}

function dateAtEndOf(before: string): (typeof lastDate)["date"] {
  if (before === lastDate.before) return lastDate.date;
  let date: (typeof lastDate)["date"];
  for (const format of DATES) date ??= format.exec(before)?.groups;
  lastDate = { before, date };
  return date;
}
