/** The number of files at each write rate. */
export interface Rates {
  /** Files with just one line. */
  readonly idle: number;
  readonly lineEachMinute: number;
  readonly lineEachSecond: number;
  /** Files that grow by `BUSY_BYTES_PER_SECOND`. */
  readonly busy: number;
}

export const BUSY_BYTES_PER_SECOND = 1024 * 1024;
const BUSY_FILES = 3;

/** Three files get 1 MiB/s, a tenth one line per second, half one line per minute, and the rest are idle. */
export function ratesOf(files: number): Rates {
  const busy = Math.min(BUSY_FILES, files);
  const lineEachSecond = Math.floor((files - busy) / 10);
  const lineEachMinute = Math.floor((files - busy) / 2);
  return { idle: files - busy - lineEachSecond - lineEachMinute, lineEachMinute, lineEachSecond, busy };
}

export type Rate = keyof Rates;

/** Returns a file's rate. The busiest files have the lowest numbers. */
export function rateOf(file: number, rates: Rates): Rate {
  if (file < rates.busy) return "busy";
  if (file < rates.busy + rates.lineEachSecond) return "lineEachSecond";
  return file < rates.busy + rates.lineEachSecond + rates.lineEachMinute ? "lineEachMinute" : "idle";
}

const FILES_PER_FOLDER = 500;

/** Returns a file's path relative to the root folder. */
export function fileName(file: number): string {
  return `${folderName(Math.floor(file / FILES_PER_FOLDER))}/${file}.log`;
}

/** Returns the folders needed for this many files. Each has its own entry and topic. */
export function folderNames(files: number): string[] {
  return Array.from({ length: Math.ceil(files / FILES_PER_FOLDER) }, (_, folder) => folderName(folder));
}

function folderName(folder: number): string {
  return `d${folder}`;
}

export const LINE_BYTES = 150;

/** Formats `file sequence written-at` plus padding, from which a reader detects loss, duplicates, reordering and delay. */
export function line(file: number, sequence: number, writtenAtMs: number): string {
  return `${`${file} ${sequence} ${writtenAtMs} `.padEnd(LINE_BYTES - 1, ".")}\n`;
}
