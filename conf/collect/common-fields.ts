import { z } from "zod";
import { compileGroups, patternProblem } from "../../base/patterns/linear-pattern.ts";
import { customHeadersField } from "./custom-headers.ts";
import { checkFieldRules, fieldRules } from "./field-rules.ts";
import { hasMetadata, type MetadataFields } from "./metadata-fields.ts";
import { fieldNameField } from "./parse/parse-field.ts";
import { patternField } from "./pattern-field.ts";
import { redactionSchema } from "./redaction.ts";
import { DEFAULT_SINK, sinkNameField } from "./sink-names.ts";
import { ENVELOPE_FIELDS, type StaticFields, staticFields } from "./static-fields.ts";
import { templateField } from "./text-template.ts";
import { topicField } from "./topic.ts";
import { variablesIn } from "./variables.ts";
import { FILE_LIMIT_OPTIONS, type RateLimitOptions, rateLimitField } from "./volume-fields.ts";

/** The maximum number of patterns or redactions in one entry. */
const RULES_MAX = 32;
const FIELD_KEY = /^field:[^\0]{1,256}$/;
const KEY_CHARACTERS_MAX = 1024;
/** A longer line is split into parts, with a warning and a counter. */
export const MAX_LINE_BYTES_DEFAULT = 512 * 1024;
export const MAX_LINE_BYTES_MAX = 16 * 1024 * 1024;

/** The fields that entries of all input kinds share, along with {@link recordFields}. */
export const commonFields = {
  topic: topicField.describe(
    "Kafka topic to write to: 1 to 249 characters of `a-z A-Z 0-9 . _ -`. It may contain variables. With `sink.type: file`, it names the output file.",
  ),
  from: z
    .enum(["beginning", "end"])
    .default("beginning")
    .describe(
      "Where to start reading when the entry is first applied. `end` skips the existing content of the files or the journal. Files that appear later are always read from the beginning. A log that the agent has shipped before continues from its checkpoint. A sink that is added beside another starts at the end. Not valid with `syslog`.",
    ),
  headers: z.boolean().default(true).describe("Add the Kafka headers `ip`, `path` and `pos` to each record."),
  maxLineBytes: z
    .int()
    .min(1024)
    .max(MAX_LINE_BYTES_MAX)
    .default(MAX_LINE_BYTES_DEFAULT)
    .describe(
      "Maximum size of a line in one record, in bytes. See `longLines` for longer lines. Keep it below the topic's `max.message.bytes`.",
    ),
  longLines: z
    .enum(["cut", "truncate"])
    .default("cut")
    .describe(
      "How to handle a line longer than `maxLineBytes`. `cut` splits it into several records, numbered in the header `part`. `truncate` ships its start, followed by `[truncated]`, and discards the rest.",
    ),
  include: z
    .array(patternField)
    .max(RULES_MAX)
    .default([])
    .describe("Regular expressions (RE2). If set, only records that match at least one of them are shipped."),
  exclude: z
    .array(patternField)
    .max(RULES_MAX)
    .default([])
    .describe(
      "Regular expressions (RE2). Records that match any of them are dropped. To skip files, use `excludePaths`.",
    ),
  redact: z
    .array(redactionSchema)
    .max(RULES_MAX)
    .default([])
    .describe(
      "Rules that mask secrets in each record, after all filters. Each has one of `pattern`, `preset` and `fields`.",
    ),
  format: z.enum(["raw", "json"]).optional().meta({
    description:
      "Format of the record value. `raw` is the line itself. `json` is an object with the line, its timestamp, host, path and offset, and `fields`. Setting `schema`, `jsonField` or `parse` implies `json`.",
    default: "raw",
  }),
  fields: staticFields
    .default({})
    .describe(
      'Static fields to add to each JSON record, such as `{"env": "prod"}`. At most 32. Names have 1 to 64 characters of `a-z A-Z 0-9 _ . - @`, and a value is a string, a list or an object. Strings may contain variables. Requires the `json` format.',
    ),
  key: z
    .string()
    // Accept `field: name`. No real field name begins with a space.
    .overwrite((key) => key.replace(/^field:(.*)$/s, (_, name: string) => `field:${name.trim()}`))
    .refine(isKey, '"none", "path", "field:<name>", or a string with variables')
    .default("none")
    .describe(
      "Record key, which selects the partition. `none`: no key; records are partitioned by agent ID and path. `path`: the file's path. `field:<name>`: the value of a static field, a parsed field, or a field in a JSON line. A string with variables, such as `${ip}`, gives all records of a file the same key.",
    ),
  rateLimit: rateLimitField,
};

/** A constant key would be the same for the whole fleet, so text without variables is probably a typo. */
function isKey(key: string): boolean {
  if (key === "none" || key === "path") return true;
  if (key.startsWith("field:")) return FIELD_KEY.test(key);
  return variablesIn(key).length > 0 && key.length <= KEY_CHARACTERS_MAX;
}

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
  if (unknown !== undefined) refuse(`only the named groups ${TIME_GROUPS.join(", ")} (found ${unknown})`);
  else if (!isEnough)
    refuse(
      `a regular expression with a group (?P<time>…), or with the groups ${TIME_GROUPS_NEEDED.join(", ")}`,
    );
});

