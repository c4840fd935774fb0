import { z } from "zod";
import { compileGroups, patternProblem } from "../../base/patterns/linear-pattern.ts";
import { variablesIn, withoutVariables } from "./variables.ts";

/**
 * JSON and double-quoted YAML turn `\b` into a backspace, which no line contains, so a redaction would silently fail.
 * Other escapes (`\t`, `\n`, `\f`) mean the same in a string and in a regex.
 */
const NO_BACKSPACE =
  'a pattern without backspaces: "\\b" is one in JSON, write "\\\\b" for the edge of a word, "\\\\x08" for a backspace';

/** A regular expression in RE2 syntax: linear time, no backreferences, no lookaround. */
export const patternField = z
  .string()
  .min(1)
  .superRefine((text, context) => {
    if (text.includes("\b")) {
      context.addIssue({ code: "custom", message: NO_BACKSPACE });
      return;
    }
    const problem = patternProblem(text);
    if (problem !== undefined) {
      context.addIssue({ code: "custom", message: `a pattern that compiles: ${problem}` });
    }
  });

const TOPIC_NAME = /^[a-zA-Z0-9._-]{1,249}$/;

/** Validates a Kafka topic name. Returns what was expected, or undefined if it is valid. */
export function expectedOfTopic(name: string): string | undefined {
  if (!TOPIC_NAME.test(name)) return "1 to 249 characters of a-z A-Z 0-9 . _ -";
  return name === "." || name === ".." ? 'a name other than "." and ".."' : undefined;
}

/** If the topic has variables, only the literal part is checked here, and the rest after interpolation. */
const topicField = z.string().superRefine((topic, context) => {
  const hasVariables = variablesIn(topic).length > 0;
  const expected = expectedOfTopic(hasVariables ? `${withoutVariables(topic)}x` : topic);
  if (expected !== undefined) context.addIssue({ code: "custom", message: expected });
});

/** The maximum number of patterns, redactions or static fields in one entry. */
const RULES_MAX = 32;
/** Keys of the JSON envelope, which static fields may not use. */
const ENVELOPE_FIELDS = ["time", "ip", "path", "offset", "line"];
const FIELD_KEY = /^field:[^\0]{1,256}$/;
const KEY_CHARACTERS_MAX = 1024;
/** A longer line is split into parts, with a warning and a counter. */
const MAX_LINE_BYTES_DEFAULT = 512 * 1024;

