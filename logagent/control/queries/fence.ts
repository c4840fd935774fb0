import { dirname } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { compileGlob } from "../../../base/patterns/glob.ts";
import { type MountRefusal, MountTable } from "../../inputs/file/disk/mount-table.ts";
import { realPathOf } from "../../inputs/file/disk/stat-of.ts";

export const LEAVES_ALLOW = "a link leads out of allow";

/**
 * Where the walk of a question must not go. A link out of `allow` ends it, so that the answer is the same whatever lies behind. So does a
 * network mount, even where the config may use one: if it hangs, it holds up all shipping.
 */
export class Fence extends MountTable {
  /** Where the patterns of `allow` begin. */
  readonly #roots: readonly string[];

  constructor(allow: readonly string[], clock: Pick<Clock, "monotonicMs">) {
    super({ clock, allowsNetwork: false });
    const globs = allow.flatMap((pattern) => compileGlob(pattern, { dot: true }));
    this.#roots = globs.map(({ literalPrefix }) => withSlash(literalPrefix));
  }

  /** The walk asks this before it follows a name. */
  override refusalBehind(path: string): MountRefusal | undefined {
    return (
      super.refusalBehind(path) ??
      (this.#leaves(path) ? { kind: "outside allow", why: LEAVES_ALLOW } : undefined)
    );
  }

  /** Of a path that is not there, the nearest folder counts that is. */
  #leaves(path: string): boolean {
    const real = realPathOf(path);
    if (real === undefined) return path !== "/" && this.#leaves(dirname(path));
    return real !== path && !this.#roots.some((root) => withSlash(real).startsWith(root));
  }
}

function withSlash(path: string): string {
  return path.endsWith("/") ? path : `${path}/`;
}
