import { join } from "node:path";
import { errorCode } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { truncateTornLine } from "../../../base/fs/torn-line.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { LOSS_RECENT_MS } from "../../../conf/diagnostics/agent-status.ts";
import type { Checkpoint } from "../checkpoints/checkpoint.ts";
import type { CheckpointContent } from "../checkpoints/checkpoint-codec.ts";
import type { Loss, LossRecord } from "./loss.ts";
import { decodeJournal, encodeLoss, type JournaledLoss, type LossTotals, weightOf } from "./loss-codec.ts";
import { chainOf, LOSSES_FILE, LOSSES_PREVIOUS_FILE, readJournalFile, readLosses } from "./read-losses.ts";

/** The journal is rotated at this size. One previous file is kept; the totals include all losses. */
const LOSSES_BYTES_MAX = 8 * 1024 * 1024;
/** Limit of buffered loss records while writes fail. Further losses are summed into the last one. */
export const LOSSES_PENDING_MAX = 1_000;
/** Losses kept in memory for the status, which shows those that are still open. */
export const LOSSES_NEWEST_MAX = 1_000;

export interface LossJournalOptions {
  readonly folder: string;
  readonly disk: Disk;
  readonly logger: Logger;
  readonly bytesMax?: number;
}

/**
 * An append-only, size-bounded log with one line per loss. A loss is durable before any checkpoint that skips its
 * bytes. `append()` buffers in memory and `flush()` writes; calls to `flush()` must not overlap.
 */
export class LossJournal {
  readonly #options: LossJournalOptions;
  #pending: JournaledLoss[] = [];
  /** By number. */
  readonly #unsaved = new Map<number, LossRecord>();
  #newest: readonly LossRecord[];
  /** The bytes lost in each minute, by the time at which it ends. */
  readonly #recent = new Map<number, number>();
  #lastNumber: number;
  #last: LossState;

  private constructor(options: LossJournalOptions, known: readonly JournaledLoss[], state: LossState) {
    this.#options = options;
    this.#newest = known.slice(-LOSSES_NEWEST_MAX).reverse();
    this.#lastNumber = known.reduce((last, { number }) => Math.max(last, number), state.last);
    this.#last = state;
    for (const loss of chainOf(known, state.last)) this.#countRecent(loss.noticedAtMs, weightOf(loss).bytes);
  }

  /** Resumes from the last loss in the checkpoints. Throws CodedError "ELOSSES_VERSION" or "EUNREADABLE". */
  static async open(options: LossJournalOptions, checkpoints: CheckpointContent): Promise<LossJournal> {
    const { folder, disk, logger } = options;
    const current = await readJournalFile(disk, join(folder, LOSSES_FILE));
    const previous = await readJournalFile(disk, join(folder, LOSSES_PREVIOUS_FILE));
    const { losses, damaged, tornFrom } = decodeJournal({ previous, current }, checkpoints.losses);
    const { losses: last } = checkpoints;
    if (last > 0 && !losses.some(({ number }) => number === last)) {
      logger.warn(
        { folder, last },
        "the last loss record is missing from the loss journal; using the totals in the checkpoints",
      );
    }
    if (damaged.length > 0) logger.error({ folder, damaged }, "loss records are damaged");
    if (tornFrom !== undefined) await truncateTo(disk, current.path, tornFrom);
    return new LossJournal(options, losses, lossState(checkpoints));
  }

  /** Newest first. */
  get newest(): readonly LossRecord[] {
    return this.#newest;
  }

