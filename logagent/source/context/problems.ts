import type { Logger } from "../../../base/log.ts";

/** Sentences shown in a status; more are only counted. */
const SHOWN_MAX = 10;
/** Distinct problems kept at a time. */
const KEPT_MAX = 1_000;

/** The problems of one task, by subject (usually a path). A problem is logged when it appears, and removed when it is over. */
export class Problems {
  readonly #logger: Logger;
  readonly #source: string;
  readonly #sentences = new Map<string, string>();

  /** `source` stands in the log: "problem with files". */
  constructor(logger: Logger, source = "files") {
    this.#source = source;
    this.#logger = logger;
  }

  /** `bug` is the unexpected error behind the problem. It is logged with its stack. */
  set(about: string, sentence: string, bug?: unknown): void {
    if (this.#sentences.get(about) === sentence) return;
    if (this.#sentences.size >= KEPT_MAX && !this.#sentences.has(about)) return;
    this.#sentences.set(about, sentence);
    if (bug === undefined) this.#logger.warn({ about, problem: sentence }, `problem with ${this.#source}`);
    else this.#logger.error({ about, problem: sentence, err: bug }, "internal error with a file");
  }

  clear(about: string): void {
    if (this.#sentences.delete(about)) this.#logger.info({ about }, `problem with ${this.#source} is over`);
  }

  /** Clears each problem whose subject starts with `prefix` and is not in `stillThere`. */
  clearOthers(prefix: string, stillThere: ReadonlySet<string>): void {
    for (const about of [...this.#sentences.keys()]) {
      if (about.startsWith(prefix) && !stillThere.has(about)) this.clear(about);
    }
  }

  /** From now on these are all the problems whose subject starts with `prefix`. The keys are without the prefix. */
  replace(prefix: string, sentences: ReadonlyMap<string, string>): void {
    for (const [about, sentence] of sentences) this.set(prefix + about, sentence);
    this.clearOthers(prefix, new Set(sentences.keys().map((about) => prefix + about)));
  }

  list(): readonly string[] {
    const all = [...this.#sentences.values()];
    const more = all.length - SHOWN_MAX;
    return more > 0 ? [...all.slice(0, SHOWN_MAX), `And ${more} problems more`] : all;
  }
}
