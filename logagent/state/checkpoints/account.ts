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
  /** Records dropped by rules. */
  linesDropped: number;
  /** Bytes of truncated lines that were not shipped. */
  bytesTruncated: number;
  /** Bytes of lines that the sink rejected permanently. They are kept as dead letters. */
  bytesRefused: number;
}

/** Totals over the checkpoints that have been removed. */
export interface RemovedSums extends FileAccount {
  files: number;
}

/** An account for a file of `seen` bytes that is read from `offset`. */
export function newAccount(seen: number, offset: number): FileAccount {
  return { ...NOTHING, seen: seen - offset };
}

/** Format version 1 has no accounts, so assume that the file was read from the start. */
export function accountOfOld({
  seen,
  offset,
}: {
  readonly seen: number;
  readonly offset: number;
}): FileAccount {
  return { ...NOTHING, seen, read: offset, framed: offset, acked: offset };
}

/** Restores the zero counters that {@link shortAccount} omits. */
export function fullAccount(written: Partial<FileAccount>): FileAccount {
  return { ...NOTHING, ...written };
}

export function newRemovedSums(): RemovedSums {
  return { ...NOTHING, files: 0 };
}

export function addRemoved(removed: RemovedSums, account: FileAccount): void {
  addAccount(removed, account);
  removed.files += 1;
}

/** Undoes {@link addRemoved}. */
export function takeFromRemoved(removed: RemovedSums, account: FileAccount): void {
  for (const figure of FIGURES) removed[figure] -= account[figure];
  removed.files -= 1;
}

export function addAccount(to: FileAccount, other: FileAccount): void {
  for (const figure of FIGURES) to[figure] += other[figure];
}

/** Omits the counters that are 0. */
export function shortAccount<Account extends FileAccount>(account: Account): Partial<Account> {
  const short: Partial<Account> = {};
  for (const figure in account) if (account[figure] !== 0) short[figure] = account[figure];
  return short;
}

const NOTHING: FileAccount = {
  seen: 0,
  read: 0,
  framed: 0,
  acked: 0,
  lost: 0,
  lossesUnknown: 0,
  linesDropped: 0,
  bytesTruncated: 0,
  bytesRefused: 0,
};

const FIGURES = Object.keys(NOTHING) as (keyof FileAccount)[];