/**
 * The fields that determine the content of a record. A `default` in `meta()` documents what an omitted field means,
 * without adding the field to the parsed entry.
 */
export const recordFields = {
  schema: z.enum(["logagent", "ecs", "otel", "filebeat", "fluent-bit", "vector"]).optional().meta({
    description:
      "Field names to use in JSON records: the agent's own, Elastic Common Schema (`ecs`), OpenTelemetry OTLP/JSON (`otel`), or those of another log shipper. Implies the `json` format.",
    default: "logagent",
  }),
  jsonField: z
    .string()
    .regex(/^[\w@-]{1,64}$/, "a name of 1 to 64 characters of a-z A-Z 0-9 _ - @")
    .optional()
    .describe(
      "If a line is a JSON object, embed it as an object under this field name instead of as a string. Other lines remain strings, as do split lines and objects with a duplicate key. `parse` with the `json` preset and a `target` is faster. Implies the `json` format.",
    ),
  template: templateField
    .optional()
    .describe(
      "Ship this text instead of the JSON record, with each `{{name}}` replaced by that field of the record, as in `{{host}} {{message}}`. Implies the `json` format, whose options still determine the fields. Strings are written without quotes, other values as JSON, and a missing field is empty. A line that fails to parse is shipped as it is, unless the template contains the line.",
    ),
  containerTimeField: fieldNameField
    .optional()
    .describe(
      "Add the container runtime's timestamp, exactly as the runtime wrote it, under this field name. Requires the `json` format.",
    ),
  offsetField: fieldNameField
    .optional()
    .describe(
      "Add the line's offset in its file under this field name, for schemas that lack it. Requires the `json` format.",
    ),
  timestampFormat: z.enum(["double", "iso8601"]).optional().meta({
    description:
      "How the `fluent-bit` schema writes `@timestamp`: as a number of seconds, or as text in UTC.",
    default: "double",
  }),
  lineTime: z.boolean().optional().meta({
    description:
      "Parse the timestamp in each line and add it to the JSON record. `false` saves CPU. Container logs use the runtime's timestamp, unless `timeField`, `timePattern` or `timeZone` is set. Applies only to the `json` format.",
    default: true,
  }),
  timeField: z
    .string()
    .trim()
    .min(1)
    .max(256)
    .refine(
      (name) => !/^\$?\./.test(name),
      'a field name such as "ts" or "meta.time", without a leading "." or "$."',
    )
    .optional()
    .describe(
      "Field that holds the timestamp in parsed lines or JSON lines, such as `ts` or `meta.time`. By default, common field names are tried. Applies to JSON records, and to replays of any file entry.",
    ),
  timePattern: timePatternField
    .optional()
    .describe(
      "Regular expression (RE2) that locates the timestamp in a line or in `timeField`. Use the named group `time` for a format that the agent recognizes, or the groups `year`, `month`, `day`, `hour`, `minute`, `second`, `fraction`, `ampm` and `zone`. It is matched against the first 4,096 characters. Applies to JSON records, and to replays of any file entry.",
    ),
  timeZone: z
    .string()
    .trim()
    .refine(isTimeZone, 'a time zone such as "UTC", "Europe/Berlin" or "+08:00"')
    .optional()
    .describe(
      "Time zone of timestamps that do not specify one, such as `UTC`, `Europe/Berlin` or `+08:00`. Defaults to the host's time zone. It also decides for ambiguous abbreviations, such as CST and IST. Applies to JSON records, and to replays of any file entry.",
    ),
  invalidUtf8: z.enum(["keep", "replace"]).optional().meta({
    description:
      "How to handle invalid UTF-8 in raw records. `keep` ships the bytes unchanged, and `replace` substitutes U+FFFD. JSON records always use `replace`.",
    default: "keep",
  }),
  stripColors: z.boolean().optional().meta({
    description:
      "Remove a terminal's [color codes](rules.md#color-codes) from each record, before the filters, `parse` and `redact`.",
    default: false,
  }),
  compression: z
    .enum(["none", "gzip", "zstd", "lz4", "snappy"])
    .optional()
    .describe(
      "Compression codec for this entry's record batches. Defaults to `sink.compression` in the agent config.",
    ),
  partitioner: z.enum(["hash", "round-robin", "rack-aware"]).optional().meta({
    description:
      "How records without a key get their partition. `hash` keeps each file in one partition, in order. [`rack-aware`](../guides/connect-to-kafka.md#keep-traffic-in-the-zone) does too, and chooses a partition whose preferred leader is in the agent's zone. `round-robin` moves on to the next partition after every 16 KiB of a file, or 64 journal or syslog messages, so consumers no longer see the lines in order.",
    default: "hash",
  }),
  customHeaders: customHeadersField
    .optional()
    .describe(
      'Kafka headers to add to each record, such as `{"env": "prod"}`, even if `headers` is false. At most 32. Values may contain the same variables as `fields`. The names of the built-in headers are reserved.',
    ),
  ...fieldRules,
  sinks: z
    .array(sinkNameField)
    .min(1)
    .refine((names) => new Set(names).size === names.length, "each name once")
    .optional()
    .meta({
      description:
        "The outputs that each receive all of the entry's records: names from `sinks` in the agent config, or `default` for its `sink`. A syslog entry can have only one.",
      default: [DEFAULT_SINK],
    }),
};

