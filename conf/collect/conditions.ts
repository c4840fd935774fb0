import { z } from "zod";
import { patternProblem } from "../../base/patterns/linear-pattern.ts";
import { LEVELS, levelNameField } from "./levels.ts";
import { FIELD_NAME_EXPECTED, isFieldName } from "./parse/parse-field.ts";

const VALUES_MAX = 256;
const FIELDS_MAX = 32;
const PATTERNS_MAX = 16;

const scalarSchema = z.union([z.string(), z.number(), z.boolean()]);
const operatorsSchema = z.strictObject({
  pattern: z
    .union([z.string().min(1), z.array(z.string().min(1)).min(1).max(PATTERNS_MAX)])
    .optional()
    .describe("A regular expression (RE2) that the field must match, or a list that must all match."),
  notPattern: z
    .string()
    .min(1)
    .optional()
    .describe(
      "A regular expression (RE2) that the field must not match. Without other operators, a missing field passes.",
    ),
  min: z.number().optional().describe("The field must be a number, and at least this one."),
  max: z.number().optional().describe("The field must be a number, and at most this one."),
  atLeast: levelNameField
    .optional()
    .describe("For `@level`: the record must have this level or a higher one."),
  below: levelNameField
    .optional()
    .describe("For `@level`: the record must have a lower level than this one."),
  exists: z.boolean().optional().describe("Whether the field must be present and not null."),
});
const testSchema = z.union([scalarSchema, z.array(scalarSchema).min(1).max(VALUES_MAX), operatorsSchema], {
  error: `a value, a list of 1 to ${VALUES_MAX} values, or an object with "pattern", "notPattern", "min", "max" or "exists" (for "@level": "atLeast" or "below", with one of ${levelNameField.options.join(", ")})`,
});

/** What one field must be: a value, one of several values, or something that passes all the operators. */
export type FieldTest = z.output<typeof testSchema>;
/** A record matches if all the named fields pass their tests. */
export type Condition = Readonly<Record<string, FieldTest>>;

export const conditionField = z.record(z.string(), testSchema).superRefine((condition, context) => {
  const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
  const count = Object.keys(condition).length;
  if (count === 0 || count > FIELDS_MAX) refuse([], `1 to ${FIELDS_MAX} fields, as in {"level": "error"}`);
  for (const [name, test] of Object.entries(condition)) {
    const expected = isFieldName(name) ? expectedOfTest(name, test) : FIELD_NAME_EXPECTED;
    if (expected !== undefined) refuse([name], expected);
  }
});

type LevelTest = Pick<z.output<typeof operatorsSchema>, "atLeast" | "below">;

/** Any other test of `@level` means a parsed field of that name, which HashiCorp's programs write. */
export function isLevelTest(test: FieldTest | undefined): test is LevelTest {
  return typeof test === "object" && ("atLeast" in test || "below" in test);
}

function expectedOfLevelTest(
  name: string,
  { atLeast = "trace", below, ...others }: LevelTest,
): string | undefined {
  if (name !== LEVEL_FIELD) return `the name "${LEVEL_FIELD}" for "atLeast" and "below"`;
  if (Object.keys(others).length > 0) return '"atLeast" and "below" without other operators';
  return below !== undefined && LEVELS[below] <= LEVELS[atLeast]
    ? `a "below" that is above "${atLeast}"`
    : undefined;
}

function expectedOfTest(name: string, test: FieldTest): string | undefined {
  if (typeof test !== "object" || Array.isArray(test)) {
    const isRounded = [test].flat().some((one) => Number.isInteger(one) && !Number.isSafeInteger(one));
    return isRounded ? "a string, because this number is too large to compare exactly" : undefined;
  }
  const {
    pattern = [],
    notPattern = [],
    min = Number.NEGATIVE_INFINITY,
    max = Number.POSITIVE_INFINITY,
    exists,
  } = test;
  if ("atLeast" in test || "below" in test) return expectedOfLevelTest(name, test);
  const operators = Object.keys(test).length;
  if (operators === 0) return 'at least one of "pattern", "notPattern", "min", "max" and "exists"';
  if (exists === false && operators > 1) return '"exists": false without other operators';
  if (min > max) return 'a "min" that is not above "max"';
  const patterns = [pattern, notPattern].flat();
  if (patterns.some((one) => one.includes("\b")))
    return String.raw`a pattern without a backspace character: write "\\b"`;
  const [problem] = patterns.flatMap((one) => patternProblem(one) ?? []);
  return problem && `a valid regular expression: ${problem}`;
}

/** Selects an attribute of a journal or syslog message, even if a parsed field has the same name. */
export const ATTRIBUTES_PREFIX = "attributes.";

/** The name of the record's whole text. */
export const LINE_FIELD = "@line";
/** The name of the record's level, on the scale of {@link LEVELS}. */
export const LEVEL_FIELD = "@level";
/** The name of the file's path. */
export const PATH_FIELD = "@path";
