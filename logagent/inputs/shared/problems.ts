import type { Logger } from "../../../base/log/logger.ts";
import { holdsWatermark, type Problem, problem } from "../../../conf/diagnostics/problems.ts";

/** Problems shown in a status; more are only counted. */
const SHOWN_MAX = 10;
/** Distinct problems kept at a time. Those that hold the watermark get twice the room, so that no others crowd them out. */
const KEPT_MAX = 1_000;

/** The problems of one task, by subject (usually a path). A problem is logged when it appears, and removed when it is over. */
export class Problems {
  readonly #logger: Logger;
  readonly #source: string;
  readonly #problems = new Map<string, Problem>();

  /** `source` stands in the log: "problem with files". */
  constructor(logger: Logger, source = "files") {
    this.#source = source;
    this.#logger = logger;
  }

  /** `bug` is the unexpected error behind the problem. It is logged with its stack. */
  set(about: string, found: Problem, bug?: unknown): void {
    if (this.#problems.get(about)?.message === found.message) return;
    const keptMax = holdsWatermark(found) ? 2 * KEPT_MAX : KEPT_MAX;
    if (this.#problems.size >= keptMax && !this.#problems.has(about)) return;
    this.#problems.set(about, found);
    const fields = { about, code: found.code, problem: found.message };
    if (bug === undefined) this.#logger.warn(fields, `problem with ${this.#source}`);
    else
      this.#logger.error(
        { ...fields, err: bug },
        this.#source === "files" ? "internal error with a file" : `internal error with ${this.#source}`,
      );
  }

  clear(about: string): void {
    if (this.#problems.delete(about)) this.#logger.info({ about }, `problem with ${this.#source} resolved`);
  }

  /** Clears each problem whose subject starts with `prefix` and is not in `stillThere`. */
  clearOthers(prefix: string, stillThere: ReadonlySet<string>): void {
    for (const about of [...this.#problems.keys()]) {
      if (about.startsWith(prefix) && !stillThere.has(about)) this.clear(about);
    }
  }

  /** From now on these are all the problems whose subject starts with `prefix`. The keys are without the prefix. */
  replace(prefix: string, problems: ReadonlyMap<string, Problem>): void {
    for (const [about, found] of problems) this.set(prefix + about, found);
    this.clearOthers(prefix, new Set(problems.keys().map((about) => prefix + about)));
  }

  get all(): Iterable<Problem> {
    return this.#problems.values();
  }

  list(): readonly Problem[] {
    const all = [...this.#problems.values()];
    const more = all.length - SHOWN_MAX;
    return more > 0 ? [...all.slice(0, SHOWN_MAX), problem("more-problems", { count: more })] : all;
  }
}
