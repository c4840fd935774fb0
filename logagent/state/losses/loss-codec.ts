import { CodedError, errorMessage } from "../../../base/errors.ts";
import type { LossReason } from "../checkpoints/checkpoint.ts";
import { type LossRecord, lostBytes } from "./loss.ts";

const LOSSES_VERSION = 1;
const NEWLINE = 10;

export interface LossTotals {
  readonly bytes: number;
  readonly unknown: number;
}

/** A loss as it is stored in the journal. */
export interface JournaledLoss extends LossRecord {
  /** Sequence number, from 1. */
  readonly number: number;
  /**
   * Number of the previous loss in the accounts; 0 for the first. Numbers in between come from a run that crashed
   * before its checkpoints included them. Those losses are reported again if they still hold.
   */
  readonly after: number;
  /** The file's acknowledged offset and its total of seen bytes, at the time of the loss. */
  readonly acked: number;
  readonly seen: number;
  /** Running totals over all files, including this loss. */
  readonly totals: LossTotals;
  /** Further losses that were summed into this one because the buffer was full. */
  readonly others?: LossTotals & { readonly records: number };
}

/** What one journal line adds to the totals. */
export function weightOf(loss: LossRecord & Pick<JournaledLoss, "others">): LossTotals {
  const { bytes = 0, unknown = 0 } = loss.others ?? {};
  return { bytes: lostBytes(loss) + bytes, unknown: (loss.to === "unknown" ? 1 : 0) + unknown };
}

/** One line of JSON, newline included. */
export function encodeLoss({ number, noticedAtMs, ...loss }: JournaledLoss): Buffer {
  const at = new Date(noticedAtMs).toISOString();
  return Buffer.from(`${JSON.stringify({ version: LOSSES_VERSION, number, at, ...loss })}\n`);
}

export interface DecodedLosses {
  readonly losses: readonly JournaledLoss[];
  /** For each loss, the offset after its line. */
  readonly ends: readonly number[];
  /** The offset and error message of each unreadable line. */
  readonly damaged: readonly { readonly from: number; readonly message: string }[];
}

/**
 * Decodes the complete lines, and ignores a torn one at the end. Throws CodedError "ELOSSES_VERSION" for a newer
 * format. `name` is used in error messages.
 */
export function decodeLosses(bytes: Buffer, name: string): DecodedLosses {
  const losses: JournaledLoss[] = [];
  const ends: number[] = [];
  const damaged: { from: number; message: string }[] = [];
  let from = 0;
  for (let line = 1, newline = bytes.indexOf(NEWLINE); newline !== -1; line += 1) {
    try {
      losses.push(parseLoss(bytes.toString("utf8", from, newline), name));
      ends.push(newline + 1);
    } catch (error) {
      if (error instanceof CodedError) throw error;
      damaged.push({ from, message: `Cannot read line ${line} of ${name}: ${errorMessage(error)}` });
    }
    from = newline + 1;
    newline = bytes.indexOf(NEWLINE, from);
  }
  return { losses, ends, damaged };
}

function parseLoss(line: string, name: string): JournaledLoss {
  const { version, at, ...rest } = JSON.parse(line) as Record<string, unknown>;
  if (typeof version === "number" && version > LOSSES_VERSION) {
    const message = `Cannot read losses ${name}: format version ${version}, expected ${LOSSES_VERSION} or less`;
    throw new CodedError("ELOSSES_VERSION", message);
  }
  const loss = { ...rest, noticedAtMs: Date.parse(String(at)) } as JournaledLoss & { reason: LossReason };
  const numbers = [loss.number, loss.after, loss.from, loss.totals?.bytes, loss.totals?.unknown];
  const isWhole = numbers.every(Number.isSafeInteger) && typeof loss.file === "string";
  if (version !== LOSSES_VERSION || !isWhole || Number.isNaN(loss.noticedAtMs)) {
    throw new Error("it is not a loss record");
  }
  return loss;
}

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
