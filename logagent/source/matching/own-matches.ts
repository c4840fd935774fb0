import { Slice } from "../../../base/slice.ts";
import type { FileIdentity } from "../../checkpoint/record.ts";
import type { SourceContext } from "../context/source-context.ts";
import { ownFileProblem } from "../disk/own-files.ts";

/** Removes the agent's own files from the matches of a pattern. A file is checked when it first matches, not at each scan. */
export class OwnMatches {
  readonly #context: SourceContext;
  /** The keys of the matching files that may be read. */
  readonly #readable = new Set<string>();
  #version = 0;

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** Rejects with the signal's reason. */
  async removeFrom(
    present: Map<string, { readonly paths: readonly string[]; readonly stats: FileIdentity }>,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    const { own, clock } = this.#context.deps;
    if (own === undefined) return;
    if (own.version !== this.#version) this.#readable.clear();
    this.#version = own.version;
    const sentences = new Map<string, string>();
    const slice = new Slice(clock);
    for (const [key, { paths, stats }] of present) {
      if (this.#readable.has(key)) continue;
      if (slice.isOver) await slice.giveTurn(options);
      const [problem] = paths.flatMap((path) => ownFileProblem({ path, stats }, own) ?? []);
      if (problem === undefined) this.#readable.add(key);
      else {
        present.delete(key);
        for (const path of paths) sentences.set(path, problem);
      }
    }
    if (this.#readable.size > present.size)
      for (const key of this.#readable) if (!present.has(key)) this.#readable.delete(key);
    this.#context.ownPaths = new Set(sentences.keys());
    this.#context.problems.replace("own ", sentences);
  }
}
