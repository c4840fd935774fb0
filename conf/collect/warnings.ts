import type { AgentConfig } from "../agent/config.ts";
import type { Entry, FileEntry } from "./entry.ts";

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

/** What was found in a path, and what is to be said of it. */
type Notation = readonly [found: RegExp, problem: (found: string) => string];

/** `$HOSTNAME`, `%{host}`, `$(hostname)`, `{{ host }}`: variables of shells, templates and other log shippers. */
const VARIABLE = /\{\{.*?\}\}|%\{[^{}]*\}|\$\([^()]*\)|(?<=[/._-])\$[A-Za-z_]\w*/;
const OWN_VARIABLE = /(?<!\$)\$\{[^{},]*\}/;

const isText = (found: string) => `${JSON.stringify(found)} in the path is plain text`;

/** Each is valid in a pattern, and an entry with it would wait for its file for ever. The first that is found is told. */
const NOTATIONS: readonly Notation[] = [
  [/[\u200b-\u200f\u2060\ufeff]/, () => "the path has an invisible character in it: type the path anew"],
  [
    // An absolute path behind a comma, a blank or the dash of a YAML list.
    /[,;:\s][-\s]*\/(?=[\w.*])/,
    () => "the path looks like several, and is one pattern: write each by itself, or a choice as {a,b}",
  ],
  [VARIABLE, (found) => `${isText(found)}: write a variable as \${hostname}`],
  [
    /(?<![$\\])\{[A-Za-z_]\w*\}/,
    (found) => `${isText(found)}, with its braces: write a variable as \${hostname}, and a choice as {a,b}`,
  ],
  [/%[YmdHMSjbB](?![0-9A-Fa-f])/, (found) => `${isText(found)}: write * for a date, or ? for each digit`],
  [
    /\\[.dws]|\([^()/]*\|[^()/]*\)|\$$/,
    (found) =>
      `${JSON.stringify(found)} belongs to a regular expression, and the path is a glob: write it as "*.log" or "{a,b}.log"`,
  ],
];

/** A clause about what in a path is the notation of another program. */
export function foreignNotation(path: string): string | undefined {
  for (const [pattern, problem] of NOTATIONS) {
    const [found] = pattern.exec(path) ?? [];
    if (found !== undefined) return problem(found);
  }
  return undefined;
}

/** A clause about a variable, of whatever notation, where there are none. */
export function needlessVariable(path: string): string | undefined {
  const [found] = OWN_VARIABLE.exec(path) ?? VARIABLE.exec(path) ?? [];
  return found === undefined ? undefined : `${isText(found)}: only a collect config has variables`;
}

/** `/debug/i`, as JavaScript, Perl and sed write a pattern with its flags. */
const DELIMITED = /^\/(.+)\/([gimsuxy]+)$/s;
const GROUP_REFERENCE = /\$\d|\$\{\w+\}|\\\d/;
/** What no program calls a field, and people write around the name of one. */
const ODD_FIELD = /^field:(?:[$<["'{.]|.*\$\{)/;

/** What in an entry's rules for lines is valid, and most likely finds nothing; clauses. */
export function ruleSlips({ include, exclude, redact, key }: Entry): readonly string[] {
  const patterns = { include, exclude, redact: redact.map(({ pattern }) => pattern) };
  const slips = Object.entries(patterns).flatMap(([field, written]) =>
    written.filter((pattern) => DELIMITED.test(pattern)).map((pattern) => delimited(field, pattern)),
  );
  const referring = redact.find(({ replacement }) => GROUP_REFERENCE.test(replacement));
  if (referring !== undefined) {
    const shown = JSON.stringify(referring.replacement);
    slips.push(
      `field "redact" has the replacement ${shown}, which is written as it is: it refers to no groups`,
    );
  }
  if (ODD_FIELD.test(key)) {
    const name = JSON.stringify(key.slice("field:".length));
    slips.push(
      `field "key" looks for a field that is called ${name}, expected a name alone, as in "field:user"`,
    );
  }
  return slips;
}

/** Names of units that no unit can have, because several stand in one text; clauses. */
export function filterSlips({ journal }: Entry): readonly string[] {
  return (journal?.units ?? [])
    .filter((unit) => /[\s,]/.test(unit))
    .map((unit) => {
      const meant = JSON.stringify(unit.split(/[\s,]+/).filter(Boolean));
      return `field "journal.units" has ${JSON.stringify(unit)}, which is the name of no unit: write ${meant}`;
    });
}

function delimited(field: string, pattern: string): string {
  const [, body = "", flags = ""] = DELIMITED.exec(pattern) ?? [];
  const known = [...new Set(flags)].filter((flag) => "ims".includes(flag)).join("");
  const meant = JSON.stringify(known === "" ? body : `(?${known})${body}`);
  return `field "${field}" has ${JSON.stringify(pattern)}, whose slashes are part of the pattern: write ${meant}`;
}
