// Decides whether a file without a checkpoint is a rotated file of a log. The name alone is no proof: `redis-6380.log` is
// not a rotated `redis.log`.

import {
  ARCHIVE_FOLDER,
  compareSuffixes,
  isDate,
  isNumberAndDate,
  isOnlyDate,
  mayBePort,
  parseRotatedName,
  type RotatedName,
  templateOf,
} from "../../../../base/patterns/rotated-names.ts";
import { type FileStamp, wasRenamed } from "../../../files/times.ts";

/** Two events this close may belong to one rotation, because a service may open its next log late. */
const ROTATION_TAKES_NS = 10_000_000_000n;

export interface PlacedName extends RotatedName {
  /** The name of the file's directory, if that is a direct subdirectory of the log's. */
  readonly subfolder?: string | undefined;
}

/** A file that is named like a rotated file, and was created in a blind window of the log's path. */
export interface CandidateFacts {
  readonly name: PlacedName;
  readonly stats: FileStamp;
  readonly isCompressed: boolean;
  /** The entry's glob matches it. Unless it is a rotated file, it is shipped as a log of its own. */
  readonly isMatched: boolean;
  /** The file starts like a missing stream, but they may share only a header. */
  readonly startsAlike?: boolean;
  /** The active file has stayed at its path since before this one was created, and starts with different bytes. */
  readonly isUnrelatedToActive?: boolean;
}

export interface LogFacts {
  /** The current names of its known rotated files. */
  readonly knownNames: readonly PlacedName[];
  /** The names of all files in the log's directory that are named after it. */
  readonly besideNames?: readonly (RotatedName & Pick<CandidateFacts, "isCompressed">)[];
  /** Undefined if there is no active file, or the file system has no creation times. */
  readonly activeCreatedNs: bigint | undefined;
  /** The active file has a checkpoint, so the log may be rotated by copying. */
  readonly isActiveKnown: boolean;
  /** The path has neither a file nor a checkpoint, and is searched because a file was rotated from it. */
  readonly isVacant?: boolean;
  /** The writer moves from `app.log` on to `app.log.1` without renaming, as `rotatelogs -n` does. */
  readonly isCyclicWriter?: boolean;
}

export interface Classification {
  /** `ambiguous`: it may be another program's log. It is reported, and not shipped. */
  readonly kind: "rotated" | "other" | "ambiguous";
  /** For `logagent explain`. */
  readonly why: string;
  /** The file is ambiguous, but so likely the log's that it is a possible loss. */
  readonly isLikely?: boolean;
}

/** What the rules know about one candidate. */
interface Evidence extends CandidateFacts, LogFacts {
  /** The file is a plain file that was created after the active file. */
  readonly isNewer: boolean;
  /** A known rotated file has its name template. */
  readonly isTemplateKnown: boolean;
  /** There are known rotated files, and none has its name template. */
  readonly isTemplateForeign: boolean;
  /** A candidate with its name template was rotated just when another file was created. */
  readonly isTemplateRotated: boolean;
  readonly isInSequence: boolean;
  /** The file's name or timestamps show that the writer has left it. */
  readonly hasEnded: boolean;
}

interface Rule {
  readonly when: (file: Evidence) => boolean;
  readonly kind: Classification["kind"] | ((file: Evidence) => Classification["kind"]);
  readonly why: string;
  readonly isLikely?: (file: Evidence) => boolean;
}

