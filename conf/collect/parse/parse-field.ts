import { z } from "zod";
import { invariant } from "../../../base/invariant.ts";
import {
  type Compiled,
  type Expression,
  FIELD_TYPES,
  grokExpression,
  regexExpression,
} from "./expressions.ts";
import { PATTERN_PRESETS, type PatternPresetName } from "./presets.ts";

/** A line with more fields fails to parse. Elasticsearch has the same default limit for an index. */
export const FIELDS_MAX = 1000;
const EXPRESSIONS_MAX = 16;
const EXPRESSION_CHARACTERS_MAX = 4096;
const PARSERS = ["preset", "pattern", "grok", "columns"] as const;
/** The formats whose lines name their own fields. */
const KEYED_PRESETS = ["json", "logfmt", "auditd"] as const;
const PRESETS = [...KEYED_PRESETS, ...(Object.keys(PATTERN_PRESETS) as PatternPresetName[])] as const;

export const FIELD_NAME_EXPECTED = 'a field name of up to 256 characters, such as "status" or "http.status"';

export function isFieldName(name: string): boolean {
  return name.length <= 256 && /^[^.\p{Cc}]+(?:\.[^.\p{Cc}]+)*$/u.test(name);
}

export const fieldNameField = z.string().refine(isFieldName, FIELD_NAME_EXPECTED);

const expressionField = z.string().min(1).max(EXPRESSION_CHARACTERS_MAX);
const expressionsField = z
  .union([expressionField, z.array(expressionField).min(1).max(EXPRESSIONS_MAX)], {
    error: `a string of up to ${EXPRESSION_CHARACTERS_MAX} characters, or a list of 1 to ${EXPRESSIONS_MAX} such strings`,
  })
  .optional();

const formatFields = z.strictObject({
  preset: z.enum(PRESETS).optional().describe("A built-in log format."),
  pattern: expressionsField.describe(
    "Regular expression (RE2) whose named groups become fields. If it matches only a part of the line, the line is shipped too. In a list, the first one that matches is used.",
  ),
  grok: expressionsField.describe(
    "Grok expression, such as `%{IP:client} %{INT:status:int}`. In a list, the first one that matches is used.",
  ),
  definitions: z
    .record(z.string(), expressionField)
    .optional()
    .describe("Additional named patterns for `grok`."),
  columns: z
    .array(fieldNameField)
    .min(1)
    .max(FIELDS_MAX)
    .optional()
    .describe(
      "Field names for the columns of delimited text, such as CSV. A line must have exactly these columns. A quoted newline needs `multiline`, and a header needs `exclude`.",
    ),
  delimiter: z
    .string()
    .min(1)
    .max(16)
    .optional()
    .meta({ description: "The text between two `columns`.", default: "," }),
  quote: z
    .string()
    .regex(/^[!-~]?$/, "one ASCII character, or an empty string")
    .optional()
    .meta({
      description:
        "The character that encloses a column with a delimiter in it. Inside, it is written twice. An empty string disables quoting.",
      default: '"',
    }),
  types: z
    .record(z.string(), z.enum(FIELD_TYPES))
    .optional()
    .describe(
      'Types by field name: `string`, `integer`, `float` or `boolean`, as in `{"status": "integer"}`. An empty value or `-` becomes `null`. A boolean is `true`, `yes`, `on` or `1`, or one of their opposites. A value of another type makes the line fail to parse.',
    ),
});

const decodeRule = z.strictObject({
  field: fieldNameField.describe(
    "A field whose string is decoded, or `@line` for the whole line. A value that doesn't parse is left as it is.",
  ),
  parser: formatFields
    .superRefine(checkFormat)
    .optional()
    .describe("How to parse the string. By default, it is parsed as a JSON object."),
  unescape: z.boolean().optional().meta({
    description: "Replace backslash escapes in the string, instead of parsing it.",
    default: false,
  }),
  copy: z.boolean().optional().meta({
    description:
      "Copy the value, of any type, to `target` instead of parsing it. Both must be top-level fields.",
    default: false,
  }),
  fallback: z.boolean().optional().meta({
    description: "Also apply the rule to a line that failed to parse, as if `field` held that line.",
    default: false,
  }),
  target: z
    .string()
    .refine((name) => name === "" || isFieldName(name), FIELD_NAME_EXPECTED)
    .optional()
    .describe(
      "Where to put the object. An empty name puts its members beside the line's own. By default, it replaces the string.",
    ),
  remove: z
    .array(z.enum(["field", "others"]))
    .optional()
    .describe(
      "What to remove from a line whose string is decoded: that top-level `field`, all other top-level fields (`others`), or both.",
    ),
  expandKeys: z.boolean().optional().meta({
    description: "Turn the decoded keys with dots into nested objects.",
    default: false,
  }),
  overwrite: z.boolean().optional().meta({
    description:
      "Replace the line's fields of the same name. Otherwise, the new field gets a leading underscore.",
    default: false,
  }),
});

const parseFields = formatFields.extend({
  decode: z
    .array(decodeRule)
    .min(1)
    .max(EXPRESSIONS_MAX)
    .optional()
    .describe('Fields whose strings are parsed in turn, such as `[{"field": "payload"}]`.'),
  target: fieldNameField
    .optional()
    .describe(
      "Put the fields in an object of this name. By default, they are at the top level of the record.",
    ),
  expandKeys: z.boolean().optional().meta({
    description:
      'Turn JSON keys with dots into nested objects, so that `{"log.level": "info"}` becomes `{"log": {"level": "info"}}`. Requires the `json` preset.',
    default: false,
  }),
  keepLine: z
    .boolean()
    .optional()
    .meta({ description: "Ship the line as well as its fields.", default: false }),
  omitUnparsed: z.boolean().optional().meta({
    description:
      "Ship a line that fails to parse without its text, so that it can't expose a field that the entry removes. The record keeps `parseError`, its path and its offset. It is on by default if a `redact` rule's `fields` names a column or a pattern's field. Otherwise the default is to mask the text that could hold a field which `dropFields` or `keepFields` removes. `false` ships that text too.",
  }),
});

