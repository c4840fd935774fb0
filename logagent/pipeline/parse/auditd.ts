import { FIELDS_MAX } from "../../../conf/collect/parse/parse-field.ts";
import { type Fields, type Parser, STRING, TOO_MANY_FIELDS } from "./fields.ts";
import { type FieldNaming, ShapeTree } from "./shapes.ts";

const { raw } = String;
const HEADER =
  /(?:node=(?<node>[^ ]+) )?type=(?<type>[^ ]+) msg=audit\((?<timestamp>\d+\.\d+):(?<serial>\d+)\):?/dy;
/** SELinux's decision has no keys. These names are those of libauparse. */
const DECISION = /avc: +(?<seresult>denied|granted) +\{ (?<seperms>[\w ]*) \} +for\b/dy;

// With `log_format = ENRICHED`, the byte 0x1d precedes the fields that auditd adds.
const BLANKS = /[\0- ]*/y;
/** Old versions of PAM write `(hostname=?, addr=?, terminal=cron res=success)`. */
const KEY = /\(?[\w[\]-]+=/y;
/** There are no escapes: a value with a quote in it is written in hex. */
const QUOTED = /"[^"]*"/y;
const BRACED = /\{ [^{}]* \}/y;
const WORD = /[^\0- ]*/y;
const NEXT_WORD = new RegExp(raw` +(?!${KEY.source})[^\0- ]+`, "y");
const NESTED_START = "msg='";

/**
 * Parses a record of Linux's audit.log. The pairs that a program puts inside `msg='…'` become fields too. Words that
 * belong to no key become `message`.
 */
export function auditdParser(naming: Omit<FieldNaming, "pathOf">): Parser {
  const shapes = new ShapeTree({
    pathOf: (key) => [key.toString()],
    typeOf: (name) => naming.typeOf(name) ?? (name === "serial" ? "integer" : undefined),
  });
  return (line, fields) => {
    // In Latin-1, an index into the text is also one into the bytes.
    const text = line.bytes.toString("latin1", line.start, line.end);
    const items: Item[] = [];
    const bodyStart = readGroups(HEADER, text, 0, items);
    if (bodyStart === 0) return "the line does not start with type=… msg=audit(…)";
    const problem = readBody(text, bodyStart, items);
    if (problem !== undefined) return problem;
    fields.begin(line, shapes);
    return items.every((item) => addField(fields, item, line.start)) ? undefined : TOO_MANY_FIELDS;
  };
}

interface Item {
  readonly name: string;
  /** Absent if the name is not taken from the line. */
  readonly keyStart?: number;
  readonly start: number;
  readonly end: number;
}

/** Appends to `items`. Returns the reason if the text is malformed. */
function readBody(text: string, start: number, items: Item[], { isNested = false } = {}): string | undefined {
  let isInParentheses = false;
  for (let at = skip(BLANKS, text, start); at < text.length; at = skip(BLANKS, text, at)) {
    if (items.length > FIELDS_MAX) return TOO_MANY_FIELDS;
    if (!isNested && text.startsWith(NESTED_START, at)) {
      const from = at + NESTED_START.length;
      const enriched = text.indexOf("\x1d", from);
      // The program's text may contain apostrophes, and is the last field that the kernel writes.
      const close = text.lastIndexOf("'", enriched === -1 ? text.length : enriched);
      if (close < from) return `the quote at byte ${from} is not closed`;
      const problem = readBody(text.slice(0, close), from, items, { isNested: true });
      if (problem !== undefined) return problem;
      at = close + 1;
      continue;
    }
    const value = skip(KEY, text, at);
    if (value === at) {
      at = readWithoutKey(text, at, items);
      continue;
    }
    const keyStart = text[at] === "(" ? at + 1 : at;
    const name = text.slice(keyStart, value - 1);
    isInParentheses ||= keyStart > at;
    if (text[value] === '"') {
      at = skip(QUOTED, text, value);
      if (at === value) return `the quote at byte ${value + 1} is not closed`;
      items.push({ name, keyStart, start: value + 1, end: at - 1 });
      continue;
    }
    // shadow-utils writes `op=adding user`.
    at = name === "op" ? wordsEnd(text, value) : Math.max(skip(BRACED, text, value), skip(WORD, text, value));
    const hasPunctuation = isInParentheses && text[at - 1] === (at === text.length ? ")" : ",");
    items.push({ name, keyStart, start: value, end: hasPunctuation ? at - 1 : at });
  }
  return undefined;
}

/** Returns the end of what it has read. */
function readWithoutKey(text: string, start: number, items: Item[]): number {
  const decisionEnd = readGroups(DECISION, text, start, items);
  if (decisionEnd > start) return decisionEnd;
  const end = wordsEnd(text, start);
  items.push({ name: "message", start, end });
  return end;
}

/** Appends the named groups of a match at `at`. Returns the end of the match, or `at` if there is none. */
function readGroups(pattern: RegExp, text: string, at: number, items: Item[]): number {
  pattern.lastIndex = at;
  const groups = pattern.exec(text)?.indices?.groups;
  if (groups === undefined) return at;
  for (const [name, range] of Object.entries(groups))
    if (range !== undefined) items.push({ name, start: range[0], end: range[1] });
  return pattern.lastIndex;
}

/** The end of the last word before the next key. */
function wordsEnd(text: string, start: number): number {
  let end = skip(WORD, text, start);
  for (let next = skip(NEXT_WORD, text, end); next > end; next = skip(NEXT_WORD, text, end)) end = next;
  return end;
}

function skip(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : at;
}

/** Returns false if there are too many fields. */
function addField(fields: Fields, { name, keyStart, start, end }: Item, lineStart: number): boolean {
  const index = fields.add(Buffer.from(name), 0, name.length, 0);
  if (index === -1) return false;
  if (keyStart === undefined) fields.setKey(lineStart, lineStart);
  else fields.setKey(lineStart + keyStart, lineStart + keyStart + name.length);
  fields.set(index, STRING, lineStart + start, lineStart + end);
  return true;
}
