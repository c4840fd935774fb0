// `parse.decode` and `parse.expandKeys`, which change the structure of a parsed line.
import type { Meter } from "../../../base/patterns/linear-pattern.ts";
import { LINE_FIELD } from "../../../conf/collect/conditions.ts";
import type { DecodeRule } from "../../../conf/collect/parse/parse-field.ts";
import { ByteWriter, Text } from "../encode/byte-writer.ts";
import { convertTypes } from "./convert.ts";
import {
  copied,
  type DecodedObject,
  isObject,
  Leaf,
  leavesOf,
  objectIn,
  type Reading,
  writeDecoded,
} from "./decoded-value.ts";
import { Fields, type Parser } from "./fields.ts";
import { JSON_DEPTH_MAX } from "./json-scanner.ts";
import { Span } from "./span.ts";

type Rule = DecodeRule & { readonly read: Parser | undefined };

/** For parsing the line into objects and serializing it again. */
const STEPS_PER_BYTE = 8;

const CONTROL_CHARACTERS: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** Shared by all rules, because a string's fields are copied before the next one is parsed. */
let innerFields: Fields | undefined;

/** The keys that were used instead of each taken key of an object. With `count`, a line of equal keys takes linear time. */
const collisions = new WeakMap<DecodedObject, Map<string, { count: number; readonly keys: string[] }>>();

/**
 * Rewrites the line with the objects in place, so that later stages see a single JSON line. `lineParser` reads a
 * line in another format.
 */
export function withDecoding(
  { json, lineParser }: { readonly json: Parser; readonly lineParser: Parser | undefined },
  { rules, expandKeys }: { readonly rules: readonly Rule[]; readonly expandKeys: boolean },
  droppedNames: readonly string[],
): Parser {
  const out = new ByteWriter();
  const rewritten = new Text();
  const readsFailures = rules.some(({ field, fallback }) => fallback || field === LINE_FIELD);
  const parseLine: Parser = lineParser
    ? (line, fields, meter) => lineParser(line, fields, meter) ?? convertTypes(fields)
    : json;
  const ruleKeys = new Set(rules.flatMap(({ field }) => field.split(".")));
  const isRuleKey = (key: string) => key.split(".").every((part) => ruleKeys.has(part));
  return (line, fields, meter, rewriter) => {
    const error = parseLine(line, fields, meter);
    if (error !== undefined && !readsFailures) return error;
    meter.spend((line.end - line.start) * STEPS_PER_BYTE * (rules.length + 1));
    const isParsed = error === undefined;
    const text = new Span(line.bytes, line.start, line.end);
    const reading = { rewriter, isRuleKey };
    const own = !isParsed
      ? Object.create(null)
      : lineParser
        ? objectOf(fields, text, reading)
        : objectIn(fields.parsedSpanOf(text), reading);
    if (own === undefined) return error;
    const root = expandKeys ? expanded(own) : own;
    if (!applyRules(root, rules, { line: text, isParsed, meter, reading }) && !(expandKeys && isParsed))
      return error;
    for (const name of droppedNames) dropCollided(root, name);
    out.clear();
    writeDecoded(out, root);
    rewritten.moveTo(out.bytes, 0, out.length);
    rewritten.mayHaveColors = false;
    const isPartial = isParsed && fields.isPartial;
    const tooLarge = json(rewritten, fields, meter);
    // If the result is too deep or too wide, a failure would exempt the line's own fields from filters and `dropFields`.
    if (tooLarge !== undefined) return rewriter === undefined ? parseLine(line, fields, meter) : tooLarge;
    fields.isPartial = isPartial;
    fields.isRewritten = true;
    return undefined;
  };
}

function objectOf(fields: Fields, line: Span, reading: Reading): DecodedObject {
  const root: DecodedObject = Object.create(null);
  for (const [path, leaf] of leavesOf(fields, line, reading)) put(root, path, leaf, false);
  return root;
}

interface Line {
  readonly line: Span;
  readonly isParsed: boolean;
  readonly meter: Meter;
  readonly reading: Reading;
}

