/** What programs put behind the name of a file that they have compressed. */
const COMPRESSED = /(?:\.tar)?\.(?:gz|zst|xz|bz2|lz4|lzma|zip|br|Z|tar|tgz)$/;
const MONTHS = /(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)(?![a-z])/g;
/** A number, a date, a time, and several of them in a row; or `old`. Caddy writes the reason of the rotation behind the time. */
const MARKS = new RegExp(
  `\\d(?:(?:[\\d._:T,+-]|${MONTHS.source})*(?:\\d|${MONTHS.source}))?(?:(?<=\\.\\d{3})-(?:size|time))?|(?<=[._-])old(?=\\.|$)`,
  "g",
);
/** What may stand behind the mark: `.log`, `.log.json`. */
const EXTENSIONS = /^(?:\.[A-Za-z][A-Za-z\d]*)*$/;
const SEPARATORS = "._-";
/** A name up to its last extension that has something behind it. */
const WHOLE_NAME = /^.+\.[A-Za-z]+(?=[._-].)/;
/** `2026-11-21`, `20261121`: within a name, a smaller number may be that of another program's file. */
const DATE = /^(?:19|20)\d\d[._:-]?[01]\d/;
const DATE_IN_NAME = /(?<!\d)(?:19|20)\d\d[._:-]?[01]\d(?:[\d._:T-]*\d)?/;
/** A date in the names of folders: `2026-12-19`, `2026/12/9`, `2026-12`. */
export const FOLDER_DATE = /(?<![a-z\d])(?:19|20)\d\d(?:[/._-]?\d\d?){1,3}(?=\/|$)/i;
const ONE_NUMBER = /^\d+$/;
const LAST_NUMBER = /\d+(?=\D*$)/;
/** `220261121`, `2-20261121`: the number of a program's instance, and a date. A time in seconds since 1970 is none. */
const NUMBER_AND_DATE = /^(?!1[6-9]\d{8}$)\d{1,5}?(?=[._-]?20\d\d[._-]?[01]\d[._-]?[0-3]\d(?!\d))/;
/** svlogd and multilog write into `current`, and name what is full by its time (TAI64N). */
const TAI_NAME = /^@([\da-f]{24})(?:\.[a-z])?$/;
/** What the file that is written to may have where its generations have a mark: `app.0.log`, `svc_rCURRENT.log`. */
const LIVE_MARKS = /CURRENT|(?<!\d)0+(?!\d)/g;
/** A number below counts generations, the youngest first; from here on it is a date. */
const DATES_FROM = 10_000;

/** A cheap look before a thorough one. */
const MAY_HAVE_MARKS = /\d|old/;

/** One way to read a name as one that rotation has given. */
export interface GenerationName {
  /** The name without the mark. */
  readonly before: string;
  /** What rotation put into the name. */
  readonly mark: string;
  /** The name with `*` in place of the mark and what separates it. */
  readonly gap: string;
  /** The name with signs in place of the mark's numbers: the generations of one log are written alike. */
  readonly form: string;
  /** The mark stands behind a whole name: hardly another program's file is called that. */
  readonly isAppended: boolean;
}

/** Is it called like a file that some program has compressed? */
export function isCompressedName(path: string): boolean {
  return COMPRESSED.test(path);
}

/** The path without the ending of a compressed file. */
export function uncompressedPath(path: string): string {
  return path.replace(COMPRESSED, "");
}

/**
 * The names from which rotation may make the one of `path`, the longest first: `a.log` of `a.log.1`, `a.log-20261121`, `a-1.log`, `a2.log`,
 * `a.2026-11-21.log`, `20261121-a.log`, and of the same compressed. For some it is no more than possible.
 */
export function namesBefore(path: string): readonly GenerationName[] {
  const name = uncompressedPath(path.slice(path.lastIndexOf("/") + 1));
  const [, taiMark] = TAI_NAME.exec(name) ?? [];
  if (taiMark !== undefined)
    return [{ before: "current", mark: taiMark, gap: "@*", form: "@#", isAppended: true }];
  return [...name.matchAll(MARKS)].flatMap(({ 0: marks, index }) => {
    const end = index + marks.length;
    const rest = name.slice(end);
    if (index === 0) return frontMark(name, marks);
    if (!EXTENSIONS.test(rest)) return [];
    return startsOfMarks(name, index, end).map((from) => {
      const before = name.slice(0, from) + rest;
      const mark = name.slice(from, end).replace(/^[._-]+/, "");
      const gap = `${name.slice(0, from)}*${rest}`;
      const form = name.slice(0, from) + formOf(name.slice(from, end)) + rest;
      const isClear = name[from] === "." || before.includes(".") || isDate(mark) || mark === "old";
      return { before, mark, gap, form, isAppended: rest === "" && isClear };
    });
  });
}

/** The names that `path` continues without a mark: `a.log` of `a.log.gz`, and perhaps of `a.log.Mon` or `a.log-f3a9`. */
export function unmarkedNamesBefore(path: string): readonly GenerationName[] {
  const name = uncompressedPath(path.slice(path.lastIndexOf("/") + 1));
  const unmarked = (before: string, isAppended: boolean) => ({
    before,
    mark: "",
    gap: before,
    form: name,
    isAppended,
  });
  const whole = WHOLE_NAME.exec(name)?.[0];
  return [
    ...(isCompressedName(path) ? [unmarked(name, true)] : []),
    ...(whole === undefined ? [] : [unmarked(whole, false)]),
  ];
}

