/** The parts of a time as a line spells them. The names are also the groups of a `timePattern`. */
export type TimeParts = {
  readonly [name in "year" | "month" | "day" | "hour" | "minute" | "second" | "fraction" | "ampm" | "zone"]?:
    | string
    | undefined;
};

/** An offset of two digits behind a blank may be any number. PostgreSQL writes it so, before a bracket. */
const ZONE = String.raw`[Zz]\b| ?(?:UTC|GMT)?[+-]\d\d:?\d\d\b|(?: ?(?:UTC|GMT))?[+-]\d\d\b| [+-]\d\d(?= \[|$)| ?[A-Z]{3,4}\b`;
const CLOCK = new RegExp(
  String.raw`(?<!\d)(\d\d?):(\d\d):(\d\d)(?!\d)(?:[.,](\d+)|:(\d{3})\b)?(?:\s?([AaPp][Mm])\b)?(${ZONE})?(?: (\d{4})\b)?`,
  "g",
);
const MONTH = "(?<month>jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]{0,6}";
/** The longest date, with what separates it from the clock. */
const DATE_CHARACTERS_MAX = 24;
const CLOCK_CHARACTERS_MAX = 48;

/** What may stand right before the clock. `03/04/2026` is not among them: it is in March or in April. */
const DATES = [
  // ISO 8601, log4j, Python, Go, nginx's error log
  String.raw`(?<!\d)(?<year>\d{4})[-/.](?<month>\d\d?)[-/.](?<day>\d\d?)(?:[T_:-]|\s{1,2}| - )`,
  // Apache's access log, Tomcat, PHP, Redis, RFC 2822
  String.raw`\b(?<day>\d\d?)[-/ ]${MONTH}[-/ ](?<year>\d{4})[: ]`,
  // ctime and Apache's error log, with the year behind the clock
  String.raw`\b(?<weekday>mon|tue|wed|thu|fri|sat|sun) ${MONTH} {1,2}(?<day>\d\d?) `,
  // syslog, java.util.logging
  String.raw`\b${MONTH} {1,2}(?<day>\d\d?),?(?: (?<year>\d{4}),?)? `,
  String.raw`\b(?<day>\d\d?)\.(?<month>\d\d?)\.(?<year>\d{4}),? `,
  // klog and glog
  String.raw`^[IWEF](?<year>\d{4})?(?<month>\d\d)(?<day>\d\d) `,
].map((source) => new RegExp(`${source}$`, "i"));

/** Most lines begin like the one before them. */
let lastDate: { readonly before: string; readonly date: Readonly<Record<string, string>> | undefined } = {
  before: "",
  date: undefined,
};

/** Finds the first date with a time of day. Its clock has to begin within the first `searched` characters. */
export function findTime(line: string, searched: number): TimeParts | undefined {
  const text = line.slice(0, searched + CLOCK_CHARACTERS_MAX);
  CLOCK.lastIndex = 0;
  for (let clock = CLOCK.exec(text); clock !== null && clock.index < searched; clock = CLOCK.exec(text)) {
    const before = text.slice(Math.max(0, clock.index - DATE_CHARACTERS_MAX), clock.index);
    const date = dateAtEndOf(before);
    if (date === undefined) continue;
    const year = date.weekday === undefined ? date.year : clock[8];
    return {
      year,
      month: date.month,
      day: date.day,
      hour: clock[1],
      minute: clock[2],
      second: clock[3],
      fraction: clock[4] ?? clock[5],
      ampm: clock[6],
      zone: clock[7],
    };
  }
  return undefined;
}

function dateAtEndOf(before: string): (typeof lastDate)["date"] {
  if (before === lastDate.before) return lastDate.date;
  let date: (typeof lastDate)["date"];
  for (const spelling of DATES) date ??= spelling.exec(before)?.groups;
  lastDate = { before, date };
  return date;
}
