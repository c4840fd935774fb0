import { readingsOfGrouped } from "./coerce.ts";
import { NESTING_MAX, TOO_DEEP } from "./nesting.ts";
import { codePointName } from "./syntax-hints.ts";

/** The first syntax error in a JSON text. */
export interface JsonError {
  /** 0-based, in characters. */
  readonly offset: number;
  readonly line: number;
  readonly column: number;
  readonly reason: string;
}

/** A string, number, literal or punctuation character (RFC 8259). */
const TOKEN =
  /"(?:[ !#-[\]-\uffff]|\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4}))*"|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?(?![\w.])|(?:true|false|null)(?!\w)|[[\]{}:,]/y;
const SPACE = /[ \t\n\r]*/y;

interface Frame {
  readonly kind: "list" | "object";
  readonly names: Set<string>;
}

type Wanted = "value" | "value-or-end" | "name" | "name-or-end" | "colon" | "comma-or-end" | "nothing";

const WANTED_TEXT: Readonly<Record<Wanted, string>> = {
  value: "a value",
  "value-or-end": "a value or ]",
  name: "a field name in double quotes",
  "name-or-end": "a field name in double quotes or }",
  colon: "a colon",
  "comma-or-end": "a comma or the closing bracket",
  nothing: "the end of the input",
};

const COMMA_TOO_MANY = ": remove the trailing comma";

/**
 * Validates JSON and locates the first error, which `JSON.parse` often cannot. Also rejects duplicate keys, ambiguous
 * numbers such as 10.000, and excessive nesting.
 */
export function findJsonError(text: string): JsonError | undefined {
  const frames: Frame[] = [];
  let wanted: Wanted = "value";
  let at = skipSpace(text, 0);
  while (at < text.length) {
    TOKEN.lastIndex = at;
    const token = TOKEN.exec(text)?.[0];
    if (token === undefined) {
      const { offset, reason } = syntaxIssueAt(text, at, WANTED_TEXT[wanted]);
      return errorAt(text, offset, reason);
    }
    const step = advance(frames, wanted, token);
    if (step.error !== undefined) return errorAt(text, at, step.error);
    wanted = step.wanted;
    at = skipSpace(text, at + token.length);
  }
  return wanted === "nothing"
    ? undefined
    : errorAt(text, text.length, `unexpected end of input, expected ${WANTED_TEXT[wanted]}`);
}

interface Step {
  readonly wanted: Wanted;
  readonly error?: string;
}

function advance(frames: Frame[], wanted: Wanted, token: string): Step {
  const top = frames.at(-1);
  const unexpected = { wanted, error: `found ${token.slice(0, 40)}, expected ${WANTED_TEXT[wanted]}` };
  const after: Step = { wanted: frames.length > 0 ? "comma-or-end" : "nothing" };
  switch (wanted) {
    case "nothing":
      return unexpected;
    case "colon":
      return token === ":" ? { wanted: "value" } : unexpected;
    case "comma-or-end":
      if (token === ",") return { wanted: top?.kind === "list" ? "value" : "name" };
      return token === (top?.kind === "list" ? "]" : "}") ? close(frames) : unexpected;
    case "name":
    case "name-or-end":
      if (token === "}" && wanted === "name-or-end") return close(frames);
      if (token === "}") return { wanted, error: `${unexpected.error}${COMMA_TOO_MANY}` };
      if (!token.startsWith('"')) return unexpected;
      if (top?.names.has(token)) return { wanted, error: `duplicate field ${token}` };
      top?.names.add(token);
      return { wanted: "colon" };
    case "value":
    case "value-or-end":
      if (token === "]" && wanted === "value-or-end") return close(frames);
      if (token === "[" || token === "{") return open(frames, token);
      if (token === "]" && top?.kind === "list")
        return { wanted, error: `${unexpected.error}${COMMA_TOO_MANY}` };
      return /^[\]}:,]/.test(token) ? unexpected : { ...after, ...groupedNumber(token) };
    default:
      return wanted satisfies never;
  }
}

function open(frames: Frame[], token: "[" | "{"): Step {
  if (frames.length === NESTING_MAX) return { wanted: "nothing", error: TOO_DEEP };
  frames.push({ kind: token === "[" ? "list" : "object", names: new Set() });
  return { wanted: token === "[" ? "value-or-end" : "name-or-end" };
}

function close(frames: Frame[]): Step {
  frames.pop();
  return { wanted: frames.length > 0 ? "comma-or-end" : "nothing" };
}

function skipSpace(text: string, from: number): number {
  SPACE.lastIndex = from;
  SPACE.exec(text);
  return SPACE.lastIndex;
}

/** `10.000` parses as 10, but probably means ten thousand. */
function groupedNumber(token: string): Pick<Step, "error"> {
  const readings = /^\d+\.000$/.test(token) ? readingsOfGrouped(token) : undefined;
  return readings === undefined ? {} : { error: `the number ${token} is ambiguous, expected ${readings}` };
}

function errorAt(text: string, offset: number, reason: string): JsonError {
  const before = text.slice(0, offset);
  const lineStart = before.lastIndexOf("\n") + 1;
  const [line = ""] = text.slice(lineStart).split("\n", 1);
  return {
    offset,
    line: before.split("\n").length,
    column: offset - lineStart + 1,
    reason: withQuotesHint(reason, line),
  };
}

interface SyntaxIssue {
  /** 0-based, in characters. */
  readonly offset: number;
  readonly reason: string;
}

const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const TYPOGRAPHIC_QUOTES = /[“”„‟]/;

/** Describes the text at `offset`, where no valid token begins. */
function syntaxIssueAt(text: string, offset: number, wanted: string): SyntaxIssue {
  const char = String.fromCodePoint(text.codePointAt(offset) ?? 0);
  if (char === '"') return stringIssue(text, offset);
  const found = (what: string): SyntaxIssue => ({ offset, reason: `found ${what}, expected ${wanted}` });
  if (/^(?:\/\/|\/\*|#)/.test(text.slice(offset, offset + 2)))
    return found("a comment (JSON does not allow comments)");
  // Name unusual whitespace and zero-width characters, which the user cannot see.
  if (/[\s\p{Cc}\p{Cf}]/u.test(char)) return found(`the invisible character ${codePointName(char)}`);
  return found(/^[\w.+-]{1,40}/.exec(text.slice(offset, offset + 40))?.[0] ?? JSON.stringify(char));
}

/** Finds the error in the string that opens at `start`. */
function stringIssue(text: string, start: number): SyntaxIssue {
  for (let at = start + 1; at < text.length; at++) {
    const char = text[at] ?? "";
    if (char === "\n") break;
    if (char < " ") {
      const escaped = JSON.stringify(char).slice(1, -1);
      return { offset: at, reason: `found ${codePointName(char)} in a string, expected ${escaped}` };
    }
    if (char !== "\\") continue;
    ESCAPE.lastIndex = at;
    const known = ESCAPE.exec(text)?.[0];
    if (known === undefined) {
      const found = `\\${String.fromCodePoint(text.codePointAt(at + 1) ?? 0x20)}`.trim();
      return { offset: at, reason: `found the invalid escape sequence ${found}, expected \\${found}` };
    }
    at += known.length - 1;
  }
  return { offset: start, reason: "found an unterminated string, expected a closing quote" };
}

/** Mentions typographic quotes on the line, because they cause errors far from where they are. */
function withQuotesHint(reason: string, line: string): string {
  const quote = TYPOGRAPHIC_QUOTES.exec(line)?.[0];
  return quote === undefined
    ? reason
    : `${reason}; the line contains the typographic quote ${quote}: replace it with "`;
}