/** The first rule that applies decides. */
const RULES: Readonly<Record<string, Rule>> = {
  declared: {
    when: ({ name }) => name.isDeclared === true,
    kind: "rotated",
    why: 'matches the "rotated" glob of its entry',
  },
  commonHeader: {
    when: (file) => file.startsAlike === true && !file.isMatched && !file.isCompressed,
    kind: "ambiguous",
    why: "starts with the same bytes as the log, but that may be only a common header",
  },
  tooNew: {
    when: (file) => file.isNewer && !mayBeCopy(file),
    kind: "other",
    why: "newer than the active file",
  },
  noRotation: {
    when: (file) =>
      file.isUnrelatedToActive === true && (file.isCompressed || !file.isMatched) && !wasRenamed(file.stats),
    kind: "ambiguous",
    why: "the active file was not rotated, and this is not a copy of it",
  },
  separateLog: {
    when: ({ isMatched, activeCreatedNs, isCompressed, stats, isTemplateKnown }) =>
      isMatched && activeCreatedNs === undefined && !isCompressed && !wasRenamed(stats) && !isTemplateKnown,
    kind: "other",
    why: "written under its current name, never renamed",
  },
  noSuffix: {
    when: ({ name }) => name.suffix === "" && !name.isAppended,
    kind: (file) => (!file.isMatched && file.isTemplateRotated ? "ambiguous" : "other"),
    why: "its name has no rotation number or date",
  },
  outOfSequence: {
    when: (file) => !file.isInSequence,
    kind: (file) => (file.isTemplateForeign ? "other" : "ambiguous"),
    why: "its number does not follow the sequence of the rotated files",
  },
  wrongDirectory: {
    when: isMisplaced,
    kind: "ambiguous",
    why: "not in a directory where this log is known to be rotated",
  },
  foreignSuffix: {
    when: (file) => file.name.isAppended && file.isTemplateForeign && !showsRotation(file),
    kind: "ambiguous",
    why: "never renamed, and the log's rotated files are named differently",
  },
  appendedSuffix: {
    when: ({ name }) => name.isAppended,
    kind: "rotated",
    why: "its name is the log's name plus a suffix",
  },
  // From here on, the suffix is inside the name, as in `app-2.log`.
  copy: {
    when: (file) => file.isNewer,
    kind: (file) => (followsKnownName(file) ? "rotated" : "ambiguous"),
    why: "named like a copy of the log",
  },
  foreignTemplate: {
    when: (file) => file.isTemplateForeign,
    kind: (file) => (file.isTemplateRotated ? "ambiguous" : "other"),
    why: "the log's rotated files are named differently",
  },
  concurrentWriter: {
    when: ({ isCompressed, activeCreatedNs, stats }) =>
      !isCompressed && activeCreatedNs !== undefined && stats.mtimeNs > activeCreatedNs + ROTATION_TAKES_NS,
    kind: "ambiguous",
    why: "still written to after the active file was created",
    isLikely: mayHideRename,
  },
  knownTemplate: {
    when: (file) => file.hasEnded && file.isTemplateKnown,
    kind: "rotated",
    why: "named like the log's rotated files",
  },
  renamedOnRotation: {
    when: (file) => file.hasEnded && file.isTemplateRotated,
    kind: "rotated",
    why: "renamed when the next file was created",
  },
  vacantPath: {
    when: (file) =>
      file.isVacant === true && showsRotation(file) && !mayBeUnrelated({ ...file, isCompressed: false }, []),
    kind: "rotated",
    why: "renamed, and the log was not created again",
  },
};

const NO_RULE: Omit<Rule, "when"> = {
  kind: "ambiguous",
  why: "its timestamps do not indicate a rotation",
  isLikely: mayHideRename,
};

/** Classifies the candidates of one log together, because each is evidence for the others. */
export function classify(candidates: readonly CandidateFacts[], log: LogFacts): readonly Classification[] {
  const { knownNames, activeCreatedNs } = log;
  // An archive is created when it is compressed, which may be long after the rotation.
  const btimes = candidates.filter(({ isCompressed }) => !isCompressed).map(({ stats }) => stats.birthtimeNs);
  if (activeCreatedNs !== undefined) btimes.push(activeCreatedNs);
  const rotated = candidates.filter((file) => showsRotation(file) && hasSuccessor(file, btimes));
  const rotatedTemplates = new Set(rotated.map(({ name }) => name.template));
  return candidates.map((file) => {
    const isTemplateKnown = knownNames.some(({ template }) => template === file.name.template);
    return applyRules({
      ...file,
      ...log,
      isNewer:
        !file.isCompressed && activeCreatedNs !== undefined && file.stats.birthtimeNs > activeCreatedNs,
      isTemplateKnown,
      isTemplateForeign: knownNames.length > 0 && !isTemplateKnown,
      isTemplateRotated: rotatedTemplates.has(file.name.template),
      isInSequence: isInSequence(file, candidates, knownNames),
      hasEnded: showsRotation(file) || hasSuccessor(file, btimes),
    });
  });
}

/** Whether the name alone makes a file a rotated file of the log at `logPath`. */
export function isCertainlyRotated(path: string, { logPath }: { readonly logPath: string }): boolean {
  return parseRotatedName(path).some(
    ({ original, suffix, isAppended }) =>
      logPath.endsWith(`/${original}`) && (isDate(suffix) || (isAppended && !mayBePort(suffix))),
  );
}

/** Whether another program's file could have this name and directory. If so, a common header does not make it a copy. */
export function mayBeUnrelated(
  { name, isCompressed }: Pick<CandidateFacts, "name" | "isCompressed">,
  knownNames: readonly PlacedName[],
): boolean {
  if (name.isDeclared === true) return false;
  if (isInUnknownFolder(name, knownNames)) return true;
  const isSimilar = ({ template, suffix }: PlacedName) =>
    template === name.template && mayBePort(suffix) === mayBePort(name.suffix);
  if (knownNames.some(isSimilar)) return false;
  if (mayBePort(name.suffix) || isNumberAndDate(name.suffix)) return true;
  return !(isCompressed || name.isAppended || isDate(name.suffix) || hasExtensionCounter(name));
}

