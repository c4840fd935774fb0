import { problem } from "../../../../conf/diagnostics/problems.ts";
import type { Problems } from "../context/problems.ts";
import { statOf } from "../disk/stat-of.ts";

/** One scan checks this many paths. Beyond that, the report only says that there may be more. */
export const OVERLAPS_LOOKED_AT_MAX = 1_000;

/** The files of one scan that earlier entries in the config ship. */
export class Overlaps {
  #first: { readonly path: string; readonly owner: string } | undefined;
  /** Counts of further files: those with the same owner as the first, and those of other entries. */
  #more = 0;
  #others = 0;
  #lookedAt = 0;
  #isComplete = true;

  /** Adds a matching path that belongs to another entry. This method checks whether a file is there. */
  add(path: string, owner: string): void {
    if (this.#lookedAt === OVERLAPS_LOOKED_AT_MAX) this.#isComplete = false;
    if (!this.#isComplete) return;
    this.#lookedAt += 1;
    if (!statOf(path)?.isFile()) return;
    if (this.#first === undefined) this.#first = { path, owner };
    else if (this.#first.owner === owner) this.#more += 1;
    else this.#others += 1;
  }

  /** Call this after all paths are added. */
  report(problems: Problems): void {
    if (this.#first === undefined) {
      problems.clear("overlap");
      return;
    }
    const { path, owner } = this.#first;
    const what = `the entry ${owner} comes first and ships ${this.#more === 0 ? "it" : "them"}`;
    const others = this.#others === 0 ? "" : `; other earlier entries ship ${this.#others} more`;
    const rest = this.#isComplete ? "" : ` (only the first ${OVERLAPS_LOOKED_AT_MAX} paths were checked)`;
    problems.set(
      "overlap",
      problem("entries-overlap", { path, more: this.#more, reason: `${what}${others}${rest}` }),
    );
  }
}
