import { join } from "node:path";
import { type ByteRange, union } from "../../../base/byte-ranges.ts";
import { CodedError, ignoreMissing } from "../../../base/errors.ts";
import { readWholeFile, withFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import type { StreamId } from "./checkpoint.ts";
import { readError } from "./checkpoint-file.ts";

const FOLDER = "skipped";
const HEADER = JSON.stringify({ version: 1 });
/** IDs can come from Kafka, and become file names. */
const FILE_ID = /^[\w-]+$/;

const LINE = /^\[(\d+),(\d+),(\d+)\]$/gm;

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
  /** The offset of a stream's checkpoint, if it has one. */
  readonly offsetOf: (stream: StreamId) => number | undefined;
  /** The streams that a checkpoint knows a file of. */
  readonly streamsInUse: () => ReadonlySet<string>;
}

/**
 * The byte ranges that rate limits have skipped, in one file for each stream. A range is durable before its first record is
 * skipped, so no checkpoint and no transaction can pass an unrecorded one. A stored range is always skipped, also after a crash
 * or a change of the config. Each has at least half of `maxBacklogBytes`, so a journal is under a thousandth of its stream's size.
 */
export class SkipJournal {
  readonly #options: SkipJournalOptions;
  readonly #folder: string;
  /** By stream ID: the ranges that the checkpoint has not passed yet. */
  readonly #ahead = new Map<string, readonly ByteRange[]>();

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
    const bytes = await readWholeFile(this.#options.disk, this.#pathOf(stream)).catch(ignoreMissing);
    return Array.from((bytes?.toString("latin1") ?? "").matchAll(LINE), ([, from, to, atMs]) => ({
      range: [Number(from), Number(to)],
      atMs: Number(atMs),
    }));
  }

  /** Throws disk errors. */
  async rangesOf(stream: StreamId): Promise<readonly ByteRange[]> {
    return union((await this.skipsOf(stream)).map(({ range }) => range));
  }

  /** Resolves when the skip is durable. Calls for one stream must not overlap. Throws disk errors. */
  async append(stream: StreamId, { range, atMs }: Skip): Promise<void> {
    const { disk, folder } = this.#options;
    await disk.makeFolder(this.#folder);
    await withFile(disk, { path: this.#pathOf(stream), create: true }, async (journal) => {
      const size = await journal.size();
      if (size === 0) {
        await this.#prune();
        await disk.syncFolder(this.#folder);
        await disk.syncFolder(folder);
      }
      // The newline comes first, to end the torn line that a failed write may have left.
      const text = `${size === 0 ? HEADER : ""}\n${JSON.stringify([...range, Math.floor(atMs)])}`;
      await journal.write([Buffer.from(text)], size);
      await journal.sync();
      this.#ahead.set(stream, union([...(this.#ahead.get(stream) ?? []), range]));
    });
  }

  async #prune(): Promise<void> {
    const { disk, streamsInUse } = this.#options;
    const names = await this.#list();
    const inUse = streamsInUse();
    for (const name of names) {
      if (inUse.has(name)) continue;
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
