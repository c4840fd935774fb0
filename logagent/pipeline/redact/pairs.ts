// Finds a name and a value that are printed as two items: `('Cookie', 'a')`, Node's `['Host', 'a', 'Cookie', 'b']`,
// the arguments `['login', '--password', 'a']`, `{name: 'Cookie', value: 'a'}`, and Erlang's `{<<"cookie">>,<<"a">>}`.
import { closingQuote } from "../parse/escapes.ts";
import type { JsonNode } from "../parse/json-scanner.ts";
import { valueSpan } from "../parse/json-tree.ts";
import type { Span } from "../parse/span.ts";
import { lastParts, namesPattern } from "./field-names.ts";

export const PAIR_NAME_BYTES_MAX = 128;
/** Only this much on each side of a pair is inspected, which keeps the cost linear. If it isn't enough, the value is masked. */
const CONTEXT_BYTES = 256;
const LESS_THAN = 0x3c;
const QUOTES = "\"'`";
const ITEM = String.raw`\s*[bu]?(?:'[^'\\]*'|"[^"\\]*"|<<"[^"\\]*">>)`;

// The text before a name
const endsWithNameKey = endsWith(String.raw`\b(?:name|key)["']?\s*(?:=>|[:=])\s*`);
/** Node indents the rows of a long list, and each row may be a record. */
const endsAtItemStart = endsWith(String.raw`[\[({,]\s*|\s\s`);
/** The start of a row, whose quoted cells may have brackets. */
const CSV_CELLS = /^(?:(?:"[^"]*"|[\w.:-]*),)+$/;
const LIST_START = /[[({]|\s\s/;
const endsWithOddItems = endsWith(String.raw`[\[({]${ITEM},(?:${ITEM},${ITEM},)*\s*`);

// The text after a name and its comma
const VALUE_KEY = /^\s*["']?values?["']?\s*(?:=>|[:=])\s*/i;
/** A string, a list, a number, or a wrapper such as `Some("a")`. */
const VALUE_START = /^\s*(?=[bu]?["'`]|<<|[[{]|-?\d|[\w.]*\()/;
const EVEN_ITEMS_AFTER = new RegExp(String.raw`^${ITEM},${ITEM}(?:,${ITEM},${ITEM})*\s*[\])}]`);

/** Matches a quoted name and the comma after it, or the arrow of an Erlang map. As in a key, `cookie` covers `Set-Cookie`. */
export function pairPattern(names: readonly string[]): string {
  const name = String.raw`(?:[\w.-]*[.-])?${namesPattern(lastParts(names))}`;
  return `(?:[bu]|<<)?["']${name}["'](?:,|>>,|>> ?=>)`;
}

/** The value for the match of {@link pairPattern} at [nameStart, nameEnd), or undefined if the name starts no pair. */
export function pairedValue(
  span: Span,
  nameStart: number,
  nameEnd: number,
): readonly [number, number] | undefined {
  const before = textAt(span, nameStart - CONTEXT_BYTES, nameStart);
  const after = textAt(span, nameEnd, nameEnd + CONTEXT_BYTES);
  const hasNameKey = endsWithNameKey(before);
  const [gap] = (hasNameKey ? VALUE_KEY : VALUE_START).exec(after) ?? [];
  if (gap === undefined) return undefined;
  if (!hasNameKey && !startsPair(before, textAt(span, nameStart, nameEnd), after)) return undefined;
  const start = nameEnd + gap.length;
  const end = itemEnd(span, start);
  const [opening = ""] = /^(?:[bu]|<<)?["'`]/.exec(after.slice(gap.length)) ?? [];
  const closing = opening === '<<"' ? '">>' : opening.slice(-1);
  const isClosed = textAt(span, end - closing.length, end) === closing;
  const from = start + opening.length;
  return [from, Math.max(from, isClosed ? end - closing.length : end)];
}

/** The pairs among the children of a JSON array or object. */
export function jsonPairs(json: Span, { kind, children }: JsonNode): { name: string; value: JsonNode }[] {
  const words = children.map((child) => wordOf(json, child));
  const memberIndex = (key: RegExp) => words.findIndex((word, index) => index % 2 === 0 && key.test(word));
  const pairAt = (nameIndex: number, valueIndex: number) => {
    const name = words[nameIndex];
    const value = children[valueIndex];
    return name && value ? [{ name, value }] : [];
  };
  if (kind === "array")
    return words.flatMap((word, index) => {
      const isAtNamePosition = index % 2 === 0 && words.length % 2 === 0;
      return isAtNamePosition || word.startsWith("--") ? pairAt(index, index + 1) : [];
    });
  const nameKey = memberIndex(/^(?:name|key)$/i);
  const valueKey = memberIndex(/^values?$/i);
  return nameKey === -1 || valueKey === -1 ? [] : pairAt(nameKey + 1, valueKey + 1);
}

/** The text of a string that can be a name. Empty for other values, such as the sentence "wrong password". */
function wordOf(json: Span, node: JsonNode): string {
  if (node.kind !== "string" || node.end - node.start > PAIR_NAME_BYTES_MAX) return "";
  const text = valueSpan(json, node).toString();
  return /[\s/]/.test(text) ? "" : text;
}

function startsPair(before: string, quotedName: string, after: string): boolean {
  if (quotedName.endsWith("=>")) return true;
  if (!endsAtItemStart(before)) return false;
  // A row of CSV, or a sentence
  if (before.length < CONTEXT_BYTES && !LIST_START.test(before)) return false;
  if (before.length < CONTEXT_BYTES && CSV_CELLS.test(before)) return false;
  if (/["']--/.test(quotedName)) return true;
  // In a list of pairs, a name has an even number of items before it, and an odd number after it.
  return !endsWithOddItems(before) && !EVEN_ITEMS_AFTER.test(after);
}

/** An item extends to the next comma or the end of its list, because Python's `pprint` splits a long string into several. */
function itemEnd({ bytes, end }: Span, start: number): number {
  let last = start;
  let depth = 0;
  // Erlang prints a binary that is not text as `<<1,2>>`.
  const [openers, closers] = bytes[start] === LESS_THAN ? ["<", ">"] : ["[({", "])}"];
  for (let at = start; at < end; at++) {
    const character = String.fromCharCode(bytes[at]!);
    if (depth === 0 && ",])}".includes(character)) break;
    if (openers.includes(character)) depth += 1;
    else if (closers.includes(character)) depth -= 1;
    else if (QUOTES.includes(character)) at = closingQuote(bytes, at + 1, end, bytes[at]);
    if (at === -1) return end;
    if (character > " ") last = at + 1;
  }
  return last;
}

function textAt({ bytes, start, end }: Span, from: number, to: number): string {
  return bytes.toString("latin1", Math.max(start, from), Math.min(end, to));
}

/** A lookbehind reads the text once, backwards. A pattern that ends in `$` would be tried at every position. */
function endsWith(source: string): (text: string) => boolean {
  const pattern = new RegExp(`(?<=${source})`, "iy");
  return (text) => {
    pattern.lastIndex = text.length;
    return pattern.test(text);
  };
}
