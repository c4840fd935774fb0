import { z } from "zod";
import { compilePattern, patternProblem } from "../../base/patterns/linear-pattern.ts";
import { patternField } from "./pattern-field.ts";

export const REDACTION_PRESETS = [
  "card-number",
  "email",
  "ip-address",
  "bearer-token",
  "jwt",
  "cloud-key",
  "private-key",
  "url-credentials",
] as const;
export type RedactionPreset = (typeof REDACTION_PRESETS)[number];

export const DEFAULT_REPLACEMENT = "***";
const MATCHERS = ["pattern", "preset", "fields"] as const;

const keptCharacters = z.int().min(1).max(64).optional();

export const redactionSchema = z
  .strictObject({
    pattern: patternField.optional().describe("Regular expression (RE2) that matches the text to replace."),
    group: z.string().optional().describe("Replace only this named group of `pattern`."),
    preset: z.enum(REDACTION_PRESETS).optional().describe("A built-in kind of secret."),
    fields: z
      .array(
        z
          .string()
          .regex(
            /^(?=.*[^*])[^\s"'=:]{1,64}$/,
            'a field name of up to 64 characters, such as "password" or "*token"',
          ),
      )
      .min(1)
      .max(32)
      .optional()
      .describe(
        "Replace the values of the fields with these names, at any depth and in any letter case. `*` matches any part of a name. `password` covers `db.password`, but `DB_PASSWORD` needs `*password`. In plain text, the rule masks quoted values, XML elements, `password=a` and `--password a` up to the next space, and `Password: a b` up to the end of the line.",
      ),
    replacement: z
      .string()
      .max(1024)
      .default(DEFAULT_REPLACEMENT)
      .describe("Literal text that replaces each match. Group references such as `$1` are not expanded."),
    keepFirst: keptCharacters.describe("Keep this many characters at the start of a match."),
    keepLast: keptCharacters.describe(
      "Keep this many characters at the end of a match. Nothing is kept if fewer than four would be hidden.",
    ),
    hash: z.boolean().optional().meta({
      description:
        "Replace each match with its keyed hash, instead of `replacement`. Requires `redaction.keyFile` in the agent config.",
      default: false,
    }),
    name: z
      .string()
      .regex(/^[A-Za-z][\w.-]{0,63}$/, "up to 64 characters of a-z A-Z 0-9 _ . -, starting with a letter")
      .optional()
      .describe(
        "The rule's name in metrics and `preview`. Defaults to the preset, or else the rule's index.",
      ),
  })
  .superRefine((rule, context) => {
    const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
    const given = MATCHERS.filter((name) => rule[name] !== undefined).length;
    if (given !== 1) refuse([], `exactly one of "pattern", "preset" and "fields" (found ${given})`);
    const { pattern, group } = rule;
    if (group !== undefined && pattern === undefined) refuse(["group"], '"pattern" to be set with it');
    if (group === undefined || pattern === undefined || patternProblem(pattern) !== undefined) return;
    if (!compilePattern(pattern).names.includes(group))
      refuse(["group"], 'the name of a group in "pattern", such as "secret" for (?P<secret>…)');
  });

export type Redaction = z.output<typeof redactionSchema>;

export function redactionName({ name, preset }: Redaction, index: number): string {
  return name ?? preset ?? String(index);
}
