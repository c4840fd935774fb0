import {
  compareMarks,
  formOf,
  type GenerationName,
  isDate,
  isNumberAndDate,
  isOnlyDate,
  mayBePort,
  parseRotatedName,
} from "../../../../base/patterns/rotated-names.ts";
import type { FileStamp } from "../fs/times.ts";

/** Two events this close may belong to one rotation: a service may open its next log late. */
export const ROTATION_TAKES_NS = 10_000_000_000n;
/** The usual names of a folder for rotated files. Another folder may belong to another program. */
const ARCHIVE = /(?:^|[._-])(?:old|archived?|archives|backups?|bak|rotated|history)(?:[._-]?logs?)?$/i;

export interface PlacedName extends GenerationName {
  /** The name of the file's folder, if that is directly below the log's. */
  readonly below?: string | undefined;
}

/** A file that has the name of a generation, and was born while no look saw the log's path. */
export interface Suspect {
  readonly name: PlacedName;
  readonly stats: FileStamp;
  readonly isCompressed: boolean;
  /** The entry's pattern matches it. If it is no generation, it is shipped as a log by itself. */
  readonly isMatched: boolean;
  /** It begins like a content that has lost its file. But they may share only a header. */
  readonly beginsAlike?: boolean;
  /** It was born after the agent last saw the live file, which has only grown since. And it does not begin like that file. */
  readonly isNoCopyOfLive?: boolean;
}

/** The known facts about the log. */
export interface LogFacts {
  /** The names that its known generations have now. */
  readonly knownNames: readonly PlacedName[];
  /** The names of all files in the log's folder that are named after it. */
  readonly besideNames?: readonly (GenerationName & Pick<Suspect, "isCompressed">)[];
  /** The birth of the live file; undefined if there is none, or births are not kept. */
  readonly liveBornNs: bigint | undefined;
  /** The live file is a known one, so the log may be rotated by copies. */
  readonly isLiveKnown: boolean;
  /** The writer goes on from name to name, as `rotatelogs -n` does: `app.log.1` is written after `app.log`, under that name. */
  readonly countsOn?: boolean;
}

export interface Verdict {
  /** `unclear`: the file may be another program's log. It is not shipped, and a note says so. */
  readonly kind: "generation" | "other" | "unclear";
  /** For people. */
  readonly why: string;
}

/** Says for each suspect whether it was written at the log's path. A name alone is no proof: `redis-6380.log` is not a rotated `redis.log`. */
export function judgeSuspects(suspects: readonly Suspect[], facts: LogFacts): readonly Verdict[] {
  // A compressed file is born when it is compressed, which says nothing of the rotation.
  const births = suspects.filter(({ isCompressed }) => !isCompressed).map(({ stats }) => stats.birthtimeNs);
  if (facts.liveBornNs !== undefined) births.push(facts.liveBornNs);
  const rotated = suspects.filter((suspect) => showsRotation(suspect) && hasSuccessor(suspect, births));
  const rotatedForms = new Set(rotated.map(({ name }) => name.form));
  return suspects.map((suspect) =>
    judge(suspect, facts, {
      isFormKnown: facts.knownNames.some(({ form }) => form === suspect.name.form),
      isFormRotated: rotatedForms.has(suspect.name.form),
      isMarkInLine: isMarkInLine(suspect, suspects, facts),
      isMisplaced: isMisplaced(suspect, facts),
      hasEnded: showsRotation(suspect) || hasSuccessor(suspect, births),
    }),
  );
}

/** Does the name alone make a file a generation of the log at `logPath`? */
export function isClearlyOf(path: string, { logPath }: { readonly logPath: string }): boolean {
  return parseRotatedName(path).some(
    ({ before, mark, isAppended }) =>
      logPath.endsWith(`/${before}`) && (isDate(mark) || (isAppended && !mayBePort(mark))),
  );
}

/** Could another program's file have this name and place? Then a header that it shares with the log does not make it a copy. */
export function mayBeStranger(
  { name, isCompressed }: Pick<Suspect, "name" | "isCompressed">,
  knownNames: readonly PlacedName[],
): boolean {
  if (name.isDeclared === true) return false;
  if (isInStrangeFolder(name, knownNames)) return true;
  if (knownNames.some(({ form, mark }) => form === name.form && mayBePort(mark) === mayBePort(name.mark)))
    return false;
  if (mayBePort(name.mark) || isNumberAndDate(name.mark)) return true;
  // `app.1.log` comes from logrotate's `extension`. No tool calls a plain copy `app2.log`.
  return !(isCompressed || name.isAppended || isDate(name.mark) || name.form.includes(".#."));
}

type Signs = Readonly<
  Record<"isFormKnown" | "isFormRotated" | "isMarkInLine" | "isMisplaced" | "hasEnded", boolean>
>;

