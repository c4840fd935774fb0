import type { AgentConfig } from "../agent/config.ts";
import { foreignNotation, needlessVariable } from "../path-notations.ts";
import type { FileEntry } from "./entry.ts";

/** A class of characters in a pattern, `[a-z]`, where no `\` stands before it. */
const CLASS = /(?<!\\)\[([^\]]*)\]/g;
/** Fewer characters are a class more often than a word: `[Ee]rror`. A single letter or digit needs none: `App [1]` is a name. */
const WORD_CHARACTERS_MIN = 3;
const SINGLE = /^[\p{L}\p{N}]$/u;

/** What in an entry's path is valid, and most likely matches nothing that was meant; clauses. */
export function pathSlips(path: string, notationIn = foreignNotation): readonly string[] {
  const slips: string[] = [];
  const blank = path.slice(path.trimEnd().length);
  if (blank !== "") {
    slips.push(`the path ends with ${JSON.stringify(blank)}, so that only files whose names end so match`);
  }
  const foreign = notationIn(path.trimEnd());
  if (foreign !== undefined) slips.push(foreign);
  const words = [...path.matchAll(CLASS)]
    .filter(([, characters = ""]) => isWord(characters))
    .map(([word]) => word);
  if (words.length > 0) {
    const word = words[0] as string;
    slips.push(
      `${JSON.stringify(word)} in the path stands for one of these characters; for a name with brackets in it write ` +
        JSON.stringify(escapeBrackets(path)),
    );
  }
  return slips;
}

/** A clause for a path that is meant for the journal. */
export function journalFiles({ path }: Pick<FileEntry, "path">): readonly string[] {
  if (!/^\/(?:var|run)\/log\/journal(?:\/|$)/.test(path)) return [];
  return [
    'the files of the systemd journal are binary, and have no lines: in place of "path" write "journal": {}',
  ];
}

/** The same of the patterns that the agent's file allows; sentences. */
export function allowSlips({ allow }: Pick<AgentConfig, "allow">): readonly string[] {
  const notationIn = (pattern: string) => needlessVariable(pattern) ?? foreignNotation(pattern);
  return allow.flatMap((pattern) =>
    pathSlips(pattern, notationIn).map((slip) => `Option allow has ${JSON.stringify(pattern)}: ${slip}`),
  );
}

/**
 * Patterns of `include` and `exclude` that look like paths of files: other programs call so what we call `path` and `excludePaths`.
 * Clauses.
 */
export function pathsAmongPatterns({
  path,
  include,
  exclude,
}: Pick<FileEntry, "path" | "include" | "exclude">) {
  // What two levels of the entry's own path begin is no text that its lines are likely to have.
  const [root = ""] = /^\/[^/]+\/[^/]+/.exec(path) ?? [];
  const isPath = (pattern: string) => root !== "" && pattern.startsWith(root);
  const slips = (field: string, instead: string, patterns: readonly string[]) =>
    patterns
      .filter(isPath)
      .map(
        (pattern) =>
          `field "${field}" is about the text of records, and ${JSON.stringify(pattern)} looks like a file: files are ${instead}`,
      );
  return [
    ...slips("exclude", 'left out by "excludePaths"', exclude),
    ...slips("include", 'named by "path"', include),
  ];
}

/** The pattern that matches the name with these brackets. */
export function escapeBrackets(path: string): string {
  return path.replace(/(?<!\\)\[/g, "\\[");
}

/** People write classes in order, and no character twice: `[abc]`, `[0-9]`. */
function isWord(characters: string): boolean {
  if (SINGLE.test(characters)) return true;
  if (characters.length < WORD_CHARACTERS_MIN || /^[!^]|[-\\]/.test(characters)) return false;
  const sorted = [...new Set(characters.toLowerCase())].sort().join("");
  return sorted !== characters.toLowerCase();
}