  /** The bytes lost within {@link LOSS_RECENT_MS}, to the minute. */
  recentBytes(nowMs: number): number {
    for (const endMs of this.#recent.keys()) if (nowMs - endMs > LOSS_RECENT_MS) this.#recent.delete(endMs);
    return this.#recent.values().reduce((total, bytes) => total + bytes, 0);
  }

  /** The losses that no checkpoint file includes yet. After a crash they would be in no account. */
  get unsaved(): readonly LossRecord[] {
    return [...this.#unsaved.values()];
  }

  /** Call this when a checkpoint file that includes the losses up to number `last` is durable. */
  saved(last: number): void {
    for (const number of this.#unsaved.keys()) if (number <= last) this.#unsaved.delete(number);
  }

  /** The losses that the accounts include, as far as the journal still has them and can be read. */
  async accounted(): Promise<readonly LossRecord[]> {
    const pending = [...this.#pending];
    const written = await readLosses(this.#options).catch((error: unknown) => {
      if (errorCode(error) !== "EUNREADABLE") throw error;
      return [];
    });
    return chainOf([...written, ...pending, ...this.#pending], this.#last.last);
  }

  get state(): LossState {
    return this.#last;
  }

  /** The checkpoint's account must already include the loss. */
  append(
    checkpoint: Pick<Checkpoint, "id" | "path" | "entry" | "topic" | "offset" | "account">,
    loss: Loss,
    noticedAtMs: number,
  ): LossRecord {
    const { id: file, path, entry, topic, offset: acked, account } = checkpoint;
    const lossRecord: LossRecord = { file, path, entry, topic, ...loss, noticedAtMs };
    const weight = weightOf(lossRecord);
    const totals = sum(this.#last.totals, weight);
    const full = this.#pending.length >= LOSSES_PENDING_MAX ? this.#pending.at(-1) : undefined;
    if (full === undefined) {
      this.#lastNumber += 1;
      const number = this.#lastNumber;
      if (this.#unsaved.size < LOSSES_PENDING_MAX) this.#unsaved.set(number, lossRecord);
      this.#pending.push({
        ...lossRecord,
        number,
        after: this.#last.last,
        acked,
        seen: account.seen,
        totals,
      });
    } else {
      const { records = 0, ...before } = full.others ?? { bytes: 0, unknown: 0 };
      const others = { ...sum(before, weight), records: records + 1 };
      this.#pending = [...this.#pending.slice(0, -1), { ...full, totals, others }];
    }
    this.#last = { last: this.#lastNumber, totals };
    this.#newest = [lossRecord, ...this.#newest].slice(0, LOSSES_NEWEST_MAX);
    this.#countRecent(noticedAtMs, weight.bytes);
    return lossRecord;
  }

  /** Makes all losses appended so far durable. After a failure, the next call retries them. */
  async flush(): Promise<void> {
    if (this.#pending.length === 0) return;
    const batch = [...this.#pending];
    await this.#appendBytes(Buffer.concat(batch.map(encodeLoss)));
    // A loss that absorbed others during the write is a new object, so it stays pending.
    this.#pending = this.#pending.filter((loss) => !batch.includes(loss));
  }

  #countRecent(atMs: number, bytes: number): void {
    const endMs = Math.ceil(atMs / 60_000) * 60_000;
    this.#recent.set(endMs, (this.#recent.get(endMs) ?? 0) + bytes);
  }

  async #appendBytes(bytes: Buffer): Promise<void> {
    const { folder, disk, bytesMax = LOSSES_BYTES_MAX } = this.#options;
    const path = join(folder, LOSSES_FILE);
    const size = await this.#write(path, bytes, bytesMax);
    if (size === undefined) {
      await disk.rename(path, join(folder, LOSSES_PREVIOUS_FILE));
      await this.#write(path, bytes, Number.POSITIVE_INFINITY);
    }
    await disk.syncFolder(folder);
  }

  /** Returns the new size, or undefined if a non-empty file would exceed `bytesMax`. */
  async #write(path: string, bytes: Buffer, bytesMax: number): Promise<number | undefined> {
    const { disk } = this.#options;
    const file = await disk.open(path, { create: true });
    try {
      const size = await truncateTornLine(file);
      if (size > 0 && size + bytes.length > bytesMax) return undefined;
      await file.write([bytes], size);
      await file.sync();
      return size + bytes.length;
    } finally {
      await file.close();
    }
  }
}

function sum(a: LossTotals, b: LossTotals): LossTotals {
  return { bytes: a.bytes + b.bytes, unknown: a.unknown + b.unknown };
}

/** Removes a torn write. Once complete lines followed it, it would count as corruption. */
async function truncateTo(disk: Disk, path: string, length: number): Promise<void> {
  const file = await disk.open(path, { create: false });
  try {
    await file.truncate(length);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** The losses that the checkpoints include. */
export interface LossState {
  readonly last: number;
  readonly totals: LossTotals;
}

/** Sums the losses of all accounts. The result equals the `totals` of the last loss record that they include. */
function lossState({ files, removed, losses }: CheckpointContent): LossState {
  let { lost: bytes, lossesUnknown: unknown } = removed;
  for (const { account } of files) {
    bytes += account.lost;
    unknown += account.lossesUnknown;
  }
  return { last: losses, totals: { bytes, unknown } };
}
