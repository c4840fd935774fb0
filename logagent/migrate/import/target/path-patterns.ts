// Regular expressions for paths, as globs.
import { compileGlob, escapeGlob, expandBraces, matchesAny } from "../../../../base/patterns/glob.ts";
import { compilePattern, rangeOf } from "../../../../base/patterns/linear-pattern.ts";
import { EXCLUDED_PATTERNS_MAX } from "../../../../conf/collect/inputs/file.ts";
import { globsOverlap, matchesAllOf } from "./wildcards.ts";

const GLOBS_MAX = 32;
/** Each dot that can be a slash doubles the spellings. */
const SPELLINGS_MAX = 256;
/** `\d+` becomes a glob for each length up to this limit. */
const DIGITS_MAX = 10;
const ATOM = /(\\.|\[[^\]]+\]|.)(\{\d\d?\}|[*+]\??|\?)?/g;
const INNERMOST_GROUP = /(?<!\\)\((?:\?:)?((?:\\.|[^()\\])*)\)(\?)?(?![*+{])/;

/** The globs for the paths that contain a match. A single dot matches no slash. Undefined if globs can't express it. */
export function globsOfPattern(pattern: string): string[] | undefined {
  const globs: string[] = [];
  const pending = [pattern];
  for (const one of pending) {
    const group = INNERMOST_GROUP.exec(one);
    if (group !== null) {
      const choices = [...(group[1] ?? "").split("|"), ...(group[2] ? [""] : [])];
      pending.push(...choices.map((choice) => one.replace(INNERMOST_GROUP, () => choice)));
    } else
      for (const choice of one.split("|")) {
        const found = globsOfSequence(choice);
        if (found === undefined) return undefined;
        globs.push(...found);
      }
    if (Math.max(pending.length, globs.length) > GLOBS_MAX) return undefined;
  }
  return [...new Set(globs)];
}

/** Like {@link globsOfPattern}, but a dot also matches a slash if that selects further files of `glob`. */
export function globsWithin(pattern: string, glob: string): string[] | undefined {
  const mayBeDirectory = (start: string) =>
    !start.endsWith("/") && (globsOfPattern(`${start}/`)?.some((one) => globsOverlap(one, glob)) ?? true);
  let spellings = [""];
  for (const [token] of pattern.matchAll(ATOM)) {
    spellings = spellings.flatMap((start) =>
      token === "." && mayBeDirectory(start) ? [`${start}.`, `${start}/`] : start + token,
    );
    if (spellings.length > SPELLINGS_MAX) return undefined;
  }
  const [plain, ...slashed] = spellings.map(globsOfPattern);
  const further = slashed
    .flatMap((globs) => globs ?? [])
    .filter((one) => !/\/(\/|$)/.test(one) && globsOverlap(one, glob));
  const globs = plain && [...new Set([...plain, ...further])];
  return globs && globs.length <= EXCLUDED_PATTERNS_MAX ? globs : undefined;
}

/** Which of a glob's files the pattern matches. `some` if that is not certain. */
export function matchedFiles(pattern: string, glob: string): "all" | "none" | "some" {
  const globs = globsOfPattern(pattern);
  if (globs === undefined || glob.includes("${")) return "some";
  const compiled = globs.flatMap((one) => compileGlob(one, { dot: true }));
  if (matchesAllOf(glob, (path) => matchesAny(compiled, path))) return "all";
  // Unlike `?`, a dot also matches a slash.
  return globs.some((one) => globsOverlap(one.replace(/(?<!\\)\?(?!\*)/g, "{?,/}"), glob)) ? "some" : "none";
}

/** Whether a valid pattern, which need not have globs, is certain to match every file of `glob`. */
export function matchesEveryFile(pattern: string, glob: string): boolean {
  // A newline stands for the text of each wildcard, and only `.*` may match it. These constructs would see it too.
  if (/\\[^\Wdw]|\[\^|\[:|\(\?(?!:|i[:)])|\n/.test(pattern)) return false;
  const widened = pattern.replace(ATOM, (token) => (token.startsWith(".*") ? "(?s:.*)" : token));
  const compiled = compilePattern(widened);
  return expandBraces(glob.replace(/\$\{\w+\}/g, "*")).every((one) =>
    compiled.test(
      rangeOf(one.replace(/\\(.)|\*\*\/|\[[^\]]*\]|[*?]/g, (_, escaped?: string) => escaped ?? "\n")),
    ),
  );
}

function globsOfSequence(pattern: string): string[] | undefined {
  const body = pattern.replace(/^\^?\.\*|^\^|(?<!\\)(\.\*)?\$$|(?<!\\)\.\*$/g, "");
  let globs = [""];
  for (const [, atom = "", quantifier = ""] of body.matchAll(ATOM)) {
    const choices = globsOfAtom(atom, quantifier);
    if (choices === undefined || globs.length > GLOBS_MAX) return undefined;
    globs = globs.flatMap((start) => choices.map((choice) => start + choice));
  }
  const ends = /(?<!\.\*)\$$/.test(pattern) ? [""] : ["*", "*/**/*"];
  return globs.flatMap((glob) => {
    const start = /^\^(?!\.\*)/.test(pattern) ? "" : glob.startsWith("/") ? "/**" : "/**/*";
    // The pattern applies to the whole path, so `^name` matches nothing.
    if (start === "" && !glob.startsWith("/")) return [];
    return ends.map((end) => start + glob + (glob.endsWith("*") ? end.slice(1) : end));
  });
}

function globsOfAtom(atom: string, quantifier: string): string[] | undefined {
  const one = characterGlob(atom);
  if (one === undefined) return undefined;
  if (quantifier === "") return [one];
  if (quantifier === "?") return [one, ""];
  if (quantifier.startsWith("{")) return [one.repeat(Number(quantifier.slice(1, -1)))];
  const least = quantifier.startsWith("+") ? one : "";
  if (one === "?") return atom === "." ? [`${least}*`, "*/**/*"] : [`${least}*`];
  return one === "[0-9]"
    ? Array.from({ length: DIGITS_MAX }, (_, more) => least + one.repeat(more))
    : undefined;
}

function characterGlob(atom: string): string | undefined {
  if (/^(\.|\[\^\\?\/\])$/.test(atom)) return "?";
  if (atom === "\\d") return "[0-9]";
  if (/^\\\W$/.test(atom)) return escapeGlob(atom.slice(1));
  return /^(\[[\w.-]+\]|[^\\()[\]{}*+?|^$])$/.test(atom) ? atom : undefined;
}
