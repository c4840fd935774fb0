import { escapeGlob } from "../../../../base/patterns/glob.ts";
import { isCompressedName, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { SourceContext } from "../context/source-context.ts";
import { statOf } from "../disk/stat-of.ts";
import type { Findings, Relative } from "../finding/findings.ts";
import type { HeldFiles } from "../held/held-files.ts";

/** A record remembers at most this many unclear files. */
const UNCLEAR_PER_RECORD_MAX = 20;

/** A file that may be a rotated file of the log at `lane`, or another program's log. Only a person knows its topic. */
export type UnclearFile = Pick<Relative, "path" | "lane">;

/** Shows a note for each unclear file after a search. The live file's record keeps their paths after the gap has ended. */
export function reportUnclear(findings: Findings, { lanes, context }: HeldFiles): void {
  const files = unclearFiles(findings, context);
  for (const [lane, ofLane] of Map.groupBy(files, (file) => file.lane)) {
    const record = lanes.at(lane)?.generations.at(-1)?.record;
    const paths = ofLane.slice(0, UNCLEAR_PER_RECORD_MAX).map(({ path }) => path);
    if (record === undefined || paths.every((path) => record.unclear?.includes(path))) continue;
    record.unclear = paths;
    context.deps.checkpoints.touch(record);
  }
  context.problems.replace("unclear ", new Map(files.map((file) => [file.path, unclearProblem(file)])));
}

/** Returns the unclear files of this search and of earlier ones, until they are shipped, renamed or deleted. */
export function unclearFiles(
  { relatives, unsureLanes }: Findings,
  { entry, deps }: SourceContext,
): readonly UnclearFile[] {
  const lanes = new Map<string, string>();
  for (const record of deps.checkpoints.ofEntry(entry.path))
    for (const path of record.unclear ?? []) lanes.set(path, record.path);
  for (const { verdict, path, lane } of relatives)
    if (verdict?.kind === "unclear" && !unsureLanes.has(lane)) lanes.set(path, lane);
  return [...lanes].flatMap(([path, lane]) => {
    const isSettled = !isCompressedName(path) && deps.claims.ownerOf(path) !== undefined;
    const stats = isSettled ? undefined : statOf(path);
    return stats === undefined || stats.size === 0n || deps.checkpoints.find(stats).length > 0
      ? []
      : { path, lane };
  });
}

export function unclearProblem({ path, lane }: UnclearFile): Problem {
  return problem("possibly-rotated-file", { path, log: lane, reason: howToShip(path) });
}

/** The second half of a message on a file that is not shipped. */
export function howToShip(path: string): string {
  const entry = JSON.stringify({ path: escapeGlob(uncompressedPath(path)), topic: "…" });
  return `to ship it, ${isCompressedName(path) ? "decompress it and " : ""}add the entry ${entry}`;
}
