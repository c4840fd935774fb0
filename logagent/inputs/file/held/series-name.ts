import { basename, dirname } from "node:path";
import { FOLDER_DATE } from "../../../../base/patterns/rotated-names.ts";

/** A date, with the time or the counter behind it. */
const DATE = /(?:19|20)\d\d[._:-]?[01]\d[._:-]?[0-3]\d(?:[\d._:T-]*\d)?/;
/** A date with the year at its end. The name does not say whether the day or the month comes first. */
const YEAR_LAST = /(?<!\d)[0-3]?\d[._-][0-3]?\d[._-](?:19|20)\d\d(?!\d)/;
/** As `%a` or `%A` of strftime gives it, at the end of the name: `ceph-mon.1.log` has none. */
const WEEKDAY = /(?<![a-z])(?:mon|tue|wed|thu|fri|sat|sun)(?:[a-z]{0,3}day)?(?=(?:\.[a-z]+)?$)/i;
/** The last number of a name, with what separates it. */
const COUNTER = /[._-]?(\d+)(?=\D*$)/;
/** A counter behind the extension. */
export const APPENDED_NUMBER = /\.\d+$/;

/** What the path of a live file says of its place in a series. */
export interface SeriesName {
  /** The path without the part that changes from file to file. */
  readonly series: string;
  /** The part of its dates that can be sorted, which may be none. Undefined: its path has no date. */
  readonly date: string | undefined;
  /** The last number in its name, or 0 if there is none. */
  readonly number: number;
  readonly hasWeekday: boolean;
}

export function readSeriesName(path: string): SeriesName {
  const [folder, name] = [dirname(path), basename(path)];
  const sortable = DATE.exec(name)?.[0];
  const inName = sortable ?? YEAR_LAST.exec(name)?.[0];
  const hasWeekday = WEEKDAY.test(name);
  const undated = name.replace(hasWeekday ? WEEKDAY : COUNTER, hasWeekday ? "*" : "");
  const stem = inName === undefined ? undated : name.replace(inName, "*").replace(APPENDED_NUMBER, "");
  // Numbered files are a series within their folder, because the next folder may begin with the same numbers.
  const inFolder = inName !== undefined || stem === name ? FOLDER_DATE.exec(folder)?.[0] : undefined;
  return {
    series: `${inFolder === undefined ? folder : folder.replace(FOLDER_DATE, "*")}/${stem}`,
    date: (inName ?? inFolder) && `${inFolder ?? ""} ${sortable ?? ""}`,
    number: Number(COUNTER.exec(name)?.[1] ?? 0),
    hasWeekday,
  };
}
