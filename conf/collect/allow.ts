import { compileGlob, escapeGlob, type Glob, GlobError, type Segment } from "../../base/patterns/glob.ts";
import { shownValue } from "../schema/field-issues.ts";
import type { FileEntry, JournalEntry } from "./entry.ts";
import { JOURNAL_DIRECTORY_DEFAULT } from "./inputs/journal.ts";
import type { EntryCheck } from "./parse-config.ts";

/** An agent's `allow` option. */
interface Allowed {
  readonly patterns: readonly string[];
}

/**
 * Rejects an entry whose glob could match a file outside `allow`. The glob must be provably contained in one allowed
 * pattern, component by component. Symlink targets are checked separately, on the open descriptor.
 */
export function insideAllow(allow: Allowed): EntryCheck<FileEntry> {
  const isInside = coverOf(allow);
  return ({ path }) => {
    const result = isInside(path);
    if (result instanceof GlobError) return { refusal: `the path cannot be used: ${result.why}` };
    if (result) return {};
    const expected = `expected a path inside ${allow.patterns.join(" or ")}`;
    return {
      refusal: `the path is not inside allow, ${expected}${folderHint(path, allow)}`,
      isOutsideAllow: true,
    };
  };
}

/** The same check for a journal. `journalctl` picks the files, so everything below the folder must be allowed. */
export function journalInsideAllow(allow: Allowed): EntryCheck<JournalEntry> {
  const isInside = coverOf(allow);
  return ({ journal: { directory = JOURNAL_DIRECTORY_DEFAULT } }) => {
    const files = `${escapeGlob(directory.replace(/\/+$/, ""))}/**`;
    const result = isInside(files);
    const subject = `the journal's folder ${shownValue(directory)}`;
    if (result instanceof GlobError) return { refusal: `${subject} cannot be used: ${result.why}` };
    if (result) return {};
    const fix = `add ${JSON.stringify(files)} to allow in the agent's file`;
    return {
      refusal: `${subject} is not inside allow, which is ${allow.patterns.join(" and ")}: ${fix}`,
      isOutsideAllow: true,
    };
  };
}

/** Cached, because `logctl plan` checks each entry separately against the same `allow`. */
const compiled = new WeakMap<Allowed["patterns"], readonly (readonly Level[])[]>();

/** Returns a test for whether everything that a glob matches is allowed. */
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

/** Suggests `/var/log/**` if `allow` has `/var/log` (a single file) or `/var/log/*` (one level). */
function folderHint(path: string, { patterns }: Allowed): string {
  const folder = patterns
    .map((pattern) => pattern.replace(/(?:\/\*?)+$/, ""))
    .find((pattern) => pattern !== "" && path.startsWith(`${pattern}/`));
  return folder === undefined
    ? ""
    : ` (for all that is in the folder, write ${JSON.stringify(`${folder}/**`)} in allow)`;
}

/** One component of a glob. `text` is undefined for patterns with braces. */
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
 * Whether `outer` matches every path that `inner` does. It may give false negatives, but no false positives. Only the
 * last `**` backtracks, so it takes O(outer × inner): `allow` and variables may come from an untrusted status.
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
