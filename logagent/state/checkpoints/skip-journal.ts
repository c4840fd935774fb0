import { join } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { type ByteRange, subtract, union } from "../../../base/byte-ranges.ts";
import { CodedError, errorCode, ignoreMissing } from "../../../base/errors.ts";
import { readWholeFile, withFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { LOSS_RECENT_MS } from "../../../conf/diagnostics/agent-status.ts";
import type { StreamId } from "./checkpoint.ts";
import { readError } from "./checkpoint-file.ts";
import {
  decodeUnsentSkips,
  encodeSummary,
  newUnsentSkips,
  settle,
  type UnsentSkips,
} from "./unsent-skips.ts";

const FOLDER = "skipped";
const HEADER = JSON.stringify({ version: 1 });
/** IDs can come from Kafka, and become file names. */
const FILE_ID = /^[\w-]+$/;

const LINE = /\n\[(\d+),(\d+),(\d+)\](?=\n|$)/g;

export interface Skip {
  /** The records that start in it are skipped. */
  readonly range: ByteRange;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
}

export interface SkipJournalOptions {
  /** The folder of the checkpoints. */
  readonly folder: string;
  readonly disk: Disk;
  readonly clock: Clock;
  /** The offset of a stream's checkpoint, if it has one. */
  readonly offsetOf: (stream: StreamId) => number | undefined;
  /** The streams that a checkpoint knows a file of. */
  readonly streamsInUse: () => ReadonlySet<string>;
}

/**
 * The byte ranges that rate limits have skipped, in one file for each stream. A range is durable before its first record is
 * skipped, so no checkpoint and no transaction can pass an unrecorded one. A stored range is always skipped, also after a crash
 * or a change of the config. Each has at least half of `maxBacklogBytes`, so a journal is a small fraction of its stream's size.
 * Summaries between the ranges say which of them were replayed or lost.
 */
export class SkipJournal {
  /** Skipped lines that can no longer be sent, since the agent started. */
  linesLost = 0;
  /** Called before and after skipped lines are given up. */
  aroundLoss: ((stream: StreamId, unsent: UnsentSkips) => void) | undefined;
  readonly #options: SkipJournalOptions;
  readonly #folder: string;
  /** By stream ID: the ranges that the checkpoint has not passed yet. */
  readonly #ahead = new Map<string, readonly ByteRange[]>();
  readonly #unsent = new Map<StreamId, UnsentSkips>();
  /** The streams whose summary on disk is outdated. */
  readonly #dirty = new Set<StreamId>();
  #lastWrite: Promise<unknown> = Promise.resolve();

  constructor(options: SkipJournalOptions) {
    this.#options = options;
    this.#folder = join(options.folder, FOLDER);
  }

  /** Call this before anything is shipped. Throws CodedError "EUNREADABLE". */
  async load(): Promise<void> {
    try {
      const names = (await this.#list().catch(ignoreMissing)) ?? [];
      for (const stream of names.filter((name) => FILE_ID.test(name))) {
        this.#ahead.set(stream, await this.rangesOf(stream));
        this.aheadOf(stream);
        const unsent = decodeUnsentSkips(await this.#read(stream));
        if (unsent !== undefined) this.#unsent.set(stream, unsent);
      }
    } catch (error) {
      throw readError("skipped ranges", this.#folder, error);
    }
  }

  /** The ranges that are still to be skipped or acknowledged. Undefined if there are none. */
  aheadOf(stream: StreamId): readonly ByteRange[] | undefined {
    const known = this.#ahead.get(stream);
    if (known === undefined) return undefined;
    const offset = this.#options.offsetOf(stream) ?? 0;
    const ahead = known.filter(([, to]) => to > offset);
    if (ahead.length === 0) this.#ahead.delete(stream);
    else this.#ahead.set(stream, ahead);
    return this.#ahead.get(stream);
  }

  /** Oldest first. A torn line is left out: its range was not skipped. Throws disk errors. */
  async skipsOf(stream: StreamId): Promise<readonly Skip[]> {
    return Array.from((await this.#read(stream)).matchAll(LINE), ([, from, to, atMs]) => ({
      range: [Number(from), Number(to)],
      atMs: Number(atMs),
    }));
  }

  /** Throws disk errors. */
  async rangesOf(stream: StreamId): Promise<readonly ByteRange[]> {
    return union((await this.skipsOf(stream)).map(({ range }) => range));
  }

  /** Resolves when the skip is durable. Calls for one stream must not overlap. Throws disk errors. */
  async append(stream: StreamId, { range, atMs, path }: Skip & { readonly path: string }): Promise<void> {
    const unsent = this.#unsent.get(stream) ?? newUnsentSkips(path);
    const summary = this.#unsent.has(stream) ? "" : `${encodeSummary(unsent)}\n`;
    await this.#write(stream, summary + JSON.stringify([...range, Math.floor(atMs)]), () => {
      this.#ahead.set(stream, union([...(this.#ahead.get(stream) ?? []), range]));
      if (range[0] > (unsent.ranges.at(-1)?.[1] ?? 0)) unsent.ranges.push(range);
      else unsent.ranges = union([...unsent.ranges, range]);
      this.#unsent.set(stream, unsent);
    });
  }

  /** The streams with skipped lines that are neither replayed nor lost. */
  unsent(): ReadonlyMap<StreamId, Readonly<UnsentSkips>> {
    return new Map(this.#unsent.entries().filter(([, { ranges }]) => ranges.length > 0));
  }

  summaryOf(stream: StreamId): Readonly<UnsentSkips> | undefined {
    return this.#unsent.get(stream);
  }

  /** The streams that have lost skipped lines in the last day, also in earlier runs. */
  recentlyLost(): readonly Readonly<UnsentSkips>[] {
    return [...this.#unsent.values()].filter((unsent) => this.#hasRecentLoss(unsent));
  }

  /** Counts the lines that were skipped in these bytes. Bytes that are read again don't count again. */
  count(stream: StreamId, [from, to]: ByteRange, lines: number): void {
    const unsent = this.#unsent.get(stream);
    if (unsent === undefined || to <= unsent.countedTo) return;
    unsent.lines += Math.round((lines * (to - Math.max(from, unsent.countedTo))) / (to - from));
    unsent.countedTo = to;
    this.#dirty.add(stream);
  }

  replayed(stream: StreamId, ranges: readonly ByteRange[]): void {
    const unsent = this.#unsent.get(stream);
    if (unsent !== undefined && settle(unsent, ranges) > 0) this.#dirty.add(stream);
  }

  /** Gives up the unsent lines from an offset on, and returns their number. */
  lose(stream: StreamId, from: number): number {
    const unsent = this.#unsent.get(stream);
    if (unsent === undefined || from >= (unsent.ranges.at(-1)?.[1] ?? 0)) return 0;
    this.aroundLoss?.(stream, unsent);
    const lines = settle(unsent, [[from, Number.POSITIVE_INFINITY]]);
    unsent.lostLines = lines + (this.#hasRecentLoss(unsent) ? unsent.lostLines : 0);
    unsent.lostAtMs = this.#options.clock.wallMs();
    this.linesLost += lines;
    this.#dirty.add(stream);
    this.aroundLoss?.(stream, unsent);
    return lines;
  }

  /** Writes the changed summaries. After a disk error, the next call tries again. Without them, a loss is still reported. */
  async flush(): Promise<void> {
    for (const stream of [...this.#dirty]) {
      const unsent = this.#unsent.get(stream);
      if (!this.#dirty.delete(stream) || unsent === undefined) continue;
      const { settled } = unsent;
      await this.#write(stream, encodeSummary(unsent), () => {
        unsent.settled = subtract(unsent.settled, settled);
      }).catch((error) => {
        if (errorCode(error) === undefined) throw error;
        this.#dirty.add(stream);
      });
    }
  }

  #hasRecentLoss({ lostLines, lostAtMs }: UnsentSkips): boolean {
    return lostLines > 0 && this.#options.clock.wallMs() - lostAtMs < LOSS_RECENT_MS;
  }

  async #read(stream: StreamId): Promise<string> {
    const bytes = await readWholeFile(this.#options.disk, this.#pathOf(stream)).catch(ignoreMissing);
    return bytes?.toString() ?? "";
  }

  /** Writes run one at a time. `onDurable` is called even if closing the file then fails. */
  #write(stream: StreamId, lines: string, onDurable: () => void): Promise<void> {
    const { disk, folder } = this.#options;
    const written = this.#lastWrite.then(async () => {
      await disk.makeFolder(this.#folder);
      await withFile(disk, { path: this.#pathOf(stream), create: true }, async (journal) => {
        const size = await journal.size();
        if (size === 0) {
          await this.#prune();
          await disk.syncFolder(this.#folder);
          await disk.syncFolder(folder);
        }
        // The newline comes first, to end the torn line that a failed write may have left.
        await journal.write([Buffer.from(`${size === 0 ? HEADER : ""}\n${lines}`)], size);
        await journal.sync();
        onDurable();
      });
    });
    this.#lastWrite = written.catch(() => undefined);
    return written;
  }

  async #prune(): Promise<void> {
    const { disk, streamsInUse } = this.#options;
    const names = await this.#list();
    const inUse = streamsInUse();
    for (const name of names) {
      if (inUse.has(name)) continue;
      const unsent = this.#unsent.get(name);
      if (unsent !== undefined && (unsent.ranges.length > 0 || this.#hasRecentLoss(unsent))) continue;
      this.#unsent.delete(name);
      this.#ahead.delete(name);
      await disk.remove(join(this.#folder, name)).catch(ignoreMissing);
    }
  }

  async #list(): Promise<readonly StreamId[]> {
    return (await this.#options.disk.list(this.#folder)) as StreamId[];
  }

  #pathOf(stream: StreamId): string {
    if (!FILE_ID.test(stream)) throw new CodedError("EBADID", `${JSON.stringify(stream)} is not a file ID`);
    return join(this.#folder, stream);
  }
}
