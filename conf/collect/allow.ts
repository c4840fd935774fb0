import { compileGlob, escapeGlob, type Glob, GlobError, type Segment } from "../../base/patterns/glob.ts";
import { shownValue } from "../schema/field-issues.ts";
import type { FileEntry, JournalEntry } from "./entry.ts";
import { JOURNAL_DIRECTORY_DEFAULT } from "./inputs/journal.ts";
import type { EntryCheck } from "./parse-config.ts";

/** The `allow` of an agent. */
interface Allowed {
  readonly patterns: readonly string[];
}

/**
 * Refuses an entry that could ever match a file outside `allow`, before anything is opened. A pattern must be provably
 * inside one of the allowed patterns, level by level; what cannot be proven is refused. (What a symbolic link leads to is
 * checked again on the open descriptor.)
 */
export function insideAllow(allow: Allowed): EntryCheck<FileEntry> {
  const isInside = coverOf(allow);
  return ({ path }) => {
    const answer = isInside(path);
    if (answer instanceof GlobError) return { refusal: `the path cannot be used: ${answer.why}` };
    if (answer) return {};
    const expected = `expected a path inside ${allow.patterns.join(" or ")}`;
    return {
      refusal: `the path is not inside allow, ${expected}${folderHint(path, allow)}`,
      isOutsideAllow: true,
    };
  };
}

/** The same of a journal. `journalctl` chooses the files, so all that is below the folder has to be allowed. */
export function journalInsideAllow(allow: Allowed): EntryCheck<JournalEntry> {
  const isInside = coverOf(allow);
  return ({ journal: { directory = JOURNAL_DIRECTORY_DEFAULT } }) => {
    const files = `${escapeGlob(directory.replace(/\/+$/, ""))}/**`;
    const answer = isInside(files);
    const subject = `the journal's folder ${shownValue(directory)}`;
    if (answer instanceof GlobError) return { refusal: `${subject} cannot be used: ${answer.why}` };
    if (answer) return {};
    const mend = `add ${JSON.stringify(files)} to allow in the agent's file`;
    return {
      refusal: `${subject} is not inside allow, which is ${allow.patterns.join(" and ")}: ${mend}`,
      isOutsideAllow: true,
    };
  };
}

/** `logctl plan` checks each entry by itself, against the same `allow`. */
const compiled = new WeakMap<Allowed["patterns"], readonly (readonly Level[])[]>();

/** Is all that a pattern matches allowed? */
function coverOf({ patterns }: Allowed): (pattern: string) => boolean | GlobError {
  const allowed =
    compiled.get(patterns) ??
    patterns.flatMap((pattern) => compileGlob(pattern, { dot: true })).map(levelsOf);
  compiled.set(patterns, allowed);
  return (pattern) => {
    try {
      return compileGlob(pattern).every((glob) => allowed.some((outer) => covers(outer, levelsOf(glob))));
    } catch (error) {
      if (error instanceof GlobError) return error;
      throw error;
    }
  };
}

/** `allow: [/var/log]` allows a file of that name, and `/var/log/*` those in the folder alone; most likely all that is below it is meant. */
function folderHint(path: string, { patterns }: Allowed): string {
  const folder = patterns
    .map((pattern) => pattern.replace(/(?:\/\*?)+$/, ""))
    .find((pattern) => pattern !== "" && path.startsWith(`${pattern}/`));
  return folder === undefined
    ? ""
    : ` (for all that is in the folder, write ${JSON.stringify(`${folder}/**`)} in allow)`;
}

/** One folder level of a pattern, with its text where that is known (a pattern with braces has none). */
interface Level {
  readonly segment: Segment;
  readonly text: string | undefined;
}

function levelsOf(glob: Glob): readonly Level[] {
  const texts = glob.pattern
    .split("/")
    .filter((text, index, all) => text !== "" && text !== "." && !(text === "**" && all[index - 1] === "**"));
  const isAligned = !/[{}]/.test(glob.pattern) && texts.length === glob.segments.length;
  return glob.segments.map((segment, index) => ({ segment, text: isAligned ? texts[index] : undefined }));
}

/**
 * Is every path that `inner` matches matched by `outer`? May say no where the answer is yes, never the reverse. Only the last `**` is
 * backtracked, so the time is at most outer × inner: `allow` and variables may come from an untrusted status.
 */
function covers(outer: readonly Level[], inner: readonly Level[]): boolean {
  let [at, next] = [0, 0];
  let star: { readonly at: number; next: number } | undefined;
  for (let narrow = inner[next]; narrow !== undefined; narrow = inner[next]) {
    const wide = outer[at];
    if (wide?.segment.kind === "any-depth") star = { at: ++at, next };
    else if (wide !== undefined && coversLevel(wide, narrow)) [at, next] = [at + 1, next + 1];
    else if (star === undefined) return false;
    else [at, next] = [star.at, ++star.next];
  }
  return outer.slice(at).every(({ segment }) => segment.kind === "any-depth");
}

function coversLevel(wide: Level, narrow: Level): boolean {
  if (narrow.segment.kind === "any-depth") return false;
  if (wide.text === "*") return true;
  if (narrow.segment.kind === "literal") {
    return wide.segment.kind === "literal"
      ? wide.segment.name === narrow.segment.name
      : wide.segment.kind === "wild" && wide.segment.matches(narrow.segment.name);
  }
  return wide.text !== undefined && wide.text === narrow.text;
}