/** The gaps of a name at which a program writes, where its generations have other marks in the same place. */
export function gapsOfLiveName(name: string): readonly string[] {
  return [...name.matchAll(LIVE_MARKS)].map(({ 0: mark, index }) => {
    const from = SEPARATORS.includes(name[index - 1] ?? "none") ? index - 1 : index;
    return `${name.slice(0, from)}*${name.slice(index + mark.length)}`;
  });
}

/**
 * The names that a file had before rotation, where its own leaves no doubt: `app.log` of `app.log.1`, `app.log.2.gz` and
 * `app-20261121.log`; but `app-2.log` may as well be written by a second program.
 */
export function clearNamesBefore(name: string): readonly string[] {
  if (!MAY_HAVE_MARKS.test(name) && !isCompressedName(name)) return [];
  const before = namesBefore(name)
    .filter(({ isAppended, mark }) => isAppended || mark === "old" || isDate(mark))
    .map((one) => one.before);
  return isCompressedName(name) ? [uncompressedPath(name), ...before] : before;
}

/** The paths of those names, in the folder of `path`. */
export function clearPathsBefore(path: string): readonly string[] {
  const nameAt = path.lastIndexOf("/") + 1;
  return clearNamesBefore(path.slice(nameAt)).map((name) => path.slice(0, nameAt) + name);
}

/** The keys under which the generations of the log at `path` are found: the `before` or the `gap` of their names. */
export function keysOfLog(path: string): readonly string[] {
  const name = path.slice(path.lastIndexOf("/") + 1);
  return [name, ...gapsOfLiveName(name)];
}

/** Is `path` named like a generation of the log at `log`? */
export function isNamedAfter(path: string, { log }: { readonly log: string }): boolean {
  const keys = keysOfLog(log);
  if (uncompressedPath(path) === log) return path !== log;
  return namesBefore(path).some(({ before, gap }) => keys.includes(before) || keys.includes(gap));
}

/** Does a mark begin with a year and a month? */
export function isDate(mark: string): boolean {
  return DATE.test(mark);
}

/** Is a name a date or a time, and nothing else? */
export function isOnlyDate(name: string): boolean {
  return DATE_IN_NAME.exec(name)?.[0] === name;
}

/** Does a mark have a number before its date? That number may belong to the name of another log. */
export function isNumberAndDate(mark: string): boolean {
  return !isDate(mark) && NUMBER_AND_DATE.test(mark);
}

/** Orders what rotation put into the names of one path's files: the older one first. */
export function compareMarks(a: string, b: string): number {
  const [numbersA, numbersB] = [numbersIn(a), numbersIn(b)];
  const length = Math.max(numbersA.length, numbersB.length);
  for (let at = 0; at < length; at += 1) {
    const [one = -1, other = -1] = [numbersA[at], numbersB[at]];
    if (one === other) continue;
    const areGenerations = length === 1 && one < DATES_FROM && other < DATES_FROM;
    return areGenerations ? other - one : one - other;
  }
  return 0;
}

/** Of several marks in a row, some may belong to the name: where each of them begins, with what separates it, the last first. */
function startsOfMarks(name: string, from: number, end: number): readonly number[] {
  const starts: number[] = [];
  for (let at = end - 1; at > from; at -= 1) if (SEPARATORS.includes(name[at] ?? "")) starts.push(at);
  const isSeparator = (at: number) => at > 0 && SEPARATORS.includes(name[at] ?? "");
  const dateAt = from + (NUMBER_AND_DATE.exec(name.slice(from, end))?.[0].length ?? 0);
  if (dateAt > from && !isSeparator(dateAt) && !isDate(name.slice(from))) starts.push(dateAt);
  if (!isSeparator(from - 1)) return [...starts, from];
  // pm2 writes two: `app__2026-11-21.log`.
  return [...starts, from - 1, ...(isSeparator(from - 2) ? [from - 2] : [])];
}

/** `20261121-a.log`: a date in front, and what separates it. A number there is a part of the name. */
function frontMark(name: string, mark: string): readonly GenerationName[] {
  const before = name.slice(mark.length + 1);
  if (!isDate(mark) || !SEPARATORS.includes(name[mark.length] ?? "none") || !/^[A-Za-z]/.test(before))
    return [];
  const separator = name[mark.length] ?? "";
  return [{ before, mark, gap: `*${before}`, form: formOf(mark) + separator + before, isAppended: false }];
}

/** The text with `@` in place of each number that is long enough for a date, and `#` in place of the others. */
export function formOf(mark: string): string {
  return mark
    .replace(MONTHS, "#")
    .replace(/\d{8,}/g, "@")
    .replace(/\d+(?:-(?:size|time)$)?/g, "#");
}

/** Guesses what rotation changes in any name: its date with the numbers right behind it, or else its last number. `form` is the same for all. */
export function changingPartOf(path: string): Pick<GenerationName, "mark" | "form"> {
  const name = uncompressedPath(path.slice(path.lastIndexOf("/") + 1));
  const { 0: mark = "", index = 0 } = DATE_IN_NAME.exec(name) ?? LAST_NUMBER.exec(name) ?? {};
  // A long number behind a date may be a port, and a short one is none.
  const form = formOf(mark) + (isDate(mark) && /\D\d{4,}$/.test(mark) ? "#" : "");
  return { mark, form: name.slice(0, index) + form + name.slice(index + mark.length) };
}

function numbersIn(mark: string): readonly number[] {
  // A sort asks many times, and most marks are one number.
  return ONE_NUMBER.test(mark) ? [Number(mark)] : (mark.match(/\d+/g) ?? []).map(Number);
}
