/**
 * Byte accounting for one checkpoint, from the offset where reading began. Invariants: `acked <= framed <= read`, and
 * `seen = acked + lost + held`, where held is the checkpoint's `seen - offset`.
 */
export interface FileAccount {
  /** Bytes observed in the file, including bytes written over a truncated range. */
  seen: number;
  /** Bytes scanned for lines. Rescanned bytes count again. */
  read: number;
  /** Bytes handed to the sink. Bytes resent after a crash count again. */
  framed: number;
  /** Bytes settled: acknowledged, dead-lettered, or dropped by rules. */
  acked: number;
  /** Bytes in loss records. */
  lost: number;
  /** Loss records of unknown extent. */
  lossesUnknown: number;
  /** Records that filters dropped, that `sample` left out, and that `rateLimit` skipped. */
  linesDropped: number;
  linesSampled: number;
  linesSkipped: number;
  /** Bytes of truncated lines that were not shipped. */
  bytesTruncated: number;
  /** Bytes of lines that the sink rejected permanently. They are kept as dead letters. */
  bytesRefused: number;
}

/** Totals over the checkpoints that have been removed. */
export interface RemovedTotals extends FileAccount {
  files: number;
}

/** An account for a file of `seen` bytes that is read from `offset`. */
export function newAccount(seen: number, offset: number): FileAccount {
  return { ...ZERO_ACCOUNT, seen: seen - offset };
}

export function isSameAccount(a: FileAccount, b: FileAccount): boolean {
  return COUNTERS.every((counter) => a[counter] === b[counter]);
}

/** Format version 1 has no accounts, so assume that the file was read from the start. */
export function accountFromV1({
  seen,
  offset,
}: {
  readonly seen: number;
  readonly offset: number;
}): FileAccount {
  return { ...ZERO_ACCOUNT, seen, read: offset, framed: offset, acked: offset };
}

/** Restores the zero counters that {@link shortAccount} omits. */
export function fullAccount(written: Partial<FileAccount>): FileAccount {
  return { ...ZERO_ACCOUNT, ...written };
}

export function newRemovedTotals(): RemovedTotals {
  return { ...ZERO_ACCOUNT, files: 0 };
}

export function addRemoved(removed: RemovedTotals, account: FileAccount): void {
  addAccount(removed, account);
  removed.files += 1;
}

/** Undoes {@link addRemoved}. */
export function subtractRemoved(removed: RemovedTotals, account: FileAccount): void {
  for (const counter of COUNTERS) removed[counter] -= account[counter];
  removed.files -= 1;
}

export function addAccount(to: FileAccount, other: FileAccount): void {
  for (const counter of COUNTERS) to[counter] += other[counter];
}

/** Omits the counters that are 0. */
export function shortAccount<Account extends FileAccount>(account: Account): Partial<Account> {
  const short: Partial<Account> = {};
  for (const counter in account) if (account[counter] !== 0) short[counter] = account[counter];
  return short;
}

const ZERO_ACCOUNT: FileAccount = {
  seen: 0,
  read: 0,
  framed: 0,
  acked: 0,
  lost: 0,
  lossesUnknown: 0,
  linesDropped: 0,
  linesSampled: 0,
  linesSkipped: 0,
  bytesTruncated: 0,
  bytesRefused: 0,
};

const COUNTERS = Object.keys(ZERO_ACCOUNT) as (keyof FileAccount)[];
