import { basename, dirname, join } from "node:path";
import type { Abortable } from "../../../../base/async/abort.ts";
import { compileGlob, escapeGlob } from "../../../../base/patterns/glob.ts";
import { changingPartOf, FOLDER_DATE, formOf, isDate } from "../../../../base/patterns/rotated-names.ts";
import { folderMtimeNs } from "../../../state/checkpoints/folder-inodes.ts";
import { findFiles } from "../disk/find-files.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { realPathOf, statOf } from "../disk/stat-of.ts";
import { byAge } from "../lanes/age.ts";
import type { IsInGap, PathFacts } from "./findings.ts";
import type { Relatives } from "./relatives.ts";
import { learnedName, type Named } from "./suspects.ts";

type Options = Abortable & { readonly searchedAtMs: number };

/**
 * Finds the days that a link has led to since the agent last looked: `latest` to `2026-11-21`, or `access.log` to
 * `2026/11/21/access.log`. Their paths differ from the present target only in the date.
 */
export class DatedTargets {
  readonly #relatives: Relatives;
  readonly #options: Options;
  /** By the folder of a target: the folders of the other days that have changed since the last search. */
  readonly #otherDays = new Map<string, readonly string[]>();

  constructor(relatives: Relatives, options: Options) {
    this.#relatives = relatives;
    this.#options = options;
  }

  async find(facts: PathFacts, isInGap: IsInGap): Promise<void> {
    const relatives = this.#relatives;
    const target = switchedTarget(facts);
    if (target === undefined) return;
    const folders = this.#otherDays.get(dirname(target)) ?? (await this.#listOtherDays(dirname(target)));
    this.#otherDays.set(dirname(target), folders);
    const paths = await Promise.all(folders.map((folder) => this.#pathsLike(target, folder)));
    const unknown = paths.flat().flatMap((path) => {
      const stats = statOf(path);
      const isNew = stats?.isFile() === true && isInGap({ path, stats });
      return isNew && !relatives.isKnown({ path, identity: stats }) ? { ...named(path, facts), stats } : [];
    });
    if (unknown.length > 0)
      await relatives.judgeUnknown(facts, isInGap, {
        known: [named(target, facts)],
        unknown: unknown.sort(byAge),
      });
  }

  async #listOtherDays(folder: string): Promise<readonly string[]> {
    const { mounts } = this.#relatives.parts.context.deps.scans;
    const pattern = escapeGlob(folder).replace(FOLDER_DATE, (date) => date.replace(/\d+/g, "*"));
    // The walk returns a literal last name without a look at it, so this gives each folder once.
    const { paths } = await findFiles(compileGlob(`${pattern}/any`), { ...this.#options, mounts });
    return paths
      .map(dirname)
      .filter((other) => other !== folder && formOf(other) === formOf(folder) && FOLDER_DATE.test(other))
      .filter((other) => msOf(folderMtimeNs(other) ?? 0n) >= this.#options.searchedAtMs);
  }

  async #pathsLike(target: string, folder: string): Promise<readonly string[]> {
    const { mark, form } = changingPartOf(target);
    if (!isDate(mark)) return [join(folder, basename(target))];
    return (await this.#relatives.parts.view.withForm(folder, form)).map(({ path }) => path);
  }
}

/** Where a path leads now, if that is a dated folder and it has led to another one before. */
function switchedTarget({ path, records, live }: PathFacts): string | undefined {
  const earlier = records.flatMap(({ folder }) => folder ?? []).filter((folder) => FOLDER_DATE.test(folder));
  const target = earlier.length === 0 || live === undefined ? undefined : realPathOf(path);
  const folder = dirname(target ?? "");
  const date = FOLDER_DATE.exec(folder)?.[0];
  // If the entry names this day itself, no link has led to the others.
  return date === undefined || path.includes(date) || earlier.every((one) => one === folder)
    ? undefined
    : target;
}

function named(path: string, { path: lane }: PathFacts): Named {
  const numbers = FOLDER_DATE.exec(dirname(path))?.[0].match(/\d+/g) ?? [];
  const mark = numbers.map((number) => number.padStart(2, "0")).join("-");
  return { path, name: learnedName(lane, { mark, form: lane }) };
}
