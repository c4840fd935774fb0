import { type DecodedLosses, decodeLosses, type JournaledLoss } from "../losses/loss-codec.ts";

/** The raw bytes of the loss journal's two files. A missing file is empty. */
export interface JournalFiles {
  readonly previous: JournalFile;
  readonly current: JournalFile;
}

export interface JournalFile {
  /** For messages only. */
  readonly path: string;
  readonly bytes: Buffer;
}

/**
 * Decodes both files. `durable` is the number of the last loss that the checkpoints include, or 0. Later lines may have
 * reached the disk partly and out of order, so an unreadable one is a torn write, not corruption. `tornFrom` is the
 * offset of the first such line in the current file. Throws like `decodeLosses`.
 */
export function decodeJournal(
  { previous, current }: JournalFiles,
  durable: number,
): {
  readonly losses: readonly JournaledLoss[];
  readonly damaged: readonly string[];
  readonly tornFrom: number | undefined;
} {
  const older = decodeLosses(previous.bytes, previous.path);
  const newer = decodeLosses(current.bytes, current.path);
  const isInOlder = durable === 0 || older.losses.some(({ number }) => number === durable);
  const durableTo = endOf(newer, durable) ?? (isInOlder ? 0 : Number.POSITIVE_INFINITY);
  const torn = newer.damaged.filter(({ from }) => from >= durableTo);
  const damaged = [...older.damaged, ...newer.damaged].filter((one) => !torn.includes(one));
  return {
    losses: [...older.losses, ...newer.losses],
    damaged: damaged.map(({ message }) => message),
    tornFrom: torn[0]?.from,
  };
}

/** The offset after the last line with this number. A loss that absorbed others is written more than once. */
function endOf({ losses, ends }: DecodedLosses, number: number): number | undefined {
  return ends[losses.findLastIndex((loss) => loss.number === number)];
}
