import { basename, dirname } from "node:path";
import { type GenerationName, isCompressedName } from "../../../../base/patterns/rotated-names.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Origin } from "../copies/origins.ts";
import { type OpenLimits, peek } from "../disk/open-file.ts";
import { holdsBefore } from "../identity/file-hash.ts";
import { judgeSuspects, mayBeStranger, type PlacedName, type Verdict } from "../lanes/evidence.ts";
import { isBornSince, lastAtPathMs } from "../lanes/gap.ts";
import { fileKeyOf, type NamedFile } from "../lanes/scan-result.ts";
import type { Findings, PathFacts } from "./findings.ts";
import type { Namesake } from "./folder-view.ts";

export type Named = Omit<Namesake, "identity">;
export type Found = NamedFile & Named;

/** The log that suspects are judged for, and the names that they are compared with. See `LogFacts`. */
interface Log extends PathFacts {
  readonly known: readonly Named[];
  readonly beside: readonly Named[];
  readonly countsOn: boolean;
}

/** Collects the facts that evidence.ts needs, and returns its verdict for each file. */
export function judgeFound(
  found: readonly (Found & { readonly origin: Origin })[],
  { path: lane, live, known, beside, countsOn }: Log,
  { findings: { scanResults }, context }: { readonly findings: Findings; readonly context: SourceContext },
): readonly Verdict[] {
  const suspects = found.map((file) => ({
    ...file,
    name: placedName(file, lane),
    isMatched: scanResults.get(fileKeyOf(file.stats))?.isMatched === true,
    isCompressed: isCompressedName(file.path),
    beginsAlike: file.origin.kind === "new" && file.origin.beginsAlike === true,
    isNoCopyOfLive:
      live?.record !== undefined &&
      isNoCopyOfLive(
        file,
        { ...live.record, fingerprint: live.formerHead ?? live.record.fingerprint },
        context,
      ),
  }));
  return judgeSuspects(suspects, {
    knownNames: known.map((file) => placedName(file, lane)),
    besideNames: beside.map(({ path, name }) => ({ ...name, isCompressed: isCompressedName(path) })),
    liveBornNs: live?.place.stats.birthtimeNs || undefined,
    isLiveKnown: live?.record !== undefined,
    countsOn,
  });
}

/** Do name and place leave open whether a file belongs to the log? */
export function isDoubtful(file: Named, { path: lane, known }: Pick<Log, "path" | "known">): boolean {
  return mayBeStranger(
    { name: placedName(file, lane), isCompressed: isCompressedName(file.path) },
    known.map((other) => placedName(other, lane)),
  );
}

function isNoCopyOfLive(file: NamedFile, record: Checkpoint, { openLimits }: SourceContext): boolean {
  const { leftAtMs } = record;
  if (leftAtMs !== undefined || isCompressedName(file.path) || !isBornSince(file, lastAtPathMs(record)))
    return false;
  return beginsLike(file, record, openLimits) === false;
}

/** Does a plain file have the first bytes of a record? Undefined: it can't be read. */
export function beginsLike(
  file: NamedFile,
  { fingerprint }: Checkpoint,
  limits: OpenLimits,
): boolean | undefined {
  return peek(file, limits, ({ fd }) => holdsBefore(fd, fingerprint, fingerprint.length));
}

/** A name that no rule foresees, but that a known generation of the log at `lane` has taught. */
export function learnedName(
  lane: string,
  { mark, form }: Pick<GenerationName, "mark" | "form">,
): GenerationName {
  return { before: basename(lane), mark, gap: form, form, isAppended: false };
}

function placedName({ path, name }: Named, lane: string): PlacedName {
  const folder = dirname(path);
  return { ...name, below: dirname(folder) === dirname(lane) ? basename(folder) : undefined };
}
