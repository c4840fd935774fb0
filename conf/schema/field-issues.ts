import type { z } from "zod";
import { redactName, redactValue } from "../../base/text/redact.ts";
import { numberHint, readBoolean, readWord, unitOfField } from "./coerce.ts";
import { fieldNamesAt } from "./schema-fields.ts";
import { isOneSlipAway, nearestHint, ourWordFor } from "./suggestions.ts";
import { missingBlank } from "./syntax-hints.ts";

/** What is wrong with one field, as a clause that names it and gives the expected and the actual value. */
export interface FieldIssue {
  /** Where; for an unknown field its own name is the last step. */
  readonly path: readonly PropertyKey[];
  readonly sentence: string;
  readonly isUnknownField?: true;
}

/** Longest piece of a bad value that is repeated in a message, in characters. */
const SHOWN_VALUE_CHARACTERS_MAX = 80;

export type Parsed<Value> =
  | { readonly kind: "valid"; readonly value: Value }
  | { readonly kind: "invalid"; readonly issues: readonly FieldIssue[] };

export interface ParseFieldsOptions {
  /** Fields that would have chosen another schema, and that a typo may stand for. */
  readonly otherNames?: readonly string[];
  /** The input holds credentials. A typo can move one into any key or value, so messages redact both. */
  readonly hasSecrets?: boolean;
}

/** `input` by the schema, or the schema's complaints in our words: zod's own speak of its types, not of the fields. */
export function parseFields<Value>(
  schema: z.ZodType<Value>,
  input: unknown,
  { otherNames = [], hasSecrets = false }: ParseFieldsOptions = {},
): Parsed<Value> {
  const result = schema.safeParse(input);
  if (result.success) return { kind: "valid", value: result.data };
  const issues = result.error.issues.flatMap((issue): FieldIssue[] => {
    if (issue.code === "unrecognized_keys") {
      const known = [...fieldNamesAt(schema, issue.path), ...(issue.path.length === 0 ? otherNames : [])];
      return issue.keys.map((key) => {
        const path = [...issue.path, key];
        const name = hasSecrets ? shownKey(key, { value: valueAt(input, path), known }) : key;
        return {
          path,
          isUnknownField: true,
          sentence: `unknown field "${fieldName([...issue.path, name])}"${keyHint(name, known)}`,
        };
      });
    }
    return [{ path: issue.path, sentence: sentenceOf(issue, { input, hasSecrets }) }];
  });
  return { kind: "invalid", issues };
}

/**
 * An unknown key of a file that holds credentials. YAML reads both `{password:hunter2}` and the end of `{password: hun,ter2}` as a key
 * without a value, so such a key is shown only if it begins with a known name, or with a typo of one.
 */
export function shownKey(
  key: string,
  { value, known }: { readonly value: unknown; readonly known: readonly string[] },
): string {
  const [word = ""] = /^[\w.-]*/.exec(key) ?? [];
  if (value !== null || known.some((name) => isOneSlipAway(name, word))) return redactName(key);
  return "***";
}

function keyHint(key: string, known: readonly string[]): string {
  const slip = missingBlank(key);
  return slip === undefined ? nearestHint(key, known) : `: ${slip}`;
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

function sentenceOf(
  issue: z.core.$ZodIssue,
  { input, hasSecrets }: { readonly input: unknown; readonly hasSecrets: boolean },
): string {
  const written = valueAt(input, issue.path);
  const actual = hasSecrets && typeof written === "string" ? redactValue(written) : written;
  const path = hasSecrets ? shownPath(issue.path, written) : issue.path;
  const subject = path.length === 0 ? "the value" : `field "${fieldName(path)}"`;
  if (actual === undefined) return `${subject} is missing, expected ${expected(issue)}`;
  if (isSecretField(issue.path)) return `${subject} is not usable, expected ${expected(issue)}`;
  const isTextForObject = typeof actual === "string" && isObjectWanted(issue);
  const object = isTextForObject ? objectAround(issue.path, actual) : undefined;
  if (object !== undefined) return `${subject} is ${shownValue(actual)}, expected an object: write ${object}`;
  const slip = isTextForObject ? missingBlank(actual) : undefined;
  // What stands there may be a password.
  if (slip !== undefined) return `${subject} is one word, expected ${expected(issue)}: ${slip}`;
  // No pattern can tell a bare password from another word.
  const mayBeSecret = isTextForObject || (path[0] === "variables" && typeof actual === "string");
  if (hasSecrets && mayBeSecret) return `${subject} is a string, expected ${expected(issue)}`;
  const hint = spellingHint(issue, actual);
  return `${subject} is ${shownValue(actual)}, expected ${expected(issue)}${hint === undefined ? "" : `: write ${hint}`}`;
}

/** The names of variables are keys that the user chooses, so {@link shownKey} applies to them. */
function shownPath(path: readonly PropertyKey[], value: unknown): readonly PropertyKey[] {
  const [section, name] = path;
  if (section !== "variables" || typeof name !== "string") return path;
  return [section, shownKey(name, { value, known: [] })];
}

/** Whether a field is a password. */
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
  const isPort = typeof port === "number" && port <= 65_535 && !isSecretField([host ?? ""]);
  return isPort && others.length === 0 ? `"${redactValue(`${host}:${port}`)}"` : undefined;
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
