import {
  compilePattern,
  type LinearPattern,
  type Meter,
  rangeOf,
} from "../../../base/patterns/linear-pattern.ts";
import {
  ATTRIBUTES_PREFIX,
  type Condition,
  type FieldTest,
  isLevelTest,
  LEVEL_FIELD,
  LINE_FIELD,
  PATH_FIELD,
} from "../../../conf/collect/conditions.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { LEVELS } from "../../../conf/collect/levels.ts";
import { uncolored } from "../framing/color-codes.ts";
import { STREAM_NAMES } from "../framing/types.ts";
import { isMetadataName } from "./container-metadata.ts";
import { valueAt } from "./dotted-name.ts";
import type { LogRecord } from "./log-record.ts";
import { compileLevelNumber } from "./normalize/core-fields.ts";

const DECIMAL = /^[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?$/i;

export type Predicate = (record: LogRecord) => boolean;

/** Throws PatternError. */
export function compileCondition(condition: Condition, entry: Entry, meter: Meter): Predicate {
  const hasLevel = compileLevelTest(condition[LEVEL_FIELD], entry);
  const tests = Object.entries(condition)
    .filter(([, test]) => !isLevelTest(test))
    .map(([name, test]) => ({
      name,
      isMetadata: isMetadataName(entry, name),
      textOf: compileField(name, entry),
      passes: compileTest(test, meter),
    }));
  return (record) => {
    for (const { name, isMetadata, textOf, passes } of tests) {
      if (name === LINE_FIELD && isFragment(record)) return false;
      const text = textOf(record);
      // If the line failed to parse, a field is unknown rather than missing.
      if (!passes(text) || (text === undefined && !isMetadata && record.parseError !== undefined))
        return false;
    }
    return hasLevel?.(record) ?? true;
  };
}

/** Returns a function that gives a record's value of this field, as text. */
export function compileField(name: string, entry: Entry): (record: LogRecord) => string | undefined {
  if (!isMetadataName(entry, name)) return (record) => fieldText(record, name);
  // A line must not be able to supply its own labels.
  return ({ origin }) => textAt(origin.metadata, name) ?? textAt(origin.fields, name);
}

/** Whether the record has only some of its line, so that `@line` is unknown. */
export function isFragment({ part, isTruncated }: LogRecord): boolean {
  return part !== undefined || isTruncated;
}

/** A record without a level fails the test. */
function compileLevelTest(test: FieldTest | undefined, entry: Entry): Predicate | undefined {
  if (!isLevelTest(test)) return undefined;
  const lowest = LEVELS[test.atLeast ?? "trace"];
  const limit = test.below === undefined ? Number.POSITIVE_INFINITY : LEVELS[test.below];
  const levelNumberOf = compileLevelNumber(entry);
  return (record) => {
    const number = levelNumberOf(record);
    return number >= lowest && number < limit;
  };
}

/** A static field wins over a parsed one, and that over an attribute of the message. */
function fieldText(record: LogRecord, name: string): string | undefined {
  const { origin, message, stamp, stream, fields } = record;
  if (name === LINE_FIELD) return record.toString();
  if (name === PATH_FIELD) return origin.path;
  if (name === "stream" && stamp.start < stamp.end) return STREAM_NAMES[stream];
  if (message !== undefined && name.startsWith(ATTRIBUTES_PREFIX))
    return textAt(message.attributes, name.slice(ATTRIBUTES_PREFIX.length));
  return textAt(origin.fields, name) ?? fields?.textAt(name) ?? textAt(message?.attributes, name);
}

/** A list or an object is tested as JSON, like a parsed one. */
function textAt(object: unknown, name: string): string | undefined {
  const value = valueAt(object, name) ?? undefined;
  return value === undefined || typeof value === "string" ? value : JSON.stringify(value);
}

/** Values are compared as text, whatever their type in the line. A number in the config is compared by its value. */
function compileTest(test: FieldTest, meter: Meter): (text: string | undefined) => boolean {
  if (typeof test !== "object" || Array.isArray(test)) {
    const values = [test].flat();
    const texts = new Set<string | undefined>(values.map(String));
    const numbers = new Set(values.filter((value) => typeof value === "number"));
    return (text) =>
      texts.has(text) ||
      texts.has(uncoloredText(text) ?? text) ||
      (numbers.size > 0 && numbers.has(numberOf(text)));
  }
  const { min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY, exists = true } = test;
  const hasRange = test.min !== undefined || test.max !== undefined;
  const patterns = [test.pattern ?? []].flat().map((one) => compilePattern(one));
  const forbidden = test.notPattern === undefined ? undefined : compilePattern(test.notPattern);
  const mayBeMissing = !exists || (forbidden !== undefined && Object.keys(test).length === 1);
  const matches = (pattern: LinearPattern, text: string) => {
    if (pattern.test(rangeOf(text), meter)) return true;
    const plain = uncoloredText(text);
    return plain !== undefined && pattern.test(rangeOf(plain), meter);
  };
  return (text) => {
    if (text === undefined) return mayBeMissing;
    const number = hasRange ? numberOf(text) : 0;
    if (!(exists && number >= min && number <= max)) return false;
    for (const pattern of patterns) if (!matches(pattern, text)) return false;
    return forbidden === undefined || !matches(forbidden, text);
  };
}

function uncoloredText(text: string | undefined): string | undefined {
  const plain = text?.includes("\x1b") ? uncolored(rangeOf(text)) : undefined;
  return plain?.bytes.toString("utf8", 0, plain.end);
}

function numberOf(text: string | undefined): number {
  return text !== undefined && DECIMAL.test(text) ? Number(text) : Number.NaN;
}