export type Parse = z.output<typeof parseFields>;

export type DecodeRule = z.output<typeof decodeRule>;

export const parseField = parseFields.superRefine((parse, context) => {
  checkFormat(parse, context);
  if (parse.expandKeys && parse.preset !== "json")
    context.addIssue({
      code: "custom",
      path: ["expandKeys"],
      message: 'the "json" preset to be set with it',
    });
  for (const [index, { field, remove, parser, target, ...rule }] of (parse.decode ?? []).entries()) {
    const refuse = (name: string, message: string) =>
      context.addIssue({ code: "custom", path: ["decode", index, name], message });
    if (remove !== undefined && field.includes("."))
      refuse("field", 'a top-level field, because "remove" is set');
    if (field === "@line" && target === undefined) refuse("target", 'it to be set for "@line"');
    if (parser?.preset === "json") refuse("parser", "it to be omitted for JSON");
    const names = parser && context.issues.length === 0 ? parsedNames(parser) : undefined;
    for (const name of Object.keys(parser?.types ?? {}))
      if (names?.includes(name) === false) refuse("parser", `a field "${name}", because "types" names it`);
    if (rule.copy && (!target || field === "@line" || `${field}${target}`.includes(".")))
      refuse("copy", '"field" and "target" to be top-level fields');
    if (rule.copy && (parser ?? remove ?? rule.fallback) !== undefined)
      refuse("copy", 'only "field", "target" and "overwrite" to be set with it');
    if (rule.unescape && (parser ?? target ?? remove ?? rule.fallback) !== undefined)
      refuse("unescape", 'only "field" to be set with it');
  }
});

function checkFormat(parse: z.output<typeof formatFields>, context: z.RefinementCtx): void {
  const refuse = (path: (string | number)[], message: string) =>
    context.addIssue({ code: "custom", path, message });
  const given = PARSERS.filter((name) => parse[name] !== undefined).length;
  if (given !== 1) {
    refuse([], `exactly one of "preset", "pattern", "grok" and "columns" (found ${given})`);
    return;
  }
  for (const [option, owner] of [
    ["definitions", "grok"],
    ["delimiter", "columns"],
    ["quote", "columns"],
  ] as const) {
    if (parse[option] !== undefined && parse[owner] === undefined)
      refuse([option], `"${owner}" to be set with it`);
  }
  const { delimiter = ",", quote = '"' } = parse;
  if (quote !== "" && delimiter.includes(quote))
    refuse(["delimiter"], "a delimiter without the quote character");
  if (delimiter === String.raw`\t`) refuse(["delimiter"], String.raw`a tab, which is "\t" in double quotes`);

  const source = parse.grok === undefined ? "pattern" : "grok";
  const noun = source === "grok" ? "grok expression" : "regular expression";
  for (const [index, one] of userExpressions(parse).entries()) {
    const path = Array.isArray(parse[source]) ? [source, index] : [source];
    const problem = "problem" in one ? one.problem : expressionProblem(one, source);
    if (problem !== undefined) refuse(path, `a valid ${noun}: ${problem}`);
  }
}

/** The expressions of a validated `parse`. Empty unless it uses a pattern, grok or a preset that is made of patterns. */
export function expressionsOf(parse: Parse): readonly Expression[] {
  const { preset } = parse;
  if (preset === undefined || isKeyed(preset)) return userExpressions(parse).map(valid);
  const integers = new Set<string>(PATTERN_PRESETS[preset].integers);
  return PATTERN_PRESETS[preset].patterns.map((pattern) => ({
    pattern,
    fields: valid(regexExpression(pattern)).fields.map(({ name }) => ({
      name,
      type: integers.has(name) ? "integer" : undefined,
    })),
  }));
}

/** The fields that a validated `parse` can produce, or undefined if they depend on the line. */
export function parsedNames(parse: Parse): readonly string[] | undefined {
  if (isKeyed(parse.preset) || parse.decode !== undefined) return undefined;
  const names = parse.columns ?? expressionsOf(parse).flatMap(({ fields }) => fields.map(({ name }) => name));
  return [...new Set(names)];
}

function isKeyed(preset: Parse["preset"]): preset is (typeof KEYED_PRESETS)[number] {
  return KEYED_PRESETS.some((keyed) => keyed === preset);
}

function userExpressions({ pattern = [], grok = [], definitions }: Parse): readonly Compiled[] {
  return [
    ...[pattern].flat().map(regexExpression),
    ...[grok].flat().map((one) => grokExpression(one, definitions)),
  ];
}

function expressionProblem({ pattern, fields }: Expression, source: "pattern" | "grok"): string | undefined {
  if (pattern.includes("\b")) return String.raw`it has a backspace character ("\b" in JSON): write "\\b"`;
  if (source === "pattern" && /%\{[A-Z]/.test(pattern)) return 'it has grok references: use "grok" instead';
  if (fields.length === 0)
    return `it has no field, such as ${source === "grok" ? "%{WORD:level}" : String.raw`(?P<level>\w+)`}`;
  if (fields.length > FIELDS_MAX) return `it has more than ${FIELDS_MAX} fields`;
  const invalid = fields.find(({ name }) => !isFieldName(name));
  return invalid && `${JSON.stringify(invalid.name)} is not ${FIELD_NAME_EXPECTED}`;
}

function valid(compiled: Compiled): Expression {
  invariant(!("problem" in compiled), "the expressions of a validated entry compile");
  return compiled;
}
