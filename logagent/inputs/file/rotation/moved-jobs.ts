// A job's log may be moved to `done/` under its own name. If it came and went during a stop, nothing is left at its path, and no
// rotated name leads to that path.

import { basename, dirname, join } from "node:path";
import { TimeSlice } from "../../../../base/async/slice.ts";
import {
  changingPartOf,
  parseRotatedName,
  uncompressedPath,
} from "../../../../base/patterns/rotated-names.ts";
import { statOf } from "../../../files/stat.ts";
import { msOf } from "../../../files/times.ts";
import type { SourceContext } from "../task/context.ts";
import type { DirectoryView } from "./directory-view.ts";
import type { SearchOptions } from "./findings.ts";

interface Search {
  readonly view: DirectoryView;
  readonly context: SourceContext;
  /** By the paths of the entry's logs. */
  readonly known: ReadonlyMap<string, unknown>;
}

/**
 * Finds such logs among the new files that `rotated` matches. That glob also matches copies, and it may match the files of other
 * directories or entries. So a file must be below the log's directory, and differ from a known log there only in a date or number.
 */
export class MovedJobs {
  readonly #search: Search;
  readonly #options: SearchOptions;
  #logsByFolder: ReadonlyMap<string, readonly string[]> | undefined;

  constructor(search: Search, options: SearchOptions) {
    this.#search = search;
    this.#options = options;
  }

  /** The paths in this directory that those files would have had. */
  async find(logFolder: string): Promise<readonly string[]> {
    const { view, context, known } = this.#search;
    if (context.entry.rotated === undefined) return [];
    this.#logsByFolder ??= Map.groupBy(known.keys(), dirname);
    const logs = this.#logsByFolder.get(logFolder) ?? [];
    if (logs[0] === undefined) return [];
    const templates = new Set(logs.map((log) => changingPartOf(log).template));
    const { paths, folders } = await view.declared.matches(logs[0]);
    const slice = new TimeSlice(context.deps.clock);
    const found: string[] = [];
    for (const folder of folders) {
      if (!folder.startsWith(`${logFolder}/`)) continue;
      for (const { path, birthtimeNs } of (await view.list(folder)).files.values()) {
        if (slice.isOver) await slice.yieldTurn(this.#options);
        if (!paths.has(path) || !this.#isNew(path, birthtimeNs)) continue;
        const log = join(logFolder, basename(uncompressedPath(path)));
        if (templates.has(changingPartOf(log).template) && !this.#mayBeOfOther(path, log)) found.push(log);
      }
    }
    return found;
  }

  #isNew(path: string, birthtimeNs: bigint): boolean {
    return msOf(birthtimeNs || (statOf(path)?.mtimeNs ?? 0n)) >= this.#options.searchedAtMs;
  }

  /** `done/app.2.log` may be a copy of `app.log`, even if `app.1.log` is a log. */
  #mayBeOfOther(path: string, log: string): boolean {
    const { context, known } = this.#search;
    return (
      parseRotatedName(log).some(({ original }) => known.has(join(dirname(log), original))) ||
      context.deps.owners.rotatingTo(path).some((entry) => entry !== context.entry.path)
    );
  }
}