/** `app.1.log` comes from logrotate's `extension`. No tool names a plain copy `app2.log`. */
function hasExtensionCounter({ template }: RotatedName): boolean {
  return template.includes(".#.");
}

function applyRules(file: Evidence): Classification {
  const rule = Object.values(RULES).find(({ when }) => when(file)) ?? NO_RULE;
  const kind = typeof rule.kind === "string" ? rule.kind : rule.kind(file);
  return { kind, why: rule.why, ...(kind === "ambiguous" && rule.isLikely?.(file) && { isLikely: true }) };
}

/** A program writes to its rotated file until it reopens its log, and such a write hides the rename. */
function mayHideRename({ stats, isTemplateKnown, isMatched }: Evidence): boolean {
  return stats.size > 0n && isTemplateKnown && !isMatched;
}

/** A file that is newer than the active file can only be a copy, as `copytruncate` makes. */
function mayBeCopy(file: Evidence): boolean {
  const { name, isActiveKnown, isCyclicWriter, isMatched, isTemplateKnown } = file;
  if (!name.isAppended)
    return isActiveKnown
      ? isTemplateKnown
      : !isMatched && hasExtensionCounter(name) && followsKnownName(file);
  return (isActiveKnown && isCyclicWriter !== true) || !isMatched;
}

function followsKnownName({ name, knownNames }: Evidence): boolean {
  return knownNames.some(
    ({ template, suffix }) => template === name.template && compareSuffixes(suffix, name.suffix) < 0,
  );
}

/** Whether it is in an unknown subdirectory, or in any while similar files stay beside the log. Some tools move only archives. */
function isMisplaced({ name, isCompressed, knownNames, besideNames = [] }: Evidence): boolean {
  if (isInUnknownFolder(name, knownNames)) return true;
  const known = knownNames.filter(({ template }) => template === name.template);
  if (name.subfolder === undefined || known.some(({ subfolder }) => subfolder !== undefined)) return false;
  if (!isCompressed && known.length > 0) return true;
  return besideNames.some(
    (other) =>
      other.template === name.template &&
      (other.suffix === name.suffix || (isCompressed && other.isCompressed)),
  );
}

function isInUnknownFolder({ subfolder }: PlacedName, knownNames: readonly PlacedName[]): boolean {
  if (subfolder === undefined || ARCHIVE_FOLDER.test(subfolder) || isOnlyDate(subfolder)) return false;
  return !knownNames.some(
    (known) => known.subfolder !== undefined && templateOf(known.subfolder) === templateOf(subfolder),
  );
}

function showsRotation({ name, stats, isCompressed }: CandidateFacts): boolean {
  // An empty file may belong to any program that is just starting.
  return stats.size > 0n && (isCompressed || wasRenamed(stats) || isDate(name.suffix));
}

/** Whether another file was created at about the time that this one ended. */
function hasSuccessor({ stats, isCompressed }: CandidateFacts, btimes: readonly bigint[]): boolean {
  if (isCompressed) return btimes.some((btime) => isNear(btime, stats.mtimeNs));
  // Without a rename, a write after the next file's creation means that both files were in use.
  const earliestNs = wasRenamed(stats) ? stats.birthtimeNs : stats.mtimeNs;
  const others = btimes.toSpliced(btimes.indexOf(stats.birthtimeNs), 1);
  return others.some((btime) => btime >= earliestNs && isNear(btime, stats.ctimeNs));
}

/** A number that could be a port or a process id must be close to the number of another rotated file. */
function isInSequence(
  file: CandidateFacts,
  candidates: readonly CandidateFacts[],
  knownNames: readonly PlacedName[],
): boolean {
  const { suffix, template, isAppended } = file.name;
  if (isNumberAndDate(suffix) && !isAppended)
    return knownNames.some((known) => known.template === template && isNumberAndDate(known.suffix));
  if (!mayBePort(suffix)) return true;
  const rotated = candidates
    .filter((other) => other !== file && showsRotation(other))
    .map(({ name }) => name);
  const neighbours = knownNames.length > 0 ? knownNames : rotated;
  return neighbours.some(
    (other) =>
      other.template === template && Math.abs(Number(other.suffix) - Number(suffix)) <= candidates.length,
  );
}

export function isNear(a: bigint, b: bigint): boolean {
  return a - b <= ROTATION_TAKES_NS && b - a <= ROTATION_TAKES_NS;
}
