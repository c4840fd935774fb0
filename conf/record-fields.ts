import { z } from "zod";
import { compileGroups } from "../base/named-groups.ts";
import { patternProblem } from "../base/patterns/linear-pattern.ts";
import { ENVELOPE_FIELDS } from "./collect/common-fields.ts";
import { patternField } from "./pattern-field.ts";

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

/** The fields of an entry that say what a reader finds in a record. */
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

/** `schema` and `jsonField` need no `"format": "json"` beside them. */
export function isJson({
  format,
  schema,
  jsonField,
}: Pick<Shape, "format" | "schema" | "jsonField">): boolean {
  return format === "json" || schema !== undefined || jsonField !== undefined;
}

/** Fills in the default of `format`. It runs after the checks, which must tell a written `raw` from none. */
export function withFormat<Fields extends Shape>(entry: Fields): Fields {
  return { ...entry, format: isJson(entry) ? "json" : "raw" };
}

/** Refuses fields that would do nothing, and names that would stand twice in a record. */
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

/** Is one field the other, or within it? */
export function overlaps(a: string, b: string): boolean {
  return `${a}.`.startsWith(`${b}.`) || `${b}.`.startsWith(`${a}.`);
}

/** Abbreviations are refused: CST is in America, China and Cuba. */
export function isTimeZone(timeZone: string): boolean {
  if (/^(?!utc|gmt)[a-z]{3}$/i.test(timeZone)) return false;
  try {
    new Intl.DateTimeFormat("en", { timeZone });
    return true;
  } catch {
    return false;
  }
}
