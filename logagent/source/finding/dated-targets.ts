import { basename, dirname } from "node:path";
import { changingPartOf, FOLDER_DATE, isDate } from "../../../base/generation-name.ts";
import { compileGlob, escapeGlob } from "../../../base/glob.ts";
import type { Abortable } from "../../../base/until-aborted.ts";
import { findFiles } from "../disk/find-files.ts";
import { realPathOf, statOf } from "../disk/stat-of.ts";
import { byAge } from "../lanes/age.ts";
import type { NamedFile } from "../lanes/sighting.ts";
import type { PathFacts } from "./findings.ts";
import type { Relatives } from "./relatives.ts";

/**
 * Finds the days that a link has led to since the agent last looked: `latest` to `2026-11-21`, or `access.log` to
 * `2026/11/21/access.log`. Their paths differ from the present target only in the date.
 */
export async function findDatedTargets(
  relatives: Relatives,
  { facts, isInGap }: { readonly facts: PathFacts; readonly isInGap: (file: NamedFile) => boolean },
  options: Abortable,
): Promise<void> {
  const { path: lane, records, live } = facts;
  const earlier = records.flatMap(({ folder }) => folder ?? []).filter((folder) => FOLDER_DATE.test(folder));
  const target = earlier.length === 0 || live === undefined ? undefined : realPathOf(lane);
  const date = FOLDER_DATE.exec(dirname(target ?? ""));
  if (target === undefined || date === null || earlier.every((folder) => folder === dirname(target))) return;
  // The entry names this day itself. So no link has led to the others.
  if (lane.includes(date[0])) return;

  const { mounts } = relatives.parts.context.deps.scans;
  const { paths } = await findFiles(compileGlob(patternOfDays(target, date)), { ...options, mounts });
  const named = (path: string) => {
    const mark =
      FOLDER_DATE.exec(dirname(path))?.[0]
        .replace(/\D(\d)(?!\d)/g, "-0$1")
        .replaceAll("/", "-") ?? "";
    return { path, name: { before: basename(lane), mark, gap: lane, form: lane, isAppended: false } };
  };
  const unknown = paths.flatMap((path) => {
    const stats = statOf(path);
    const isNew = stats?.isFile() === true && isInGap({ path, stats }) && path !== target;
    return isNew && !relatives.isKnown({ path, identity: stats }) ? { ...named(path), stats } : [];
  });
  if (unknown.length > 0)
    await relatives.explain(facts, isInGap, { known: [named(target)], unknown: unknown.sort(byAge) });
}

/** The target with a wildcard for each number of its dates. */
function patternOfDays(target: string, { 0: date, index }: RegExpExecArray): string {
  const anyDigits = (text: string) => text.replace(/\d+/g, "[0-9]*");
  const { mark } = changingPartOf(target);
  const rest = escapeGlob(target.slice(index + date.length));
  return (
    escapeGlob(target.slice(0, index)) +
    anyDigits(date) +
    (isDate(mark) ? rest.replace(mark, anyDigits) : rest)
  );
}
