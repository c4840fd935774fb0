// Recognizes the names that log rotation gives to files. The "suffix" is the counter or date that rotation adds, even if it
// comes before the extension.
/** The file extensions of compressors and archivers. */
const COMPRESSED = /(?:\.tar)?\.(?:gz|zst|xz|bz2|lz4|lzma|zip|br|Z|tar|tgz)$/;
const MONTHS = /(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)(?![a-z])/g;
/** As `date +%a` and `date +%A` append it. Inside a name, as in `postgresql-Mon.log`, it more likely marks a log of its own. */
const WEEKDAY = /(?<=[._-])(?:(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day|Mon|Tue|Wed|Thu|Fri|Sat|Sun)$/;
/** A rotation suffix: a run of numbers, dates and times, a weekday, or `old`. Caddy appends the reason (`-size`, `-time`). */
const SUFFIXES = new RegExp(
  `\\d(?:(?:[\\d._:T,+-]|${MONTHS.source})*(?:\\d|${MONTHS.source}))?(?:(?<=\\.\\d{3})-(?:size|time))?|(?<=[._-])old(?=\\.|$)|(?<=\\.[A-Za-z]+[._-])${WEEKDAY.source}`,
  "g",
);
/** What may follow the suffix: `.log`, `.log.json`. */
const EXTENSIONS = /^(?:\.[A-Za-z][A-Za-z\d]*)*$/;
/** What people add to the name of a copy, before its extension. */
const BACKUP_WORD = /[._ -](?:backup|bak|copy|orig|saved?)(?:[._ -]?\d[\d._-]*)?(?=\.[A-Za-z]+$)/i;
const TARBALL = /\.(?:tar|tar\.\w+|tgz)$/;
const SEPARATORS = "._-";
/** A name up to the last extension that has a suffix: `a.log` in `a.log.prev`. */
const WHOLE_NAME = /^.+\.[A-Za-z]+(?=[._-].)/;
/** `2026-11-21`, `20261121`. Inside a name, a shorter number may identify another program's file instead. */
const DATE = /^(?:19|20)\d\d[._:-]?[01]\d/;
const DAY = /^((?:19|20)\d\d)[._:-]?([01]\d)[._:-]?([0-3]\d)/;
const DATE_IN_NAME = /(?<!\d)(?:19|20)\d\d[._:-]?[01]\d(?:[\d._:T-]*\d)?/;
/** A date in directory names: `2026-12-19`, `2026/12/9`, `2026-12`. */
export const FOLDER_DATE = /(?<![a-z\d])(?:19|20)\d\d(?:[/._-]?\d\d?){1,3}(?=\/|$)/i;
/** The usual names of a directory for rotated files. Any other subdirectory may belong to another program. */
export const ARCHIVE_FOLDER =
  /(?:^|[._-])(?:old|archived?|archives|backups?|bak|rotated|history)(?:[._-]?logs?)?$/i;
const ONE_NUMBER = /^\d+$/;
const LAST_NUMBER = /\d+(?=\D*$)/;
/** An instance number followed by a date: `220261121`, `2-20261121`. Unix timestamps don't match. */
const NUMBER_AND_DATE = /^(?!1[6-9]\d{8}$)\d{1,5}?(?=[._-]?20\d\d[._-]?[01]\d[._-]?[0-3]\d(?!\d))/;
/** svlogd and multilog write to `current`, and name rotated files by a TAI64N timestamp. */
const TAI_NAME = /^@([\da-f]{24})(?:\.[a-z])?$/;
/** What an active file may have in place of a suffix: `app.0.log`, `svc_rCURRENT.log`. */
const ACTIVE_SUFFIXES = /CURRENT|(?<!\d)0+(?!\d)/g;
/** Smaller numbers are rotation counters (lowest is newest). Larger ones are dates. */
const DATES_FROM = 10_000;

/** A number up to this is a rotation counter. A larger one may be a port or a process id. */
const SMALL_NUMBER_MAX = 99;

/** A small number after a dot, and at most one extension. */
const COUNTED = /^(.*)\.(\d\d?)(\.[a-z]+)?$/;
/** A number after this is more likely part of a date, a version or an address than a counter: `10.0.0.1.log`. */
const ENDS_IN_NUMBER = /\.\d+$/;

/** A plain number. Times have more digits, and only counters are padded with zeros. */
const NUMBER = /^[1-9]\d{0,6}$/;

/** A cheap pre-filter for SUFFIXES. */
const MAY_HAVE_SUFFIX = new RegExp(`\\d|old|${WEEKDAY.source}`);

/** One interpretation of a name as a rotated file's name. The examples are for `app-2.log`. */
export interface RotatedName {
  /** The name before rotation: `app.log`. */
  readonly original: string;
  /** What rotation added: `2`. */
  readonly suffix: string;
  /** The name with `*` in place of the suffix and its separator: `app*.log`. */
  readonly wildcard: string;
  /** The name with placeholders for the suffix's numbers. All rotated files of a log share it: `app-#.log`. */
  readonly template: string;
  /** The suffix follows a complete name (`app.log.2`), so this is unlikely to be another program's file. */
  readonly isAppended: boolean;
  /** The `rotated` glob of the entry matches the file, so its name needs no interpretation. */
  readonly isDeclared?: boolean;
}

/** The parts of `app.log.2`, or of `app.2.log`, which logrotate's `extension` makes. */
interface CountedPath {
  readonly stem: string;
  readonly count: number;
  readonly extension: string;
}

export function isCompressedName(path: string): boolean {
  return COMPRESSED.test(path);
}

export function isTarball(path: string): boolean {
  return TARBALL.test(path);
}

/** svlogd and s6-log give a rotated file the same name whether or not their processor has compressed it. */
export function mayHideCompression(path: string): boolean {
  return TAI_NAME.test(nameOf(path));
}

/** The file that an archive is made from. svlogd's processor reads `@….u`, and writes `@….t`, which becomes `@….s`. */
export function sourceOfArchive(path: string): string {
  return mayHideCompression(path) ? path.replace(/\.[st]$/, ".u") : uncompressedPath(path);
}

/** The paths of a file's archives in the formats that the agent can read. */
export function archivePathsOf(path: string): readonly string[] {
  return ["gz", "zst", "br"].map((extension) => `${path}.${extension}`);
}

/** The path without its compression extension. */
export function uncompressedPath(path: string): string {
  return path.replace(COMPRESSED, "");
}

/**
 * Every way to read `path` as a rotated file, longest original name first. `a.log` is a candidate for `a.log.1`,
 * `a.log-20261121`, `a-1.log`, `a2.log`, `a.2026-11-21.log`, `20261121-a.log` and their compressed forms.
 */
export function parseRotatedName(path: string): readonly RotatedName[] {
  const name = uncompressedPath(nameOf(path));
  const [, timestamp] = TAI_NAME.exec(name) ?? [];
  if (timestamp !== undefined)
    return [{ original: "current", suffix: timestamp, wildcard: "@*", template: "@#", isAppended: true }];
  return [...name.matchAll(SUFFIXES)].flatMap(({ 0: suffixes, index }) => {
    const end = index + suffixes.length;
    const rest = name.slice(end);
    if (index === 0) return parseLeadingDate(name, suffixes);
    if (!EXTENSIONS.test(rest)) return [];
    return startsOfSuffix(name, index, end).map((from) => {
      const original = name.slice(0, from) + rest;
      const suffix = name.slice(from, end).replace(/^[._-]+/, "");
      const wildcard = `${name.slice(0, from)}*${rest}`;
      const template = name.slice(0, from) + templateOf(name.slice(from, end)) + rest;
      const isClear = name[from] === "." || original.includes(".") || isDate(suffix) || suffix === "old";
      return { original, suffix, wildcard, template, isAppended: rest === "" && isClear };
    });
  });
}

/** Interpretations of a name without a rotation suffix: `a.log` for `a.log.gz`, and possibly for `a.log.prev` or `a.log-f3a9`. */
export function parseUnsuffixedName(path: string): readonly RotatedName[] {
  const name = uncompressedPath(nameOf(path));
  const unsuffixed = (original: string, isAppended: boolean) => ({
    original,
    suffix: "",
    wildcard: original,
    template: name,
    isAppended,
  });
  const whole = WHOLE_NAME.exec(name)?.[0];
  return [
    ...(isCompressedName(path) ? [unsuffixed(name, true)] : []),
    ...(whole === undefined ? [] : [unsuffixed(whole, false)]),
  ];
}

/** The wildcards of an active file's name that has a suffix of its own: `app*.log` for `app.0.log`. */
export function wildcardsOfActiveName(name: string): readonly string[] {
  return [...name.matchAll(ACTIVE_SUFFIXES)].map(({ 0: suffix, index }) => {
    const from = SEPARATORS.includes(name[index - 1] ?? "none") ? index - 1 : index;
    return `${name.slice(0, from)}*${name.slice(index + suffix.length)}`;
  });
}

/**
 * The names that a file certainly had before rotation: `app.log` for `app.log.1`, `app.log.2.gz` and
 * `app-20261121.log`, but not for `app-2.log`, which a second program may be writing.
 */
export function unambiguousActiveNames(name: string): readonly string[] {
  if (!MAY_HAVE_SUFFIX.test(name) && !isCompressedName(name)) return [];
  const original = parseRotatedName(name)
    .filter(({ isAppended, suffix }) => isAppended || suffix === "old" || isDate(suffix))
    .map((one) => one.original);
  return isCompressedName(name) ? [uncompressedPath(name), ...original] : original;
}

/** Like {@link unambiguousActiveNames}, as paths in the directory of `path`. */
export function unambiguousActivePaths(path: string): readonly string[] {
  const nameAt = path.lastIndexOf("/") + 1;
  return unambiguousActiveNames(path.slice(nameAt)).map((name) => path.slice(0, nameAt) + name);
}

/** Like {@link unambiguousActivePaths}, but also `app.log` for `app.2.log`, which is rarely a worker's log. */
export function likelyActivePaths(path: string): readonly string[] {
  return unambiguousActivePaths(path).concat(withoutInnerCounter(path) ?? []);
}

/** The other paths in its directory that an archive or a rotated file may have been written at. */
export function formerPaths(path: string): readonly string[] {
  return [uncompressedPath(path), ...unambiguousActivePaths(path)].filter((log) => log !== path);
}

/** Like {@link formerPaths}, but also `app.log` for `app-2.log`. */
export function possibleFormerPaths(path: string): readonly string[] {
  const folder = path.slice(0, path.lastIndexOf("/") + 1);
  const originals = [...parseRotatedName(path), ...parseUnsuffixedName(path)].map(({ original }) => original);
  return [...new Set(originals)].map((name) => folder + name);
}

/** Like {@link unambiguousActivePaths}, in the parent of a directory that is named like logrotate's `olddir`. */
export function activePathsAbove(path: string): readonly string[] {
  const above = pathAbove(path);
  return above === undefined ? [] : unambiguousActivePaths(above);
}

/** The paths that a file may be a backup of: `app.log` for `app.log~`, `app.log.~1~`, `app_backup.log` and `old/app.log`. */
export function pathsBeforeBackup(path: string): readonly string[] {
  const plain = uncompressedPath(path)
    .replace(/(?:\.~\d+)?~$/, "")
    .replace(BACKUP_WORD, "");
  return [plain, pathAbove(plain) ?? path].filter((one) => one !== path);
}

/** The same name in the parent directory, if the file's directory is named like an `olddir`. */
function pathAbove(path: string): string | undefined {
  const [, parent, folder = "", name] = /^(.*\/)([^/]+)\/([^/]+)$/.exec(path) ?? [];
  return ARCHIVE_FOLDER.test(folder) ? `${parent}${name}` : undefined;
}

/** {@link unambiguousActivePaths} and {@link activePathsAbove}. */
export function activePathsOf(path: string): readonly string[] {
  return [...unambiguousActivePaths(path), ...activePathsAbove(path)];
}

/** Splits a path at its rotation counter. `extension` is `.log` for `app.2.log`, and empty for `app.log.2`. */
export function parseCounter(path: string): CountedPath | undefined {
  const [, stem, count, extension = ""] = COUNTED.exec(path) ?? [];
  return stem === undefined ? undefined : { stem, count: Number(count), extension };
}

/** `app.log` for `app.2.log`. */
export function withoutInnerCounter(path: string): string | undefined {
  const { stem = "", extension } = parseCounter(path) ?? {};
  return extension && !ENDS_IN_NUMBER.test(stem) ? stem + extension : undefined;
}

/** True for `syslog.2`. */
export function hasAppendedCounter(path: string): boolean {
  const { stem = "", extension } = parseCounter(path) ?? {};
  return extension === "" && !ENDS_IN_NUMBER.test(stem);
}

/** The paths that a file may have had at earlier rotations: `app.log.0` and `app.log.1` for `app.log.2`. */
export function withLowerCounters(path: string): readonly string[] {
  const { stem, count = 0, extension } = parseCounter(path) ?? {};
  return Array.from({ length: count }, (_, lower) => `${stem}.${lower}${extension}`);
}

/** The lookup keys for the rotated files of the log at `path`. A key matches a name's `original` or `wildcard`. */
export function keysOfLog(path: string): readonly string[] {
  const name = nameOf(path);
  return [name, ...wildcardsOfActiveName(name)];
}

/** The lookup keys of the logs that `path` may be a rotated file of. See {@link keysOfLog}. */
export function keysOfRotated(path: string): readonly string[] {
  return parseRotatedName(path).flatMap(({ original, wildcard }) => [original, wildcard]);
}

/** Whether `path` is named like a rotated file of `log`. */
export function isNamedAfter(path: string, { log }: { readonly log: string }): boolean {
  const keys = keysOfLog(log);
  if (uncompressedPath(path) === log) return path !== log;
  return keysOfRotated(path).some((key) => keys.includes(key));
}

/** Whether a suffix begins with a year and a month. */
export function isDate(suffix: string): boolean {
  return DATE.test(suffix);
}

/** The start of the day that a suffix begins with, as if it were in UTC. In milliseconds since the Unix epoch. */
export function dayOf(suffix: string): number | undefined {
  const [, year, month, day] = DAY.exec(suffix) ?? [];
  return day === undefined ? undefined : Date.UTC(Number(year), Number(month) - 1, Number(day));
}

/** Whether a name consists only of a date or timestamp. */
export function isOnlyDate(name: string): boolean {
  return DATE_IN_NAME.exec(name)?.[0] === name;
}

/** Whether a suffix has a number before its date. That number may be part of another log's name. */
export function isNumberAndDate(suffix: string): boolean {
  return !isDate(suffix) && NUMBER_AND_DATE.test(suffix);
}

/** Whether a number in a name is too large to count rotations. */
export function mayBePort(suffix: string): boolean {
  return NUMBER.test(suffix) && !isDate(suffix) && Number(suffix) > SMALL_NUMBER_MAX;
}

/** Replaces numbers that are long enough to be dates with `@`, and other numbers, months and a weekday with `#`. */
export function templateOf(suffix: string): string {
  return suffix
    .replace(MONTHS, "#")
    .replace(WEEKDAY, "#")
    .replace(/\d{8,}/g, "@")
    .replace(/\d+(?:-(?:size|time)$)?/g, "#");
}

/** Guesses which part of a name rotation changes: a date and the numbers after it, or else the last number. */
export function changingPartOf(path: string): Pick<RotatedName, "suffix" | "template"> {
  const name = uncompressedPath(nameOf(path));
  const { 0: suffix = "", index = 0 } = DATE_IN_NAME.exec(name) ?? LAST_NUMBER.exec(name) ?? {};
  // A long number after a date may be a port, so it gets a different template from a short one.
  const template = templateOf(suffix) + (isDate(suffix) && /\D\d{4,}$/.test(suffix) ? "#" : "");
  return { suffix, template: name.slice(0, index) + template + name.slice(index + suffix.length) };
}

/** Orders the suffixes of one log's rotated files, oldest first. */
export function compareSuffixes(a: string, b: string): number {
  const [numbersA, numbersB] = [numbersIn(a), numbersIn(b)];
  const length = Math.max(numbersA.length, numbersB.length);
  for (let at = 0; at < length; at += 1) {
    const [one = -1, other = -1] = [numbersA[at], numbersB[at]];
    if (one === other) continue;
    const areCounters = length === 1 && one < DATES_FROM && other < DATES_FROM;
    return areCounters ? other - one : one - other;
  }
  return 0;
}

/** The possible starts of the suffix, separator included, last first. Earlier numbers may belong to the name. */
function startsOfSuffix(name: string, from: number, end: number): readonly number[] {
  const starts: number[] = [];
  for (let at = end - 1; at > from; at -= 1) if (SEPARATORS.includes(name[at] ?? "")) starts.push(at);
  const isSeparator = (at: number) => at > 0 && SEPARATORS.includes(name[at] ?? "");
  const dateAt = from + (NUMBER_AND_DATE.exec(name.slice(from, end))?.[0].length ?? 0);
  if (dateAt > from && !isSeparator(dateAt) && !isDate(name.slice(from))) starts.push(dateAt);
  if (!isSeparator(from - 1)) return [...starts, from];
  // pm2 uses two separators: `app__2026-11-21.log`.
  return [...starts, from - 1, ...(isSeparator(from - 2) ? [from - 2] : [])];
}

/** Parses a leading date, as in `20261121-a.log`. Any other leading number is part of the name. */
function parseLeadingDate(name: string, suffix: string): readonly RotatedName[] {
  const original = name.slice(suffix.length + 1);
  if (!isDate(suffix) || !SEPARATORS.includes(name[suffix.length] ?? "none") || !/^[A-Za-z]/.test(original))
    return [];
  const separator = name[suffix.length] ?? "";
  return [
    {
      original,
      suffix,
      wildcard: `*${original}`,
      template: templateOf(suffix) + separator + original,
      isAppended: false,
    },
  ];
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf("/") + 1);
}

function numbersIn(suffix: string): readonly number[] {
  // Fast path: sorting calls this often, and most suffixes are a single number.
  return ONE_NUMBER.test(suffix) ? [Number(suffix)] : (suffix.match(/\d+/g) ?? []).map(Number);
}
