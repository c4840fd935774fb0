import { z } from "zod";

const FIELDS_MAX = 32;
const VALUE_CHARACTERS_MAX = 4096;
const DEPTH_MAX = 8;
/** Keys of the JSON envelope, which static fields may not use. */
export const ENVELOPE_FIELDS = ["time", "ip", "path", "offset", "line"];

/** Each value is a string, or a list or object of any JSON values. */
export type StaticFields = Readonly<Record<string, unknown>>;

/** A top-level number or boolean is an error, so that `version: 2` in a fleet file is coerced to a string. */
const valueField = z.unknown().superRefine((value, context) => {
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  if (typeof value === "string") {
    if (value.length > VALUE_CHARACTERS_MAX) refuse(`${VALUE_CHARACTERS_MAX} or less characters`);
  } else if (typeof value !== "object" || value === null) {
    context.addIssue({ code: "invalid_type", expected: "string", input: value });
  } else {
    const expected = expectedOfNested(value, DEPTH_MAX);
    if (expected !== undefined) refuse(expected);
    else if (JSON.stringify(value).length > VALUE_CHARACTERS_MAX)
      refuse(`at most ${VALUE_CHARACTERS_MAX} characters of JSON`);
  }
});

export const staticFields = z.record(z.string(), valueField).superRefine((fields, context) => {
  const names = Object.keys(fields);
  if (names.length > FIELDS_MAX) {
    context.addIssue({ code: "custom", message: `at most ${FIELDS_MAX} fields (found ${names.length})` });
  }
  for (const name of names) {
    const message = ENVELOPE_FIELDS.includes(name)
      ? `a name other than ${ENVELOPE_FIELDS.join(", ")}`
      : `a name of 1 to 64 characters of a-z A-Z 0-9 _ . - @`;
    if (ENVELOPE_FIELDS.includes(name) || !/^[\w.@-]{1,64}$/.test(name)) {
      context.addIssue({ code: "custom", path: [name], message });
    }
  }
});

/** Returns a copy with `change` applied to every string value, at any depth. Keys and numbers are unchanged. */
export function mapStrings<Value>(value: Value, change: (text: string) => string): Value {
  if (typeof value === "string") return change(value) as Value;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((inner) => mapStrings(inner, change)) as Value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, mapStrings(inner, change)]),
  ) as Value;
}

/** The string values, at any depth. */
export function stringsIn(value: unknown): readonly string[] {
  if (typeof value === "string") return [value];
  return typeof value === "object" && value !== null ? Object.values(value).flatMap(stringsIn) : [];
}

function expectedOfNested(value: unknown, levelsLeft: number): string | undefined {
  if (typeof value === "number" && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER))
    return "numbers up to 2^53 - 1: write larger ones as strings, so that they keep their digits";
  if (typeof value !== "object" || value === null) return undefined;
  if (levelsLeft === 0) return `at most ${DEPTH_MAX} levels of lists and objects`;
  return Object.values(value)
    .map((inner) => expectedOfNested(inner, levelsLeft - 1))
    .find((expected) => expected !== undefined);
}