function judge(
  suspect: Suspect,
  { knownNames, liveBornNs, isLiveKnown, countsOn }: LogFacts,
  signs: Signs,
): Verdict {
  const { name, stats, isCompressed, isMatched } = suspect;
  if (name.isDeclared === true) return { kind: "generation", why: 'matches the "rotated" glob of its entry' };
  const isYounger = !isCompressed && liveBornNs !== undefined && stats.birthtimeNs > liveBornNs;
  const mayBeCopy = name.isAppended
    ? (isLiveKnown && countsOn !== true) || !isMatched
    : isLiveKnown && signs.isFormKnown;
  if (suspect.beginsAlike === true && !isMatched && !isCompressed)
    return {
      kind: "unclear",
      why: "starts with the same bytes as the log, but that may be only a common header",
    };
  if (isYounger && !mayBeCopy) return { kind: "other", why: "newer than the active file" };
  if (suspect.isNoCopyOfLive === true && !isMatched && !wasRenamed(stats))
    return { kind: "unclear", why: "the active file was not rotated, and this is not a copy of it" };
  if (isMatched && liveBornNs === undefined && !isCompressed && !wasRenamed(stats) && !signs.isFormKnown)
    return { kind: "other", why: "written under its current name, never renamed" };
  if (name.mark === "" && !name.isAppended) {
    const isPossible = !isMatched && signs.isFormRotated;
    return { kind: isPossible ? "unclear" : "other", why: "its name has no rotation number or date" };
  }
  const hasOtherForm = knownNames.length > 0 && !signs.isFormKnown;
  if (!signs.isMarkInLine) {
    return {
      kind: hasOtherForm ? "other" : "unclear",
      why: "its number does not follow the sequence of the rotated files",
    };
  }
  if (signs.isMisplaced)
    return { kind: "unclear", why: "not in a directory where this log is known to be rotated" };

  if (name.isAppended && hasOtherForm && !showsRotation(suspect))
    return { kind: "unclear", why: "never renamed, and the log's rotated files are named differently" };
  if (name.isAppended) return { kind: "generation", why: "its name is the log's name plus a suffix" };
  if (isYounger) {
    const isLaterCopy = knownNames.some(
      ({ form, mark }) => form === name.form && compareMarks(mark, name.mark) < 0,
    );
    return { kind: isLaterCopy ? "generation" : "unclear", why: "named like a copy of the log" };
  }
  if (hasOtherForm)
    return {
      kind: signs.isFormRotated ? "unclear" : "other",
      why: "the log's rotated files are named differently",
    };
  if (!isCompressed && liveBornNs !== undefined && stats.mtimeNs > liveBornNs + ROTATION_TAKES_NS)
    return { kind: "unclear", why: "still written to after the active file was created" };
  if (signs.hasEnded && signs.isFormKnown)
    return { kind: "generation", why: "named like the log's rotated files" };
  if (signs.hasEnded && signs.isFormRotated)
    return { kind: "generation", why: "renamed when the next file was created" };
  return { kind: "unclear", why: "its timestamps do not indicate a rotation" };
}

/** Is it in a folder below that is no archive, or while files of its kind stay beside the log? A program may move only compressed files. */
function isMisplaced({ name, isCompressed }: Suspect, { knownNames, besideNames = [] }: LogFacts): boolean {
  const known = knownNames.filter(({ form }) => form === name.form);
  if (isInStrangeFolder(name, knownNames)) return true;
  if (name.below === undefined || known.some(({ below }) => below !== undefined)) return false;
  if (!isCompressed && known.length > 0) return true;
  return besideNames.some(
    (other) => other.form === name.form && (other.mark === name.mark || (isCompressed && other.isCompressed)),
  );
}

function isInStrangeFolder({ below }: PlacedName, knownNames: readonly PlacedName[]): boolean {
  if (below === undefined || ARCHIVE.test(below) || isOnlyDate(below)) return false;
  return !knownNames.some((known) => known.below !== undefined && formOf(known.below) === formOf(below));
}

function showsRotation({ name, stats, isCompressed }: Suspect): boolean {
  // An empty file may belong to any program that is just starting.
  return stats.size > 0n && (isCompressed || wasRenamed(stats) || isDate(name.mark));
}

/** A rename sets the change time, and leaves the time of the last write. */
export function wasRenamed({ mtimeNs, ctimeNs }: FileStamp): boolean {
  return ctimeNs > mtimeNs;
}

/** Did another file begin when this one ended? */
function hasSuccessor({ stats, isCompressed }: Suspect, births: readonly bigint[]): boolean {
  if (isCompressed) return births.some((bornNs) => isNear(bornNs, stats.mtimeNs));
  // Without a rename, a write after the next birth means that both files were in use.
  const earliestNs = wasRenamed(stats) ? stats.birthtimeNs : stats.mtimeNs;
  const others = births.toSpliced(births.indexOf(stats.birthtimeNs), 1);
  return others.some((bornNs) => bornNs >= earliestNs && isNear(bornNs, stats.ctimeNs));
}

/** A large number counts only beside the numbers of other generations. */
function isMarkInLine(suspect: Suspect, suspects: readonly Suspect[], { knownNames }: LogFacts): boolean {
  const { mark, form, isAppended } = suspect.name;
  if (isNumberAndDate(mark) && !isAppended)
    return knownNames.some((known) => known.form === form && isNumberAndDate(known.mark));
  if (!mayBePort(mark)) return true;
  const rotated = suspects
    .filter((other) => other !== suspect && showsRotation(other))
    .map(({ name }) => name);
  const neighbours = knownNames.length > 0 ? knownNames : rotated;
  return neighbours.some(
    (other) => other.form === form && Math.abs(Number(other.mark) - Number(mark)) <= suspects.length,
  );
}

function isNear(a: bigint, b: bigint): boolean {
  return a - b <= ROTATION_TAKES_NS && b - a <= ROTATION_TAKES_NS;
}
