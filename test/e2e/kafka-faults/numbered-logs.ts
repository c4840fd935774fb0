import { createHash } from "node:crypto";
import { appendFileSync } from "node:fs";
import path from "node:path";

export const TOPICS: readonly string[] = Array.from({ length: 20 }, (_, index) => `topic-${index}`);
/** These topics get more partitions. The brokers stamp their records, which shows the order across partitions. */
export const GROWING_TOPICS: readonly string[] = TOPICS.slice(0, 6);
/** The records of these topics keep the agent's time stamps. */
export const STAMPED_TOPICS: readonly string[] = TOPICS.slice(GROWING_TOPICS.length);
/** A name is the topic, a dot and a letter. */
export const FILES: readonly string[] = TOPICS.flatMap((topic) =>
  ["a", "b", "c"].map((letter) => `${topic}.${letter}`),
);

const FILLER_BYTES = 300;

/** A line has about 420 bytes. They hardly compress, so limits on sizes are reached. */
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

  /** Each file has this many lines. */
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
