// The options that parse a line into fields, and then filter, reshape and route records by them.
import { z } from "zod";
import { nearestHint } from "../schema/suggestions.ts";
import { conditionField } from "./conditions.ts";
import {
  FIELD_NAME_EXPECTED,
  fieldNameField,
  isFieldName,
  parsedNames,
  parseField,
} from "./parse/parse-field.ts";
import type { StaticFields } from "./static-fields.ts";
import { topicField } from "./topic.ts";

const CONDITIONS_MAX = 32;
const NAMES_MAX = 256;

/** The attributes of journal and syslog messages that conditions can test. */
const MESSAGE_ATTRIBUTES = {
  journal: [
    "host",
    "app",
    "pid",
    "priority",
    "facility",
    "messageId",
    "unit",
    "uid",
    "executable",
    "bootId",
    "journal",
  ],
  syslog: ["host", "app", "pid", "priority", "facility", "messageId", "peer", "structuredData"],
};

const conditionsField = z.array(conditionField).min(1).max(CONDITIONS_MAX).optional();
const namesField = z.array(fieldNameField).min(1).max(NAMES_MAX).optional();

const renamesField = z.record(z.string(), z.string()).superRefine((renames, context) => {
  const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
  if (Object.keys(renames).length > NAMES_MAX) refuse([], `at most ${NAMES_MAX} fields`);
  for (const [from, to] of Object.entries(renames))
    if (!isFieldName(from) || (to !== "" && !isFieldName(to))) refuse([from], FIELD_NAME_EXPECTED);
});

const routeSchema = z.strictObject({
  topic: topicField.describe("Topic for the matching records. It may contain the agent's variables."),
  when: conditionField.describe(
    'The condition that a record must match, such as `{"status": {"min": 500}}`.',
  ),
});

export const fieldRules = {
  parse: parseField
    .optional()
    .describe(
      "Parses each line into fields. Set exactly one of `preset`, `pattern`, `grok` and `columns`. A line that fails to parse is shipped whole. Implies the `json` format, unless `format` is set. Needs agent 0.3.0 or later.",
    ),
  includeWhen: conditionsField.describe(
    'Conditions on fields, such as `[{"level": ["warn", "error"]}]`. If set, only records that match at least one of them are shipped.',
  ),
  excludeWhen: conditionsField.describe("Conditions on fields. Records that match any of them are dropped."),
  keepFields: namesField.describe(
    "Remove all fields from the JSON record except these and the renamed ones. Requires the `json` format.",
  ),
  dropFields: namesField.describe("Remove these fields from the JSON record. Requires the `json` format."),
  renameFields: renamesField
    .optional()
    .describe(
      'New names for fields of the JSON record, such as `{"level": "log.level"}`. An empty name moves the members of an object to the top level. Requires the `json` format.',
    ),
  routes: z
    .array(routeSchema)
    .min(1)
    .max(CONDITIONS_MAX)
    .optional()
    .describe(
      "Chooses the topic by a record's fields. The first matching route is used, and other records go to `topic`.",
    ),
};

export type FieldRules = z.output<z.ZodObject<typeof fieldRules>>;

type Checked = FieldRules & {
  readonly fields: StaticFields;
  readonly timeField?: string | undefined;
  readonly jsonField?: string | undefined;
  readonly journal?: unknown;
  readonly syslog?: unknown;
};

/** Each field that a condition tests, with its place in the entry. */
export function testedFields({ includeWhen = [], excludeWhen = [], routes = [] }: FieldRules) {
  return [
    ...includeWhen.map((when, index) => ({ when, path: ["includeWhen", index] })),
    ...excludeWhen.map((when, index) => ({ when, path: ["excludeWhen", index] })),
    ...routes.map(({ when }, index) => ({ when, path: ["routes", index, "when"] })),
  ].flatMap(({ when, path }) => Object.keys(when).map((name) => ({ name, path: [...path, name] })));
}

/** Rejects references to fields that no record can have. A misspelled name in `includeWhen` would drop every line. */
export function checkFieldRules(entry: Checked, context: z.RefinementCtx): void {
  const refuse = (path: (string | number)[], message: string) =>
    context.addIssue({ code: "custom", path, message });
  const { parse, timeField, jsonField } = entry;
  if (context.issues.length > 0) return;
  if (parse !== undefined && jsonField !== undefined)
    refuse(["jsonField"], 'it to be omitted with "parse": use "parse.target" instead');
  const parsed = parse === undefined ? [] : parsedNames(parse);
  if (parsed === undefined) return;

  const notParsed = (name: string) => `a field that "parse" produces${hint(name, parsed)}`;
  for (const name of Object.keys(parse?.types ?? {}))
    if (!parsed.includes(name)) refuse(["parse", "types", name], notParsed(name));
  if (parse !== undefined && timeField !== undefined && !parsed.includes(timeField))
    refuse(["timeField"], notParsed(timeField));

  const source = (["journal", "syslog"] as const).find((kind) => entry[kind] !== undefined);
  const others = [
    ...(source === undefined ? ["stream"] : MESSAGE_ATTRIBUTES[source]),
    ...Object.keys(entry.fields),
  ];
  for (const { name, path } of testedFields(entry)) {
    if (parsed.includes(name) || others.some((other) => `${name}.`.startsWith(`${other}.`))) continue;
    const fix = parse === undefined ? ', or "parse" to be set' : "";
    refuse(path, `a field that the records have${hint(name, [...parsed, ...others])}${fix}`);
  }
}

function hint(name: string, known: readonly string[]): string {
  return nearestHint(name, known, ` (${known.join(", ")})`);
}
