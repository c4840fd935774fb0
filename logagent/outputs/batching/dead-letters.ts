import { join } from "node:path";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import type { Disk, DiskFile } from "../../../base/fs/disk.ts";
import { truncateTornLine } from "../../../base/fs/torn-line.ts";
import { DeliveryError } from "../../../kafka/delivery-error.ts";
import type { ShippedFile } from "../output.ts";
import { topicFileName } from "../topic-file-name.ts";

/** Error code for a dead-letter file that has reached its size limit. */
const DEAD_LETTERS_FULL = "DEAD_LETTERS_FULL";

/** A line that the destination rejected permanently. */
export interface DeadLetter {
  readonly topic: string;
  readonly file: ShippedFile;
  /** Byte range [from, to) in the source file. */
  readonly from: number;
  readonly to: number;
  /** Milliseconds since the Unix epoch. */
  readonly atMs: number;
  readonly code: string;
  readonly reason: string;
  /** The line, without its newline. */
  readonly bytes: Buffer;
}

/**
 * Appends permanently rejected lines to `<folder>/<topic>.jsonl`, one JSON object each, and syncs before they count as
 * settled. When a file is full, its topic blocks until an operator removes the file. A crash or a failed sync may
 * duplicate a letter.
 */
export class DeadLetters {
  readonly #folder: string;
  readonly #disk: Disk;
  readonly #bytesMax: number;
  /** Files whose directory entry has been synced. */
  readonly #linked = new Set<string>();
  /** Writes are rare, so they are simply serialized. */
  #last: Promise<unknown> = Promise.resolve();

  constructor(options: { readonly folder: string; readonly disk: Disk; readonly bytesMax: number }) {
    this.#folder = options.folder;
    this.#disk = options.disk;
    this.#bytesMax = options.bytesMax;
  }

  /**
   * Writes as many letters of one topic as fit, and resolves with the count once they are durable. Rejects with
   * DeliveryError if none fits or the write fails.
   */
  write(letters: readonly DeadLetter[]): Promise<number> {
    const written = this.#last.then(() => this.#write(letters));
    this.#last = written.catch(() => undefined);
    return written;
  }

  async #write(letters: readonly DeadLetter[]): Promise<number> {
    const [letter] = letters;
    if (letter === undefined) return 0;
    const path = join(this.#folder, `${topicFileName(letter.topic)}.jsonl`);
    try {
      return await this.#append(path, letters);
    } catch (error) {
      if (error instanceof DeliveryError) throw error;
      const message = `Cannot write a dead letter for topic ${letter.topic} to ${path}: ${errorMessage(error)}`;
      throw new DeliveryError(errorCode(error) ?? "EIO", message, { remedy: "wait", cause: error });
    }
  }

  async #append(path: string, letters: readonly DeadLetter[]): Promise<number> {
    const file = await this.#open(path);
    const lines: Buffer[] = [];
    try {
      const size = await truncateTornLine(file);
      let end = size;
      for (const letter of letters) {
        const line = Buffer.from(letter.file.isRepair ? "" : `${JSON.stringify(fieldsOf(letter))}\n`);
        end += line.length;
        if (end > this.#bytesMax) break;
        lines.push(line);
      }
      if (lines.length === 0) throw this.#full(path, size, end - size);
      await file.write([Buffer.concat(lines)], size);
      await file.sync();
    } finally {
      await file.close();
    }
    if (!this.#linked.has(path)) await this.#disk.syncFolder(this.#folder);
    this.#linked.add(path);
    return lines.length;
  }

  /** Opens the file for every write, because an operator may have removed it. */
  async #open(path: string): Promise<DiskFile> {
    try {
      return await this.#disk.open(path, { create: false });
    } catch (error) {
      if (errorCode(error) !== "ENOENT") throw error;
    }
    this.#linked.delete(path);
    await this.#disk.makeFolder(this.#folder);
    return await this.#disk.open(path, { create: true });
  }

  #full(path: string, size: number, wanted: number): DeliveryError {
    return new DeliveryError(
      DEAD_LETTERS_FULL,
      `Cannot write a dead letter of ${wanted} bytes: ${path} has ${size} bytes, and the limit is ${this.#bytesMax} ` +
        "(sink.maxDeadLetterBytes). Move or delete the file, and delivery resumes automatically",
      { remedy: "wait" },
    );
  }
}

function fieldsOf({ topic, file, from, to, atMs, code, reason, bytes }: DeadLetter): object {
  return {
    version: 1,
    at: new Date(atMs).toISOString(),
    topic,
    ...(file.entry === undefined ? {} : { entry: file.entry }),
    ip: file.ip,
    path: file.path,
    file: file.id,
    pos: from,
    end: to,
    code,
    reason,
    bytes: bytes.toString("base64"),
  };
}
