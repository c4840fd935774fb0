import { join } from "node:path";
import { z } from "zod";
import { type ByteRange, union } from "../../../base/byte-ranges.ts";
import { errorCode } from "../../../base/errors.ts";
import { readWholeFile } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { tryParseJson } from "../../../base/text/json.ts";

const FOLDER = "skipped";
const HEADER = JSON.stringify({ version: 1 });
/** File IDs can come from Kafka, and become file names. */
const FILE_ID = /^[\w-]+$/;

const lineSchema = z.tuple([z.int().min(0), z.int().min(0), z.number()]);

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
  readonly hasCheckpoint: (file: string) => boolean;
}

/**
 * The byte ranges that rate limits have skipped, in one file for each stream. A range is durable before its first record is
 * skipped, so no checkpoint and no transaction can pass an unrecorded one. See docs/internals/file-formats.md.
 */
export class SkipJournal {
  readonly #options: SkipJournalOptions;
  readonly #folder: string;

  constructor(options: SkipJournalOptions) {
    this.#options = options;
    this.#folder = join(options.folder, FOLDER);
  }

  /** Oldest first. A torn line is left out: its range was not skipped. Throws disk errors. */
  async skipsOf(file: string): Promise<readonly Skip[]> {
    const bytes = await readWholeFile(this.#options.disk, this.#pathOf(file)).catch(unlessMissing);
    return (bytes?.toString().split("\n") ?? []).flatMap((line) => {
      const { data } = lineSchema.safeParse(tryParseJson(line));
      return data === undefined ? [] : { range: [data[0], data[1]] as const, atMs: data[2] };
    });
  }

  /** Throws disk errors. */
  async rangesOf(file: string): Promise<readonly ByteRange[]> {
    return union((await this.skipsOf(file)).map(({ range }) => range));
  }

  /** Resolves when the skip is durable. Calls for one stream must not overlap. Throws disk errors. */
  async append(file: string, { range, atMs }: Skip): Promise<void> {
    const { disk, folder } = this.#options;
    await disk.makeFolder(this.#folder);
    const journal = await disk.open(this.#pathOf(file), { create: true });
    try {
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
    } finally {
      await journal.close();
    }
  }

  /** Without its checkpoint, a stream's ID is no longer in use. */
  async #prune(): Promise<void> {
    const { disk, hasCheckpoint } = this.#options;
    for (const name of await disk.list(this.#folder))
      if (FILE_ID.test(name) && !hasCheckpoint(name))
        await disk.remove(this.#pathOf(name)).catch(unlessMissing);
  }

  #pathOf(file: string): string {
    return join(this.#folder, FILE_ID.test(file) ? file : Buffer.from(file).toString("base64url"));
  }
}

function unlessMissing(error: unknown): undefined {
  if (errorCode(error) !== "ENOENT") throw error;
}