const redactionSchema = z.strictObject({
  pattern: patternField,
  /** Literal text. Group references are not expanded. */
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

/** The fields that entries of all input kinds share, along with {@link recordFields}. */
export const commonFields = {
  topic: topicField.describe("Kafka topic (a file name, for the file sink)."),
  from: z
    .enum(["beginning", "end"])
    .default("beginning")
    .describe(
      "Where a file that is present when the entry is first applied is read from; later files are read from 0.",
    ),
  headers: z.boolean().default(true).describe("Kafka headers ip, path and pos on each record."),
  maxLineBytes: z
    .int()
    .min(1024)
    .max(16 * 1024 * 1024)
    .default(MAX_LINE_BYTES_DEFAULT)
    .describe("The longest line that is shipped as one record."),
  longLines: z
    .enum(["cut", "truncate"])
    .default("cut")
    .describe(
      'What becomes of a line longer than maxLineBytes: parts with the header part, or its beginning with "[truncated]" behind.',
    ),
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
    // Accept `field: name`. No real field name begins with a space.
    .overwrite((key) => key.replace(/^field:(.*)$/s, (_, name: string) => `field:${name.trim()}`))
    .refine(isKey, '"none", "path", "field:<name>", or a text with variables')
    .default("none")
    .describe(
      "The key of a record, which chooses its partition: none, path, field:<name>, or a text with variables for all records of a file.",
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

/** A constant key would be the same for the whole fleet, so text without variables is probably a typo. */
function isKey(key: string): boolean {
  if (key === "none" || key === "path") return true;
  if (key.startsWith("field:")) return FIELD_KEY.test(key);
  return variablesIn(key).length > 0 && key.length <= KEY_CHARACTERS_MAX;
}

export type Redaction = z.output<typeof redactionSchema>;

/** The named groups that a `timePattern` may have. */
const TIME_GROUPS = ["time", "year", "month", "day", "hour", "minute", "second", "fraction", "ampm", "zone"];
const TIME_GROUPS_NEEDED = ["month", "day", "hour", "minute"];
const OWN_NAMES = [...ENVELOPE_FIELDS, "stream", "pos", "host", "lineTime", "part"];
const ECS_NAMES = [
  "@timestamp",
  "message",
  "ecs.version",
  "host.name",
  "agent.type",
  "agent.name",
  "log.file.path",
  "log.offset",
  "event.id",
  "event.created",
  "labels",
  "stream",
  "logagent.part",
];

const timePatternField = patternField.superRefine((text, context) => {
  if (patternProblem(text) !== undefined) return;
  const { names } = compileGroups(text);
  const isEnough = names.includes("time") || TIME_GROUPS_NEEDED.every((name) => names.includes(name));
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  const unknown = names.find((name) => !TIME_GROUPS.includes(name));
  if (unknown !== undefined) refuse(`no group ${unknown}, only ${TIME_GROUPS.join(", ")}`);
  else if (!isEnough)
    refuse(
      `a regular expression with a group (?P<time>…), or with the groups ${TIME_GROUPS_NEEDED.join(", ")}`,
    );
});

/** The fields that determine the content of a record. */
export const recordFields = {
  schema: z
    .enum(["logagent", "ecs", "otel"])
    .optional()
    .describe("The names in a JSON record. Absent: the agent's own."),
  jsonField: z
    .string()
    .regex(/^[\w@-]{1,64}$/, "a name of 1 to 64 characters of a-z A-Z 0-9 _ - @")
    .optional()
    .describe("A line that is a JSON object stands under this name, and not as a text."),
  lineTime: z
    .boolean()
    .optional()
    .describe("False: a JSON record does not get the time that stands in its line."),
  timeField: z
    .string()
    .trim()
    .min(1)
    .max(256)
    .refine((name) => !/^\$?\./.test(name), 'a name such as "ts" or "meta.time", with nothing in front')
    .optional()
    .describe("The field with the time, in lines that are JSON objects."),
  timePattern: timePatternField.optional().describe("Finds the time in a line."),
  timeZone: z
    .string()
    .trim()
    .refine(isTimeZone, 'a zone such as "UTC", "Europe/Berlin" or "+08:00"')
    .optional()
    .describe("The zone of times that name none, such as UTC or Europe/Berlin. Absent: the server's."),
  invalidUtf8: z
    .enum(["keep", "replace"])
    .optional()
    .describe("replace: bytes that are no UTF-8 become U+FFFD in raw records too."),
  compression: z
    .enum(["none", "gzip", "zstd"])
    .optional()
    .describe("How batches are compressed. Absent: sink.compression of the agent."),
};

type Shape = z.output<z.ZodObject<typeof recordFields>> & {
  readonly format?: "raw" | "json" | undefined;
  readonly fields: Readonly<Record<string, string>>;
};

/** `schema` and `jsonField` imply `"format": "json"`. */
export function isJson({
  format,
  schema,
  jsonField,
}: Pick<Shape, "format" | "schema" | "jsonField">): boolean {
  return format === "json" || schema !== undefined || jsonField !== undefined;
}

/** Applies the default of `format`. Runs after the checks, which must distinguish an explicit `raw` from none. */
export function withFormat<Fields extends Shape>(entry: Fields): Fields {
  return { ...entry, format: isJson(entry) ? "json" : "raw" };
}

/** Rejects fields that would have no effect, and names that would collide in a record. */
export function checkRecordFields(entry: Shape, context: z.RefinementCtx): void {
  const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });

  const makesJson = (["schema", "jsonField"] as const).find((name) => entry[name] !== undefined);
  if (entry.format === "raw" && makesJson !== undefined)
    refuse(
      ["format"],
      `"json" beside "${makesJson}", which makes JSON records: remove one of the two fields`,
    );

  const statics = Object.keys(entry.fields);
  const ofTime = (["timeField", "timePattern", "timeZone"] as const).filter(
    (name) => entry[name] !== undefined,
  );
  const needJson = [
    ...(statics.length > 0 ? ["fields"] : []),
    ...(entry.lineTime === true ? ["lineTime"] : []),
    ...ofTime,
  ];
  if (!isJson(entry)) for (const name of needJson) refuse([name], 'none without "format": "json"');
  else if (entry.lineTime === false) for (const name of ofTime) refuse([name], 'none with "lineTime": false');

  checkNames(entry, refuse);
}

function checkNames(
  { schema = "logagent", jsonField, fields }: Shape,
  refuse: (path: string[], message: string) => void,
): void {
  const statics = Object.keys(fields);
  const dotted = statics.filter((name) => name.includes("."));
  const taken = { logagent: [...OWN_NAMES, ...statics], ecs: [...ECS_NAMES, ...dotted], otel: [] }[schema];
  if (jsonField !== undefined && taken.some((name) => overlaps(name, jsonField)))
    refuse(["jsonField"], "a name that the record does not have yet");
  if (schema !== "ecs") return;
  for (const name of dotted.filter((one) => one !== "host.name")) {
    const other = [...ECS_NAMES, ...dotted.filter((one) => one !== name)].find((one) => overlaps(one, name));
    if (other !== undefined) refuse(["fields", name], `a name that does not meet the record's ${other}`);
  }
}

/** Whether two dotted names are equal, or one is nested in the other. */
export function overlaps(a: string, b: string): boolean {
  return `${a}.`.startsWith(`${b}.`) || `${b}.`.startsWith(`${a}.`);
}

/** Abbreviations are rejected as ambiguous: CST is used in America, China and Cuba. */
function isTimeZone(timeZone: string): boolean {
  if (/^(?!utc|gmt)[a-z]{3}$/i.test(timeZone)) return false;
  try {
    new Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}