/** Changes `root` in place. Returns false if no rule applies. */
function applyRules(
  root: DecodedObject,
  rules: readonly Rule[],
  { line, isParsed, meter, reading }: Line,
): boolean {
  let isChanged = false;
  for (const rule of rules) {
    const { field, target = field, overwrite = false, remove } = rule;
    if (rule.copy) {
      // A deep copy, because a later rule may change either value.
      const value = copied(root[field]);
      if (value === undefined) continue;
      put(root, [target], value, overwrite);
      isChanged = true;
      continue;
    }
    const path = field.split(".");
    const isFallback: boolean = rule.fallback === true && !isParsed && !isChanged;
    const text: unknown = isFallback || field === LINE_FIELD ? new Leaf(line, reading) : valueAt(root, path);
    if (!(text instanceof Leaf && text.isString)) continue;
    if (rule.unescape) {
      // The result has no place in the line, so an entry can't have both this rule and `redact`.
      const escaped = text.span.toString();
      put(root, path, new Leaf(new Span(Buffer.from(unescaped(escaped))), reading), true);
      isChanged ||= escaped.includes("\\");
      continue;
    }
    const parsed = parsedBy(rule, text.span, meter, reading);
    if (parsed === undefined) continue;
    const object = rule.expandKeys ? expanded(parsed) : parsed;
    isChanged = true;
    if (isFallback) put(root, path, text, true);
    if (remove !== undefined)
      for (const key in root) if (remove.includes(key === field ? "field" : "others")) delete root[key];
    // A pattern's fields join an object that exists, but a JSON object takes its place.
    if (rule.read !== undefined && target !== field)
      merge(root, target === "" ? [] : target.split("."), object, overwrite);
    else if (target !== "") put(root, target.split("."), object, overwrite || target === field);
    else for (const [key, value] of Object.entries(object)) put(root, [key], value, overwrite);
  }
  return isChanged;
}

/** A pattern must match the whole string, because the rest of it could be lost. */
function parsedBy({ read }: Rule, text: Span, meter: Meter, reading: Reading): DecodedObject | undefined {
  if (read === undefined) return objectIn(text, reading);
  innerFields ??= new Fields();
  const value = new Text();
  value.moveTo(text.bytes, text.start, text.end);
  return read(value, innerFields, meter) === undefined && !innerFields.isPartial
    ? objectOf(innerFields, text, reading)
    : undefined;
}

/** Copies `source` into `target`, and nests its keys with dots. A key with an empty part stays whole, and so does one that is too deep. */
function expanded(
  source: DecodedObject,
  target: DecodedObject = Object.create(null),
  level = 0,
): DecodedObject {
  for (const [key, value] of Object.entries(source)) {
    const parts = key.split(".");
    const path = parts.includes("") || level + parts.length > JSON_DEPTH_MAX ? [key] : parts;
    if (isObject(value) && level < JSON_DEPTH_MAX)
      expanded(value, path.reduce(objectAt, target), level + path.length);
    else put(target, path, value, false);
  }
  return target;
}

/** The object at a key, which is created if necessary. */
function objectAt(parent: DecodedObject, key: string): DecodedObject {
  const known = parent[key];
  if (isObject(known)) return known;
  const created: DecodedObject = Object.create(null);
  put(parent, [key], created, false);
  return created;
}

function unescaped(text: string): string {
  return text.replace(/\\(?:u([\da-fA-F]{4})|(.))/gs, (_, code: string | undefined, character: string) =>
    code === undefined
      ? (CONTROL_CHARACTERS[character] ?? character)
      : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

function merge(
  root: DecodedObject,
  path: readonly string[],
  object: DecodedObject,
  overwrite: boolean,
): void {
  const known = valueAt(root, path);
  if (!isObject(known)) put(root, path, object, overwrite);
  else
    for (const [key, value] of Object.entries(object))
      if (isObject(value)) merge(known, [key], value, overwrite);
      else put(known, [key], value, overwrite);
}

function valueAt(root: DecodedObject, path: readonly string[]): unknown {
  return path.reduce<unknown>((outer, key) => (isObject(outer) ? outer[key] : undefined), root);
}

/** Without `overwrite`, a key that is taken gets another name. */
function put(
  object: DecodedObject,
  [wanted = "", ...rest]: readonly string[],
  value: unknown,
  overwrite: boolean,
): void {
  const known = object[wanted];
  if (rest.length > 0 && isObject(known)) {
    put(known, rest, value, overwrite);
    return;
  }
  const key = overwrite ? wanted : freeKey(object, wanted);
  object[key] = rest.reduceRight(
    (inner, name) => Object.assign(Object.create(null), { [name]: inner }),
    value,
  );
}

/** `a`, `_a`, `_a_2` and so on, as in the record. */
function freeKey(object: DecodedObject, wanted: string): string {
  if (!(wanted in object)) return wanted;
  const byKey = collisions.getOrInsertComputed(object, () => new Map());
  const used = byKey.getOrInsertComputed(wanted, () => ({ count: 0, keys: [] }));
  for (;;) {
    used.count += 1;
    const key = used.count === 1 ? `_${wanted}` : `_${wanted}_${used.count}`;
    if (key in object) continue;
    used.keys.push(key);
    return key;
  }
}

/** A name in `dropFields` also covers the values that lost it in a collision, which later stages can't recognize. */
function dropCollided(root: DecodedObject, name: string): void {
  const drop = (object: unknown, [first = "", ...rest]: readonly string[], hasCollided: boolean): void => {
    if (!isObject(object)) return;
    for (const key of [first, ...(collisions.get(object)?.get(first)?.keys ?? [])]) {
      const isRenamed = hasCollided || key !== first;
      if (rest.length > 0) drop(object[key], rest, isRenamed);
      else if (isRenamed) delete object[key];
    }
  };
  drop(root, name.split("."), false);
}
