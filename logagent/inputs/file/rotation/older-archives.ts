// `gzip -c` and `tar` give an archive new times, even if its original was rotated before the entry existed. Then only the date in
// its name shows that it is not a file that the agent has missed.

import { memoize } from "../../../../base/memoize.ts";
import { dayOf } from "../../../../base/patterns/rotated-names.ts";
import { statOf } from "../../../files/stat.ts";
import { isArchive, keepsMtime, type NamedFile } from "../../../files/times.ts";
import type { Named } from "./directory-view.ts";
import type { IsInWindow } from "./findings.ts";

/** A name has a local date, which may be ahead of the one in UTC. */
const TIME_ZONE_MAX_MS = 14 * 3_600_000;

/**
 * Returns a test for the archives of one log. An archive is older than the entry if every `known` rotated file has a later date, and
 * so has at least one file that was created before the blind window.
 */
export function olderArchiveTest(
  { known, unknown }: Readonly<Record<"known" | "unknown", readonly Named[]>>,
  { isInWindow, nowMs }: { readonly isInWindow: IsInWindow; readonly nowMs: number },
): (file: NamedFile & Named) => boolean {
  const precedesWindow = ({ path }: Named) => {
    const stats = statOf(path);
    return stats !== undefined && stats.birthtimeNs !== 0n && !isInWindow({ path, stats });
  };
  const limitFor = memoize((template: string) => {
    const hasTemplate = ({ name }: Named) => name.template === template;
    const daysOf = (files: readonly Named[]) => files.flatMap(({ name }) => dayOf(name.suffix) ?? []);
    // A clock that was wrong may have left a date in the future.
    const latest = daysOf([...known, ...unknown].filter(hasTemplate).filter(precedesWindow))
      .filter((day) => day <= nowMs + TIME_ZONE_MAX_MS)
      .reduce((a, b) => Math.max(a, b), 0);
    return daysOf(known.filter(hasTemplate)).reduce((a, b) => Math.min(a, b), latest);
  });
  return (file) => {
    const day = dayOf(file.name.suffix);
    const hasNewTimes = isArchive(file) && !keepsMtime(file.stats);
    return day !== undefined && hasNewTimes && day < limitFor(file.name.template);
  };
}
