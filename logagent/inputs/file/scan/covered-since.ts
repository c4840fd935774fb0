import { type Glob, GlobError, matchesAny } from "../../../../base/patterns/glob.ts";
import type { PathOwners } from "../discovery/owners.ts";
import { PatternIndex } from "../discovery/pattern-index.ts";
import { retainedSinceMs } from "../registry/pruner.ts";
import type { SourceContext } from "../task/context.ts";

interface Applied {
  readonly globs: readonly Glob[];
  readonly atMs: number;
}

const NONE: ReadonlyMap<string, number> = new Map();

/** All tasks of a config share one index. Otherwise each of ten thousand entries would be compared with ten thousand others. */
const indexes = new WeakMap<ReadonlyMap<string, number>, PatternIndex<Applied>>();

/**
 * Tells since when an entry has covered a path, so that every file seen there has a checkpoint. A later file without a
 * checkpoint was never seen.
 *
 * That is when the entry was first applied, but no earlier than checkpoints are retained. A new entry inherits the time of an
 * earlier entry that matched the path. Times are milliseconds since the Unix epoch.
 */
export class CoveredSince {
  readonly #context: SourceContext;
  /** A snapshot from when the config arrived. Other entries of that config are applied while this one waits for its first scan. */
  #appliedBefore: ReadonlyMap<string, number>;
  #predecessors: readonly Applied[] | undefined;
  #ownMs: number | undefined;

  constructor(context: SourceContext) {
    this.#context = context;
    const { entry, deps } = context;
    this.#ownMs = deps.checkpoints.appliedAtMs(entry.path);
    // An entry with `from: end` skips data that is older than the entry.
    const inherits = this.#ownMs === undefined && entry.from === "beginning";
    this.#appliedBefore = inherits ? deps.checkpoints.appliedEntries() : NONE;
  }

  /** Undefined: no entry has covered the path yet. */
  at(path: string): number | undefined {
    const predecessors = this.#overlapping().filter(({ globs }) => matchesAny(globs, path));
    const { entry, deps } = this.#context;
    // Keep the value from the first scan. A later scan may set it again.
    this.#ownMs ??= deps.checkpoints.appliedAtMs(entry.path);
    const times = predecessors.map(({ atMs }) => atMs);
    if (this.#ownMs !== undefined) times.push(this.#ownMs);
    return this.#earliestOf(times);
  }

  /** For a new entry: since when earlier entries may have covered some of its paths. */
  get inheritedMs(): number | undefined {
    const times = this.#overlapping().map(({ atMs }) => atMs);
    return this.#earliestOf(times);
  }

  #earliestOf(times: readonly number[]): number | undefined {
    if (times.length === 0) return undefined;
    const earliestMs = times.reduce((a, b) => Math.min(a, b));
    return Math.max(earliestMs, retainedSinceMs(this.#context.deps));
  }

  /** The earlier entries whose globs may overlap with this entry's. */
  #overlapping(): readonly Applied[] {
    const { patterns, deps } = this.#context;
    this.#predecessors ??=
      this.#appliedBefore.size === 0
        ? []
        : [
            ...indexes
              .getOrInsertComputed(this.#appliedBefore, (applied) => indexOf(applied, deps.owners))
              .besides(deps.owners.globsOf(patterns.path)),
          ];
    this.#appliedBefore = NONE;
    return this.#predecessors;
  }
}

function indexOf(applied: ReadonlyMap<string, number>, owners: PathOwners): PatternIndex<Applied> {
  const index = new PatternIndex<Applied>();
  for (const [path, atMs] of applied) {
    const globs = globsOfEarlierEntry(path, owners);
    index.add(globs, { globs, atMs });
  }
  return index;
}

/** Returns no globs for a pattern that an older agent accepted and this version refuses. */
function globsOfEarlierEntry(path: string, owners: PathOwners): readonly Glob[] {
  try {
    return owners.globsOf(path);
  } catch (error) {
    if (error instanceof GlobError) return [];
    throw error;
  }
}
