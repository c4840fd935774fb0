import { appendFileSync, copyFileSync, existsSync, renameSync, truncateSync } from "node:fs";
import { rotate } from "../../e2e/history/fixture.ts";

export const ROTATIONS = ["rename", "gzip", "copytruncate"] as const;
export type Rotation = (typeof ROTATIONS)[number];

/** One line, or with `hasTraces` one line and its continuation lines. */
export interface WrittenRecord {
  /** Unique among all hosts. */
  readonly name: string;
  readonly from: number;
  readonly to: number;
  /** An entry with a filter drops it. */
  readonly isDebug: boolean;
}

/** The records that were written between two rotations. */
export type Generation = readonly WrittenRecord[];

/** Finds {@link WrittenRecord.name} in a raw or a JSON record. */
export const RECORD_NAME = /host\d+#\d+/;

/** A log of numbered JSON lines, which remembers where it wrote each. */
export class AppLog {
  readonly path: string;
  readonly #host: string;
  readonly #hasTraces: boolean;
  readonly #generations: WrittenRecord[][] = [[]];
  #written = 0;

  constructor(options: { readonly path: string; readonly host: string; readonly hasTraces: boolean }) {
    this.path = options.path;
    this.#host = options.host;
    this.#hasTraces = options.hasTraces;
  }

  get generations(): readonly Generation[] {
    return this.#generations;
  }

  write(records: number): void {
    const generation = this.#generations.at(-1)!;
    const texts = Array.from({ length: records }, () => {
      const number = this.#written++;
      const [name, isDebug] = [`${this.#host}#${number}`, number % 7 === 3];
      const line = JSON.stringify({ name, level: isDebug ? "debug" : "info", user: `ü${number % 11}` });
      const text = `${line}\n${"  at frame\n".repeat(this.#hasTraces ? number % 4 : 0)}`;
      const from = generation.at(-1)?.to ?? 0;
      generation.push({ name, from, to: from + Buffer.byteLength(text), isDebug });
      return text;
    });
    appendFileSync(this.path, texts.join(""));
  }

  /** Numbers the files as logrotate does, and keeps them all. The new file gets its first records at once. */
  rotate(how: Rotation): void {
    for (let number = this.#generations.length - 1; number > 0; number--)
      for (const ending of ["", ".gz"]) {
        const old = `${this.path}.${number}${ending}`;
        if (existsSync(old)) renameSync(old, `${this.path}.${number + 1}${ending}`);
      }
    if (how === "copytruncate") {
      copyFileSync(this.path, `${this.path}.1`);
      truncateSync(this.path);
    } else rotate(this.path, `${this.path}.1${how === "gzip" ? ".gz" : ""}`);
    this.#generations.push([]);
    this.write(2);
  }
}
