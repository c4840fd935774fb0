import { dirname } from "node:path";
import type { Clock } from "../../../base/async/clock.ts";
import { compileGlob } from "../../../base/patterns/glob.ts";
import { type MountRefusal, MountTable } from "../../inputs/file/disk/mount-table.ts";
import { realPathOf } from "../../inputs/file/disk/stat-of.ts";

export const LEAVES_ALLOW = "a link leads out of allow";

/**
 * Limits the folder walk of a query. It stops at symlinks that leave `allow`, so the response reveals nothing outside.
 * It also stops at network mounts, even if the config allows them, because a hung mount would block all shipping.
 */
export class WalkBoundary extends MountTable {
  /** The literal prefixes of the `allow` patterns. */
  readonly #roots: readonly string[];

  constructor(allow: readonly string[], clock: Pick<Clock, "monotonicMs">) {
    super({ clock, allowsNetwork: false });
    const globs = allow.flatMap((pattern) => compileGlob(pattern, { dot: true }));
    this.#roots = globs.map(({ literalPrefix }) => withSlash(literalPrefix));
  }

  /** The walk calls this before it follows a name. */
  override refusalBehind(path: string): MountRefusal | undefined {
    return (
      super.refusalBehind(path) ??
      (this.#leaves(path) ? { kind: "outside allow", why: LEAVES_ALLOW } : undefined)
    );
  }

  /** A path that does not exist is checked by its nearest existing ancestor. */
  #leaves(path: string): boolean {
    const real = realPathOf(path);
    if (real === undefined) return path !== "/" && this.#leaves(dirname(path));
    return real !== path && !this.#roots.some((root) => withSlash(real).startsWith(root));
  }
}

function withSlash(path: string): string {
  return path.endsWith("/") ? path : `${path}/`;
}
