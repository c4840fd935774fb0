// With directory symlinks, a file has several paths, such as `current/log/app.log` and `shared/log/app.log`. The order of the entries
// must hold for the file, or a catch-all entry would ship it without an earlier entry's redaction.

import { basename, dirname, join } from "node:path";
import { compileGlob, escapeGlob, type Glob, matchesAny } from "../../../../base/patterns/glob.ts";
import { KnownLinks } from "./known-links.ts";
import { PatternIndex } from "./pattern-index.ts";

/** The directories that entries reach through symlinks. It does no I/O. */
export class FolderAliases extends KnownLinks {
  /** The linked paths, by the directories that they may be switched to. */
  #switchable = new PatternIndex<{ readonly folder: string; readonly targets: readonly Glob[] }>();
  #switchableVersion = 0;

  /** The paths of a file in each known alias of its directory, including this path. */
  of(path: string): readonly string[] {
    const folders = this.all.size === 0 ? [] : this.groupOf(dirname(path));
    return folders.length < 2 ? [path] : folders.map((folder) => join(folder, basename(path)));
  }

  /** The paths that a file has had or will have while a link points to its directory, as `current` does to each release in turn. */
  throughSwitchedLinks(path: string): readonly string[] {
    if (this.#switchableVersion !== this.version) {
      this.#switchableVersion = this.version;
      this.#switchable = new PatternIndex();
      for (const [folder, { real }] of this.all) {
        const targets = otherVersionsOf(real, folder);
        this.#switchable.add(targets, { folder, targets });
      }
    }
    const [real = ""] = this.groupOf(dirname(path));
    return [...this.#switchable.leadingTo(real)]
      .filter(({ targets }) => matchesAny(targets, real))
      .map(({ folder }) => join(folder, basename(path)));
  }
}

/** A name of the target is a version or a date if it has a digit, and the linked path lacks it. */
function otherVersionsOf(real: string, linked: string): readonly Glob[] {
  const kept = new Set(linked.split("/"));
  const names = real
    .split("/")
    .map((name) => (/\d/.test(name) && !kept.has(name) ? "*[0-9]*" : escapeGlob(name)));
  return compileGlob(names.join("/"));
}
