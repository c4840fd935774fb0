import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import path from "node:path";

export const TOPICS: readonly string[] = Array.from({ length: 20 }, (_, index) => `topic-${index}`);
/** Topics that get more partitions. They use LogAppendTime, which shows the order across partitions. */
export const GROWING_TOPICS: readonly string[] = TOPICS.slice(0, 6);
/** Topics that keep the agent's timestamps (CreateTime). */
export const STAMPED_TOPICS: readonly string[] = TOPICS.slice(GROWING_TOPICS.length);
/** Each name is the topic, a dot and a letter. */
export const FILES: readonly string[] = TOPICS.flatMap((topic) =>
  ["a", "b", "c"].map((letter) => `${topic}.${letter}`),
);

const FILLER_BYTES = 300;

/** A line of about 420 bytes that barely compresses, so that size limits are reached. */
export function lineOf(file: string, number: number): string {
  const head = `${file} ${number}`;
  return `${head} ${createHash("shake256", { outputLength: FILLER_BYTES }).update(head).digest("base64")}`;
}

/** Writes the same number of lines to each file. */
export class NumberedLogs {
  readonly #folder: string;
  #written = 0;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Number of lines in each file. */
  get written(): number {
    return this.#written;
  }

  write(lines: number): void {
    for (const file of FILES) {
      const text = Array.from({ length: lines }, (_, index) => `${lineOf(file, this.#written + index)}\n`);
      appendFileSync(path.join(this.#folder, `${file}.log`), text.join(""));
    }
    this.#written += lines;
  }
}
