import { basename, dirname, join } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import type { Problem } from "../../../../conf/diagnostics/problems.ts";
import type { FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { ownFileProblem } from "../disk/own-files.ts";
import { realPathOf } from "../disk/stat-of.ts";

/** Removes the agent's own files from the matches of a pattern. A file is checked when it first matches, not at each scan. */
export class OwnMatches {
  readonly #context: SourceContext;
  /** The keys of the matching files that may be read. */
  readonly #readable = new Set<string>();
  #version = 0;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** `isListed`: no path is a symbolic link. Rejects with the signal's reason. */
  async removeFrom(
    present: Map<string, { readonly paths: readonly string[]; readonly stats: FileIdentity }>,
    options: { readonly signal: AbortSignal; readonly isListed: boolean },
  ): Promise<void> {
    const { own, clock } = this.#context.deps;
    if (own === undefined) return;
    if (own.version !== this.#version) this.#readable.clear();
    this.#version = own.version;
    const problems = new Map<string, Problem>();
    const slice = new TimeSlice(clock);
    const realOf = options.isListed ? byRealFolders() : realPathOf;
    for (const [key, { paths, stats }] of present) {
      if (this.#readable.has(key)) continue;
      if (slice.isOver) await slice.yieldTurn(options);
      const [problem] = paths.flatMap(
        (path) => ownFileProblem({ path, stats, real: realOf(path) ?? path }, own) ?? [],
      );
      if (problem === undefined) this.#readable.add(key);
      else {
        present.delete(key);
        for (const path of paths) problems.set(path, problem);
      }
    }
    if (this.#readable.size > present.size)
      for (const key of this.#readable) if (!present.has(key)) this.#readable.delete(key);
    this.#context.ownPaths = new Set(problems.keys());
    this.#context.problems.replace("own ", problems);
  }
}

/** Resolves paths that are no links themselves. It asks the kernel once for each folder, and not for each part of each path. */
function byRealFolders(): typeof realPathOf {
  const folders = new Map<string, string>();
  return (path) => {
    const folder = dirname(path);
    const real = folders.get(folder) ?? realPathOf(folder) ?? folder;
    folders.set(folder, real);
    return real === folder ? path : join(real, basename(path));
  };
}
