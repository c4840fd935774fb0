import {
  type Document,
  isAlias,
  isCollection,
  isScalar,
  type Node,
  Scalar,
  visit,
  type YAMLParseError,
} from "yaml";
import { readingsOfGrouped } from "./coerce.ts";
import { codePointName, missingSpaceHint } from "./syntax-hints.ts";

/** A YAML error with its character offset and a suggested fix. It never quotes values, which may be passwords. */
export interface YamlIssue {
  readonly offset: number;
  readonly sentence: string;
}

const OPENING_QUOTES = /^[“”„‟«»‘’‚‛]/;
const CLOSING_QUOTES = /[“”„‟«»‘’‚‛]$/;
/** Zero-width characters at either end of a scalar. Some languages need them inside words. */
const INVISIBLE =
  /^[\u00ad\u200b-\u200f\u202a-\u202e\u2060\ufeff]|[\u00ad\u200b-\u200f\u202a-\u202e\u2060\ufeff]$/;

const ALIAS = 'a value that starts with * is a YAML alias: put it in quotes, as in "*.log"';

const TAG = "a value that starts with ! is a YAML tag: put it in quotes";
const TAB = "tabs are not allowed in indentation: use spaces";
/** The parser errors that invisible indentation can cause. */
const LAYOUT_ERRORS: readonly YAMLParseError["code"][] = [
  "UNEXPECTED_TOKEN",
  "BAD_INDENT",
  "MISSING_CHAR",
  "MULTILINE_IMPLICIT_KEY",
  "BLOCK_AS_IMPLICIT_KEY",
];

/** Detects `password: !abc`, which YAML parses as an empty string with the tag `!abc`. */
export function unknownTag(document: Document.Parsed, text: string): YamlIssue | undefined {
  const warning = document.warnings.find(
    ({ code, pos: [offset] }) =>
      code === "TAG_RESOLVE_FAILED" && /^!(?!!)/.test(text.slice(offset, offset + 2)),
  );
  if (warning === undefined) return undefined;
  return { offset: warning.pos[0], sentence: TAG };
}

/** Finds the first duplicate key in any mapping. */
export function duplicateKey(document: Document.Parsed): YamlIssue | undefined {
  let first: YamlIssue | undefined;
  visit(document, {
    Map: (_, { items }) => {
      const names = new Set<unknown>();
      for (const { key } of items) {
        if (!isScalar(key)) continue;
        const [offset = 0] = key.range ?? [];
        if (names.has(key.value) && (first === undefined || offset < first.offset)) {
          const [name] = /^[\w.-]{0,100}/.exec(String(key.value)) ?? [];
          first = { offset, sentence: `duplicate field "${name}": remove one` };
        }
        names.add(key.value);
      }
    },
  });
  return first;
}

/** Detects unresolved aliases, typographic quotes and invisible characters, which the parser accepts. */
export function valueIssue(node: Node, document: Document): string | undefined {
  if (isAlias(node)) {
    if (node.resolve(document) !== undefined) return undefined;
    return ALIAS;
  }
  if (!isScalar(node)) return undefined;
  const { source = "" } = node;
  if (node.type !== Scalar.PLAIN) return undefined;
  if (OPENING_QUOTES.test(source) && CLOSING_QUOTES.test(source))
    return `the typographic quotes ${source.at(0)} and ${source.at(-1)} do not quote a value in YAML: replace them with "`;
  const [invisible] = INVISIBLE.exec(source) ?? [];
  return invisible === undefined ? undefined : invisibleSentence(invisible);
}

function invisibleSentence(char: string): string {
  return `found an invisible character (${codePointName(char)}): delete it`;
}

/** Detects `10.000`, which YAML parses as 10. */
export function groupedNumber(node: Node): string | undefined {
  if (!isScalar(node) || typeof node.value !== "number" || node.source === undefined) return undefined;
  const readings = readingsOfGrouped(node.source);
  return readings === undefined ? undefined : `the number ${node.source} is ambiguous: write ${readings}`;
}

