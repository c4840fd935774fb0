import { z } from "zod";
import { encodingField } from "../encoding-field.ts";
import { multilineField } from "../multiline-field.ts";
import { patternField } from "../pattern-field.ts";
import { variablesIn } from "./variables.ts";

/** Patterns, redactions or static fields of one entry. */
const RULES_MAX = 32;
/** The names of a JSON record that no static field may have. */
export const ENVELOPE_FIELDS = ["time", "ip", "path", "offset", "line"];
const FIELD_KEY = /^field:[^\0]{1,256}$/;
const KEY_CHARACTERS_MAX = 1024;
const DAY_MS = 86_400_000;
const YEAR_SECONDS = 31_536_000;

const redactionSchema = z.strictObject({
  pattern: patternField,
  /** Stands for each match, as it is: it refers to no groups. */
  replacement: z.string().max(1024).default("***"),
});

const staticFields = z.record(z.string(), z.string().max(4096)).superRefine((fields, context) => {
  const names = Object.keys(fields);
  if (names.length > RULES_MAX) {
    context.addIssue({ code: "custom", message: `${RULES_MAX} fields or less (${names.length} are given)` });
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

/** The fields of an entry that say how lines are found and what becomes of them. All optional; without them lines are not looked at. */
export const lineRuleFields = {
  longLines: z
    .enum(["cut", "truncate"])
    .default("cut")
    .describe(
      'What becomes of a line longer than maxLineBytes: parts with the header part, or its beginning with "[truncated]" behind.',
    ),
  partialLineTimeoutMs: z
    .int()
    .min(100)
    .max(DAY_MS)
    .optional()
    .describe(
      "A last line without its newline is shipped when nothing was written for so long; without it when its file is finished.",
    ),
  encoding: encodingField.describe("Of the file, such as utf-16le, gbk or latin1. Records are in UTF-8."),
  multiline: multilineField.optional().describe("Lines that make up one record."),
  include: z
    .array(patternField)
    .max(RULES_MAX)
    .default([])
    .describe("Regular expressions. Only records that match one of them are shipped."),
  exclude: z
    .array(patternField)
    .max(RULES_MAX)
    .default([])
    .describe("Regular expressions. Records that match one of them are not shipped."),
  redact: z
    .array(redactionSchema)
    .max(RULES_MAX)
    .default([])
    .describe("What is replaced in each record: [{pattern: …, replacement: …}]."),
  format: z
    .enum(["raw", "json"])
    .optional()
    .describe(
      "json: an object with time, ip, path, offset, line, and the entry's fields. Absent: raw, or json beside schema or jsonField.",
    ),
  fields: staticFields
    .default({})
    .describe("Names and texts that are written into each JSON record: {env: prod}."),
  key: z
    .string()
    // No program writes a name with a blank in front, and people write one behind the colon.
    .overwrite((key) => key.replace(/^field:(.*)$/s, (_, name: string) => `field:${name.trim()}`))
    .refine(isKey, '"none", "path", "field:<name>", or a text with variables')
    .default("none")
    .describe(
      "The key of a record, which chooses its partition: none, path, field:<name>, or a text with variables for all records of a file.",
    ),
  ignoreOlderThanSeconds: z
    .int()
    .min(1)
    .max(10 * YEAR_SECONDS)
    .optional()
    .describe(
      "Files that were last written longer ago when they are first seen are left alone until something is written to them.",
    ),
  rateLimit: z
    .strictObject({
      bytesPerSecond: z
        .int()
        .min(1024)
        .max(1024 ** 4)
        .optional()
        .describe("Over all files of the entry."),
      linesPerSecond: z.int().min(1).max(1_000_000_000).optional().describe("Over all files of the entry."),
    })
    .refine(
      ({ bytesPerSecond, linesPerSecond }) => bytesPerSecond !== undefined || linesPerSecond !== undefined,
      '"bytesPerSecond", "linesPerSecond" or both in it',
    )
    .optional()
    .describe("Reading is slowed down to this; nothing is dropped."),
};

/** A text without a variable would be the same key for the whole fleet: most likely it is a name that was mistyped. */
function isKey(key: string): boolean {
  if (key === "none" || key === "path") return true;
  if (key.startsWith("field:")) return FIELD_KEY.test(key);
  return variablesIn(key).length > 0 && key.length <= KEY_CHARACTERS_MAX;
}

export type Redaction = z.output<typeof redactionSchema>;
