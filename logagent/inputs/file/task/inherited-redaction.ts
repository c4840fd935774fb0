// A catch-all entry also matches `pay.log.1`, and `releases/7/log/pay.log` before and after `current` points there. Neither a name nor a
// link proves that such a file is an earlier entry's log, so the catch-all ships it. But it applies that entry's redaction too.

import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { Redaction } from "../../../../conf/collect/redaction.ts";
import type { PathOwners } from "../discovery/owners.ts";

/** The size of the cache by path. It is cleared when it is full or the owners change. */
const PATHS_MAX = 50_000;

/** Adds the `redact` rules of earlier entries to those of one task's files. */
export class InheritedRedaction {
  readonly #entry: FileEntry;
  readonly #owners: PathOwners;
  #ownersVersion = -1;
  readonly #byPath = new Map<string, readonly Redaction[]>();
  /** By their JSON. Equal lists are the same object, so that their files share a pipeline. */
  readonly #lists = new Map<string, readonly Redaction[]>();
  readonly #variants = new WeakMap<FileEntry, Map<readonly Redaction[], FileEntry>>();

  constructor(entry: FileEntry, owners: PathOwners) {
    this.#entry = entry;
    this.#owners = owners;
  }

  /** Returns `rules` itself if the log at this path inherits nothing. */
  addTo(rules: FileEntry, path: string): FileEntry {
    const owners = this.#owners;
    if (!owners.isRedactionElsewhere(this.#entry.path)) return rules;
    const version = owners.versionFor(this.#entry.path);
    if (version !== this.#ownersVersion || this.#byPath.size >= PATHS_MAX) this.#byPath.clear();
    this.#ownersVersion = version;
    const inherited = this.#byPath.getOrInsertComputed(path, () => this.#find(path));
    if (inherited.length === 0) return rules;
    const variants = this.#variants.getOrInsertComputed(
      rules,
      () => new Map<readonly Redaction[], FileEntry>(),
    );
    // The entry's own rules keep their indexes, by which their matches are counted.
    return variants.getOrInsertComputed(inherited, () => ({
      ...rules,
      redact: [...rules.redact, ...inherited],
    }));
  }

  #find(path: string): readonly Redaction[] {
    const others = this.#owners.otherOwnersOf(this.#entry.path, path);
    const byText = new Map(
      others.flatMap(({ redact = [] }) => redact).map((rule) => [JSON.stringify(rule), rule]),
    );
    for (const rule of this.#entry.redact) byText.delete(JSON.stringify(rule));
    return this.#lists.getOrInsertComputed([...byText.keys()].join(), () => [...byText.values()]);
  }
}