/** Rewords a parser error as advice on what to write. */
export function describeYamlError(error: YAMLParseError, text: string, document: Document.Parsed): YamlIssue {
  const directive = document.warnings.find(({ code }) => code === "BAD_DIRECTIVE");
  if (directive !== undefined) {
    const sentence = "a line that starts with % is a YAML directive: put the text in quotes";
    return { offset: directive.pos[0], sentence };
  }
  const unseen = unseenIndentation(error, text, document);
  if (unseen !== undefined) return unseen;
  const [offset] = error.pos;
  const at = (sentence: string): YamlIssue => ({ offset, sentence });
  const char = text[offset] ?? "";
  switch (error.code) {
    case "BAD_SCALAR_START":
      return at(`a value cannot start with ${char}: put it in quotes`);
    case "BAD_ALIAS":
      return at(ALIAS);
    case "TAB_AS_INDENT":
      return at(TAB);
    case "BAD_DQ_ESCAPE":
      return at(`invalid escape sequence: write \\\\ for a backslash in double quotes, or use single quotes`);
    case "BAD_INDENT":
      return at(
        error.message.startsWith("Flow")
          ? "a [ or { before this line is not closed"
          : "the indentation does not match the other fields at this level",
      );
    case "UNEXPECTED_TOKEN":
      return at("unexpected text after the value: put the whole value in one pair of quotes");
    case "MULTIPLE_DOCS":
      return at("a second YAML document starts here (---), expected one per file");
    case "NON_STRING_KEY":
      return at(
        "a value that starts with { is a YAML mapping: put it in quotes, or replace the template placeholder",
      );
    case "MISSING_CHAR":
    case "MULTILINE_IMPLICIT_KEY":
    case "BLOCK_AS_IMPLICIT_KEY":
      return lineIssue(error, text, document);
    case "TAG_RESOLVE_FAILED":
      return at(TAG);
    default:
      // The parser's own message may quote the text.
      return at(`syntax error (${error.code}): put values with special characters in quotes`);
  }
}

/** Detects a tab, or a byte order mark from concatenated files, in the indentation of the error's lines. */
function unseenIndentation(
  { code, pos: [start, end] }: YAMLParseError,
  text: string,
  document: Document,
): YamlIssue | undefined {
  if (!LAYOUT_ERRORS.includes(code)) return undefined;
  const lineStart = text.slice(0, start).lastIndexOf("\n") + 1;
  const lineEnd = `${text}\n`.indexOf("\n", end);
  const found = /^( *)([\t\ufeff])(?=[^\S\n]*[^\s#])/m.exec(text.slice(lineStart, lineEnd));
  if (found === null) return undefined;
  const [, blanks = "", char = ""] = found;
  const offset = lineStart + found.index + blanks.length;
  if (char !== "\t") return { offset, sentence: invisibleSentence(char) };
  return allowsTabAt(document, offset) ? undefined : { offset, sentence: TAB };
}

/** Tabs are allowed in flow collections, quoted scalars and block scalars. */
function allowsTabAt(document: Document, offset: number): boolean {
  let isAllowed = false;
  visit(document, {
    Node: (_, node) => {
      const [start = 0, end = 0] = node.range ?? [];
      const isEnclosed = isCollection(node) ? node.flow : isScalar(node) && node.type !== Scalar.PLAIN;
      if (isEnclosed && start < offset && offset < end) isAllowed = true;
    },
  });
  return isAllowed;
}

/** These parser errors have many causes, so inspect the line to find out which. */
function lineIssue(error: YAMLParseError, text: string, document: Document): YamlIssue {
  const [offset] = error.pos;
  const quote = openQuote(document, text);
  if (quote !== undefined) {
    return { offset: quote, sentence: `the quote ${text[quote]} that opens here is never closed` };
  }
  const lineStart = text.lastIndexOf("\n", offset - 1) + 1;
  const [line = ""] = text.slice(lineStart).split("\n", 1);
  const spaceHint = missingSpaceHint(line);
  if (spaceHint !== undefined) return { offset: lineStart + line.search(/\S/), sentence: spaceHint };
  if (error.code !== "BLOCK_AS_IMPLICIT_KEY")
    return { offset, sentence: 'missing colon, expected "name: value"' };
  const sentence = /:\s/.test(text.slice(offset, lineStart + line.length))
    ? 'a value that contains ": " must be in quotes'
    : "the indentation of this line or the next does not match the surrounding lines";
  return { offset, sentence };
}

/** The offset of a quote that is still open at the end of the file. */
function openQuote(document: Document, text: string): number | undefined {
  let found: number | undefined;
  visit(document, {
    Scalar: (_, { type, range }) => {
      if (!range || (type !== Scalar.QUOTE_DOUBLE && type !== Scalar.QUOTE_SINGLE)) return;
      const [start, end] = range;
      if (end >= text.trimEnd().length && (end === start + 1 || text[end - 1] !== text[start])) found = start;
    },
  });
  return found;
}
