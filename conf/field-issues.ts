import type { z } from "zod";
import { missingBlank } from "./missing-blank.ts";
import { nearestHint } from "./nearest.ts";
import { ourWordFor } from "./other-names.ts";
import { fieldNamesAt } from "./schema-fields.ts";
import { numberHint, unitOfField } from "./spelled-number.ts";
import { readBoolean, readWord } from "./spelled-value.ts";

/** What is wrong with one field, as a clause that names it and gives the expected and the actual value. */
export interface FieldIssue {
  /** Where; for an unknown field its own name is the last step. */
  readonly path: readonly PropertyKey[];
  readonly sentence: string;
}

/** Longest piece of a bad value that is repeated in a message, in characters. */
const SHOWN_VALUE_CHARACTERS_MAX = 80;

export type Parsed<Value> =
  | { readonly kind: "valid"; readonly value: Value }
  | { readonly kind: "invalid"; readonly issues: readonly FieldIssue[] };

/**
 * `input` by the schema, or the schema's complaints in our words: zod's own speak of its types, not of the fields. `otherNames`: fields
 * that would have chosen another schema, and that a typo may stand for.
 */
export function parseFields<Value>(
  schema: z.ZodType<Value>,
  input: unknown,
  otherNames: readonly string[] = [],
): Parsed<Value> {
  const result = schema.safeParse(input);
  if (result.success) return { kind: "valid", value: result.data };
  const issues = result.error.issues.flatMap((issue): FieldIssue[] => {
    if (issue.code === "unrecognized_keys") {
      const known = [...fieldNamesAt(schema, issue.path), ...(issue.path.length === 0 ? otherNames : [])];
      return issue.keys.map((key) => ({
        path: [...issue.path, key],
        sentence: `unknown field "${fieldName([...issue.path, key])}"${nearestHint(key, known)}`,
      }));
    }
    return [{ path: issue.path, sentence: sentenceOf(issue, input) }];
  });
  return { kind: "invalid", issues };
}

/** `sink.brokers[1]`; the empty path is "the value". */
export function fieldName(path: readonly PropertyKey[]): string {
  return path.reduce<string>(
    (name, step) =>
      typeof step === "number" ? `${name}[${step}]` : name === "" ? String(step) : `${name}.${String(step)}`,
    "",
  );
}

/** A value as a person would name it: `"abc"`, `3`, `null`, `a list`, `an object`. */
export function shownValue(value: unknown): string {
  if (Array.isArray(value)) return "a list";
  if (typeof value === "object" && value !== null) return "an object";
  const text = JSON.stringify(value) ?? String(value);
  return text.length > SHOWN_VALUE_CHARACTERS_MAX ? `${text.slice(0, SHOWN_VALUE_CHARACTERS_MAX)}…` : text;
}

function sentenceOf(issue: z.core.$ZodIssue, input: unknown): string {
  const actual = valueAt(input, issue.path);
  const subject = issue.path.length === 0 ? "the value" : `field "${fieldName(issue.path)}"`;
  if (actual === undefined) return `${subject} is missing, expected ${expected(issue)}`;
  if (isSecretField(issue.path)) return `${subject} is not usable, expected ${expected(issue)}`;
  const isTextForObject = typeof actual === "string" && isObjectWanted(issue);
  const object = isTextForObject ? objectAround(issue.path, actual) : undefined;
  if (object !== undefined) return `${subject} is ${shownValue(actual)}, expected an object: write ${object}`;
  const slip = isTextForObject ? missingBlank(actual) : undefined;
  // What stands there may be a password.
  if (slip !== undefined) return `${subject} is one word, expected ${expected(issue)}: ${slip}`;
  const hint = spellingHint(issue, actual);
  return `${subject} is ${shownValue(actual)}, expected ${expected(issue)}${hint === undefined ? "" : `: write ${hint}`}`;
}

/** Whether a field holds what no message may show. */
export function isSecretField(path: readonly PropertyKey[]): boolean {
  return /password|secret/i.test(String(path.at(-1) ?? ""));
}

/** The right spelling of a value whose meaning is plain, or of each of its two meanings. */
function spellingHint(issue: z.core.$ZodIssue, actual: unknown): string | undefined {
  if (issue.code === "invalid_type" && issue.expected === "string") return hostWithPort(actual);
  if (typeof actual !== "string") return undefined;
  if (issue.code === "invalid_value") {
    const words = issue.values.map(String);
    const word = ourWordFor(actual, words) ?? readWord(actual, words);
    return words.includes(word) ? JSON.stringify(word) : undefined;
  }
  if (issue.code !== "invalid_type") return undefined;
  if (issue.expected === "boolean") return readBoolean(actual)?.toString();
  const isNumber = issue.expected === "number" || issue.expected === "int";
  return isNumber ? numberHint(actual, unitOfField(String(issue.path.at(-1)))) : undefined;
}

/** `"multiline": "java"` and `"redact": ["password"]` have one meaning each. */
function objectAround(path: readonly PropertyKey[], text: string): string | undefined {
  const field = path.findLast((step) => typeof step === "string");
  const asPattern = field === "redact" ? "pattern" : "start";
  const name = field === "multiline" && /^\w+$/.test(text) ? "preset" : asPattern;
  return field === "redact" || field === "multiline" ? JSON.stringify({ [name]: text }) : undefined;
}

/** YAML makes a field of `kafka: 9092`. */
function hostWithPort(value: unknown): string | undefined {
  if (typeof value !== "object" || value === null || Array.isArray(value)) return undefined;
  const [[host, port] = [], ...others] = Object.entries(value);
  return typeof port === "number" && others.length === 0 ? `"${host}:${port}"` : undefined;
}

function isObjectWanted(issue: z.core.$ZodIssue): boolean {
  return issue.code === "invalid_type" && issue.expected === "object";
}

function expected(issue: z.core.$ZodIssue): string {
  switch (issue.code) {
    case "invalid_type":
      return TYPE_NAMES[issue.expected] ?? issue.expected;
    case "invalid_value":
      return `one of ${issue.values.map((value) => JSON.stringify(value)).join(", ")}`;
    case "too_small":
      return `${issue.minimum} or more${unitOf(issue.origin)}`;
    case "too_big":
      return `${issue.maximum} or less${unitOf(issue.origin)}`;
    default:
      return issue.message;
  }
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: "a string",
  number: "a number",
  int: "a whole number",
  boolean: "true or false",
  array: "a list",
  object: "an object",
};

function unitOf(origin: string): string {
  if (origin === "string") return " characters";
  return origin === "array" ? " items" : "";
}

function valueAt(input: unknown, path: readonly PropertyKey[]): unknown {
  let value = input;
  for (const step of path) {
    if (typeof value !== "object" || value === null) return undefined;
    value = (value as Record<PropertyKey, unknown>)[step];
  }
  return value;
}