type Shape = z.output<z.ZodObject<typeof recordFields>> &
  MetadataFields & {
    readonly format?: "raw" | "json" | undefined;
    readonly fields: StaticFields;
    readonly key: string;
    readonly rateLimit?: RateLimitOptions | undefined;
  };

/** `schema`, `jsonField` and `template` imply `"format": "json"`. So do `parse` and metadata, but raw lines can use those just to be routed. */
export function isJson(
  entry: Pick<Shape, "format" | "schema" | "jsonField" | "template" | "parse"> & MetadataFields,
): boolean {
  const { format, schema, jsonField, template, parse } = entry;
  if (format === undefined && (parse !== undefined || hasMetadata(entry))) return true;
  return format === "json" || schema !== undefined || jsonField !== undefined || template !== undefined;
}

/** Applies the default of `format`. Runs after the checks, which must distinguish an explicit `raw` from none. */
export function withFormat<Fields extends Shape>(entry: Fields): Fields {
  return { ...entry, format: isJson(entry) ? "json" : "raw" };
}

/** The entry's time options that none of its records use. They only select the lines of a replay. */
export function replayTimeOptions(entry: Partial<Shape>): readonly string[] {
  if (isJson(entry) && entry.lineTime !== false) return [];
  return (["timeField", "timePattern", "timeZone"] as const).filter((name) => entry[name] !== undefined);
}

/** {@link checkRecordFields} for an input that cannot be replayed. */
export function checkMessageFields(entry: Shape, context: z.RefinementCtx): void {
  checkRecordFields(entry, context);
  const message = isJson(entry)
    ? 'it to be omitted when "lineTime" is false'
    : '"format": "json" to be set with it';
  for (const name of replayTimeOptions(entry)) context.addIssue({ code: "custom", path: [name], message });
  for (const name of FILE_LIMIT_OPTIONS)
    if (entry.rateLimit?.[name] !== undefined)
      context.addIssue({
        code: "custom",
        path: ["rateLimit", name],
        message: "it to be omitted, because only files have it",
      });
}

/** Rejects fields that would have no effect, and names that would collide in a record. */
export function checkRecordFields(entry: Shape, context: z.RefinementCtx): void {
  const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
  checkFieldRules(entry, context);

  const makesJson = (["schema", "jsonField", "template"] as const).find((name) => entry[name] !== undefined);
  if (entry.format === "raw" && makesJson !== undefined)
    refuse(["format"], `"json", because "${makesJson}" implies JSON records: remove one of the two fields`);

  const statics = Object.keys(entry.fields);
  const needJson = [
    ...(statics.length > 0 ? ["fields"] : []),
    ...(entry.lineTime === true ? ["lineTime"] : []),
    ...(
      [
        "keepFields",
        "dropFields",
        "renameFields",
        "copyFields",
        "overwriteFields",
        "containerTimeField",
        "offsetField",
        "sampleRateField",
      ] as const
    ).filter((name) => entry[name] !== undefined),
    ...(["target", "keepLine"] as const).flatMap((name) => (entry.parse?.[name] ? [`parse.${name}`] : [])),
  ];
  if (!isJson(entry))
    for (const name of needJson) refuse(name.split("."), '"format": "json" to be set with it');

  if (entry.template !== undefined && entry.schema === "otel")
    refuse(["template"], 'it to be omitted with the schema "otel"');

  if (entry.timestampFormat !== undefined && entry.schema !== "fluent-bit")
    refuse(["timestampFormat"], 'the schema "fluent-bit" to be set with it');

  if ((entry.partitioner ?? "hash") !== "hash" && hasKeyForAll(entry))
    refuse(["partitioner"], '"hash", because "key" gives every record a key, which selects its partition');

  checkNames(entry, refuse);
}

function hasKeyForAll({ key, fields }: Shape): boolean {
  return key.startsWith("field:") ? typeof fields[key.slice("field:".length)] === "string" : key !== "none";
}

function checkNames(
  { schema = "logagent", jsonField, fields }: Shape,
  refuse: (path: string[], message: string) => void,
): void {
  const statics = Object.keys(fields);
  const dotted = statics.filter((name) => name.includes("."));
  const taken =
    schema === "logagent" ? [...OWN_NAMES, ...statics] : schema === "ecs" ? [...ECS_NAMES, ...dotted] : [];
  if (jsonField !== undefined && taken.some((name) => overlaps(name, jsonField)))
    refuse(["jsonField"], "a name that is not already used in the record");
  if (schema !== "ecs") return;
  for (const name of dotted.filter((one) => one !== "host.name")) {
    const other = [...ECS_NAMES, ...dotted.filter((one) => one !== name)].find((one) => overlaps(one, name));
    if (other !== undefined)
      refuse(["fields", name], `a name that does not conflict with the record's field ${other}`);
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
