import { shipsTo } from "../../../../conf/collect/sink-names.ts";
import type { NamedFile } from "../../../files/times.ts";
import { isDetached } from "../../../state/checkpoints/checkpoint.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { SourceContext } from "../task/context.ts";

/** The offset up to which a new entry with `from: end` skips a file. Undefined if it skips nothing. */
export function endOfOldLines(
  logPath: string,
  stats: NamedFile["stats"],
  { entry, deps }: SourceContext,
): number | undefined {
  // A log that another entry has followed continues, also in the file that a rotation has put at its path since.
  if ([...deps.checkpoints.ofPath(logPath)].some(wasAtPath)) return undefined;
  const former = (deps.otherSinks?.() ?? []).filter(
    ({ checkpoints }) => checkpoints.appliedAtMs(entry.path) !== undefined || checkpoints.hasPath(logPath),
  );
  if (former.length === 0 || former.some(({ name }) => shipsTo(entry, name))) return Number(stats.size);
  // The log has left those sinks, so the lines that they have not acknowledged would reach none.
  const known = former
    .flatMap(({ checkpoints }) => checkpoints.find(stats))
    .filter((one) => !isDetached(one));
  return known.sort((a, b) => a.seenAtMs - b.seenAtMs).at(-1)?.offset;
}
