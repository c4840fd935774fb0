// The options that parse a line into fields, and then filter, reshape and route records by them.

import { z } from "zod";
import { isOneEditAway, nearestHint } from "../schema/suggestions.ts";
import {
  ATTRIBUTES_PREFIX,
  conditionField,
  isLevelTest,
  LEVEL_FIELD,
  LINE_FIELD,
  PATH_FIELD,
} from "./conditions.ts";
import { type ContainerFormat, mayMatchContainers } from "./containers.ts";
import { levelNameField } from "./levels.ts";
import {
  hasAnnotation,
  METADATA_NAMES,
  type MetadataFields,
  metadataKinds,
  RELATED_KINDS,
  relatedKinds,
  relatedLabels,
} from "./metadata-fields.ts";
import {
  CORE_FIELDS,
  CORE_NAMES,
  coreSources,
  droppedWithSources,
  OTEL_CORE_FIELDS,
} from "./normalized-names.ts";
import {
  FIELD_NAME_EXPECTED,
  fieldNameField,
  isFieldName,
  type Parse,
  parsedNames,
  parseField,
} from "./parse/parse-field.ts";
import type { StaticFields } from "./static-fields.ts";
import { topicField } from "./topic.ts";
import { sampleField } from "./volume-fields.ts";

const CONDITIONS_MAX = 32;
const NAMES_MAX = 256;
/** Shorter names, such as `host` and `vhost`, often differ by one letter on purpose. */
const TYPO_LENGTH_MIN = 5;
const LEVEL_PARSER = '"parse" to be set, such as {"preset": "json"}, because only a parsed line has a level';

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

/** The fields of an input that have members. */
const SOURCE_OBJECTS = [
  "journal",
  "structuredData",
  "kubernetes.labels",
  "kubernetes.annotations",
  ...RELATED_KINDS.map(relatedLabels),
  "docker.labels",
];

/** The fields that each `schema` adds to a record, except for the line and the metadata. */
const SCHEMA_FIELDS: Readonly<Record<string, string>> = {
  logagent: "time ip path offset pos host lineTime stream attributes part parseError",
  ecs: "@timestamp log.file.path log.offset event.id event.created ecs.version host.name agent.type agent.name stream logagent.part logagent.parse_error",
  filebeat:
    "@timestamp @metadata.beat @metadata.type @metadata.version log.file.path log.offset log.flags event.kind event.created input.type ecs.version host.name agent.id agent.name agent.type agent.version stream logagent.part logagent.parse_error",
  "fluent-bit": "@timestamp time stream _p part parse_error",
  otel: "log.file.path log.file.name log.file.record_offset log.record.uid log.iostream logagent.part logagent.parse_error",
  vector: "timestamp file host source_type stream part parse_error",
};
/** What the schemas call the line, if not `message`. */
const LINE_NAMES: Readonly<Record<string, string>> = { logagent: "line", "fluent-bit": "log", otel: "body" };
/** Entries drop these parsed fields because the record has its own, and not to hide them. */
const HARMLESS_FIELD = /(?:^|\.)(?:@metadata|@?timestamp|time)$/;
/** The objects in which the schemas put the metadata of a container. */
const METADATA_OBJECT = /^(?:kubernetes|docker|container|orchestrator|k8s)(?:\.|$)/;

const conditionsField = z.array(conditionField).min(1).max(CONDITIONS_MAX).optional();
const namesField = z.array(fieldNameField).min(1).max(NAMES_MAX).optional();

const renamesField = z.record(z.string(), z.string()).superRefine((renames, context) => {
  const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
  if (Object.keys(renames).length > NAMES_MAX) refuse([], `at most ${NAMES_MAX} fields`);
  for (const [from, to] of Object.entries(renames))
    if (!isFieldName(from) || (to !== "" && !isFieldName(to))) refuse([from], FIELD_NAME_EXPECTED);
});

const copySchema = z.strictObject({
  from: fieldNameField.describe("The field or object to copy, by its name before any rename."),
  to: fieldNameField.describe("The name of the copy."),
});

const routeSchema = z.strictObject({
  topic: topicField.describe(
    "Topic for the matching records. It may contain the agent's variables. Variables from a file's path are not available, and metrics name the entry's `topic`.",
  ),
  when: conditionField.describe(
    'The condition that a record must match, such as `{"status": {"min": 500}}`.',
  ),
});

const coreField = (content: string, use = "`normalize`") =>
  fieldNameField
    .optional()
    .describe(
      `Parsed field that holds the ${content}, for ${use}. By default, [common names](normalize.md#message-level-and-trace) are tried.`,
    );

export const fieldRules = {
  parse: parseField
    .optional()
    .describe(
      "Parses each line into fields. Set exactly one of `preset`, `pattern`, `grok` and `columns`. A line that fails to parse is shipped as text: see `omitUnparsed`. Implies the `json` format, unless `format` is set.",
    ),
  normalize: z.boolean().optional().meta({
    description:
      "Put a parsed line's message, level, trace ID and span ID where the schema expects them, and give a preset's fields [the schema's names](normalize.md). Requires the schema `ecs` or `otel`.",
    default: false,
  }),
  messageField: coreField("message"),
  levelField: coreField("level", "`normalize` and conditions on `@level`"),
  levelValues: z
    .record(z.string().min(1).max(64), levelNameField)
    .refine((values) => Object.keys(values).length <= NAMES_MAX, `at most ${NAMES_MAX} values`)
    .optional()
    .describe(
      'The [levels](normalize.md#levels) that a program\'s own words or numbers stand for, such as `{"AUDIT": "info", "30": "warn"}`.',
    ),
  traceIdField: coreField("trace ID"),
  spanIdField: coreField("span ID"),
  includeWhen: conditionsField.describe(
    'Conditions on fields, such as `[{"level": ["warn", "error"]}]`. If set, only records that match at least one of them are shipped.',
  ),
  excludeWhen: conditionsField.describe("Conditions on fields. Records that match any of them are dropped."),
  keepFields: namesField.describe(
    "Remove all fields from the JSON record except these and the renamed ones. With `otel` and `normalize`, name `body` to keep the message. Requires the `json` format.",
  ),
  dropFields: namesField.describe(
    "Remove these fields from the JSON record. A name covers an object's members, but doesn't reach into lists. `a` also covers `_a`, unless that is renamed. With `otel`, names refer to the log record's attributes. Requires the `json` format.",
  ),
  renameFields: renamesField
    .optional()
    .describe(
      'New names for fields of the JSON record, such as `{"level": "log.level"}`. An empty name moves the members of an object to the top level. Requires the `json` format.',
    ),
  copyFields: z
    .array(copySchema)
    .min(1)
    .max(NAMES_MAX)
    .optional()
    .describe(
      "Fields to add to the JSON record with the value of another. `keepFields`, `dropFields` and `renameFields` don't apply to the copies. So a copied object keeps the members that `dropFields` removes from the original. Requires the `json` format.",
    ),
  overwriteFields: namesField.describe(
    "Fields of the JSON record that a parsed field of the same name replaces, by their names after any rename. Otherwise, both are kept, and one gets a leading underscore. Requires `parse` and the `json` format.",
  ),
  routes: z
    .array(routeSchema)
    .min(1)
    .max(CONDITIONS_MAX)
    .optional()
    .describe(
      "Chooses the topic by a record's fields. The first matching route is used, and other records go to `topic`.",
    ),
  sample: sampleField,
  sampleRateField: fieldNameField
    .optional()
    .describe(
      "Add the rule's `oneIn` to each sampled record under this field name, so that consumers can estimate totals. Requires `sample` and the `json` format.",
    ),
};

export type FieldRules = z.output<z.ZodObject<typeof fieldRules>>;

type Checked = FieldRules &
  MetadataFields & {
    readonly fields: StaticFields;
    readonly path?: string | undefined;
    readonly container?: ContainerFormat | undefined;
    readonly timeField?: string | undefined;
    readonly schema?: string | undefined;
    readonly jsonField?: string | undefined;
    readonly redact?: readonly { readonly fields?: readonly string[] | undefined }[] | undefined;
    readonly journal?: unknown;
    readonly syslog?: unknown;
  };

/** Each field that a condition tests or that sampling reads, with its place in the entry. */
export function testedFields({ includeWhen = [], excludeWhen = [], routes = [], sample = [] }: FieldRules) {
  const ofConditions = [
    ...includeWhen.map((when, index) => ({ when, path: ["includeWhen", index] })),
    ...excludeWhen.map((when, index) => ({ when, path: ["excludeWhen", index] })),
    ...routes.map(({ when }, index) => ({ when, path: ["routes", index, "when"] })),
    ...sample.map(({ when = {} }, index) => ({ when, path: ["sample", index, "when"] })),
  ].flatMap(({ when, path }) =>
    Object.keys(when).map((name) => ({ name, path: [...path, name], isLevel: isLevelTest(when[name]) })),
  );
  const hashed = sample.flatMap(({ by }, index) =>
    by === undefined ? [] : { name: by, path: ["sample", index, "by"], isLevel: false },
  );
  return [...ofConditions, ...hashed];
}

/** The fields that an entry's input provides for conditions. */
export function sourceFields(entry: Checked): readonly string[] {
  const source = (["journal", "syslog"] as const).find((kind) => entry[kind] !== undefined);
  if (source !== undefined)
    return MESSAGE_ATTRIBUTES[source].flatMap((name) => [name, ATTRIBUTES_PREFIX + name]);
  return [
    ...(mayMatchContainers(entry.container, entry.path ?? "") ? ["stream"] : []),
    ...metadataKinds(entry).flatMap((kind) => METADATA_NAMES[kind].map((name) => `${kind}.${name}`)),
    ...relatedKinds(entry).map(relatedLabels),
  ];
}

/** Rejects references to fields that no record can have. A misspelled name in `includeWhen` would drop every line. */
export function checkFieldRules(entry: Checked, context: z.RefinementCtx): void {
  const refuse = (path: (string | number)[], message: string) =>
    context.addIssue({ code: "custom", path, message });
  const { parse, timeField, jsonField } = entry;
  if (context.issues.length > 0) return;
  if (parse !== undefined && jsonField !== undefined)
    refuse(["jsonField"], 'it to be omitted with "parse": use "parse.target" instead');
  if (parse === undefined && entry.overwriteFields !== undefined)
    refuse(["overwriteFields"], '"parse" to be set with it');
  if (entry.sample === undefined && entry.sampleRateField !== undefined)
    refuse(["sampleRateField"], '"sample" to be set with it');
  const catchAll = entry.sample?.slice(0, -1).findIndex(({ when }) => when === undefined) ?? -1;
  if (catchAll !== -1)
    refuse(["sample", catchAll], 'a "when", or this rule to be the last: the first matching rule applies');
  const parsers = [parse, ...Object.values(entry.kubernetes?.parsers?.byName ?? {})];
  if (entry.redact?.length && parsers.some((one) => one?.decode?.some((rule) => rule.unescape)))
    refuse(
      ["redact"],
      'no "unescape" in "parse.decode", which could reveal text that "redact" did not match',
    );
  for (const { name, path } of reshapedFields(entry))
    if (jsonField !== undefined && name.startsWith(`${jsonField}.`))
      refuse(
        path,
        `a field outside "jsonField", which is copied as it is: use "parse": {"preset": "json", "target": "${jsonField}"} instead`,
      );
  for (const [index, name] of (entry.dropFields ?? []).entries())
    if (entry.copyFields?.some(({ to }) => name.startsWith(`${to}.`)))
      refuse(
        ["dropFields", index],
        'a field outside the copies of "copyFields": copy only the wanted members',
      );
  for (const { name, path } of testedFields(entry)) {
    const annotation = name.replace(/^kubernetes\.annotations\./, "");
    if (annotation !== name && entry.kubernetes !== undefined && !hasAnnotation(entry.kubernetes, annotation))
      refuse(path, `"${annotation}" to be listed in "kubernetes.annotations"`);
    for (const kind of RELATED_KINDS)
      if (name.startsWith(relatedLabels(kind)) && entry.kubernetes && !relatedKinds(entry).includes(kind))
        refuse(path, `"kubernetes.${kind}Metadata" to be set`);
  }
  checkNormalize(entry, refuse);
  const parsed = parse === undefined ? [] : parsedNames(parse);
  if (parsed === undefined) return;

  const notParsed = (name: string) => `a field that "parse" produces${hint(name, parsed)}`;
  for (const name of Object.keys(parse?.types ?? {}))
    if (!parsed.includes(name)) refuse(["parse", "types", name], notParsed(name));
  if (parse !== undefined && timeField !== undefined && !parsed.includes(timeField))
    refuse(["timeField"], notParsed(timeField));

  const others = [...sourceFields(entry), ...Object.keys(entry.fields)];
  const objects = others.filter(
    (name) =>
      SOURCE_OBJECTS.includes(name.replace(ATTRIBUTES_PREFIX, "")) || typeof entry.fields[name] === "object",
  );
  for (const { name, path, isLevel } of testedFields(entry)) {
    if (
      isLevel ||
      [LINE_FIELD, PATH_FIELD, ...parsed, ...others].includes(name) ||
      objects.some((object) => name.startsWith(`${object}.`))
    )
      continue;
    if (name === LEVEL_FIELD) {
      const needsParser = parse === undefined && !others.includes("priority");
      refuse(
        path,
        `a test such as {"atLeast": "error"} or {"below": "warn"}${needsParser ? `, and ${LEVEL_PARSER}` : ""}`,
      );
      continue;
    }
    const fix = parse === undefined ? ', or "parse" to be set' : "";
    refuse(path, `a field that the records have${hint(name, [...parsed, ...others])}${fix}`);
  }
}

function checkNormalize(entry: Checked, refuse: (path: (string | number)[], message: string) => void): void {
  const { normalize, schema, parse } = entry;
  if (normalize && schema !== "ecs" && schema !== "otel")
    refuse(["normalize"], 'the schema "ecs" or "otel" to be set with it');
  if (normalize && entry.jsonField !== undefined)
    refuse(["jsonField"], 'it to be omitted with "normalize": use "parse" with the preset "json" instead');
  const parsed =
    entry.kubernetes?.parsers !== undefined ? undefined : parse === undefined ? [] : parsedNames(parse);
  const isParsed = (name: string) => parsed?.includes(name) ?? true;
  const levelTests = testedFields(entry).filter(({ isLevel }) => isLevel);
  for (const core of CORE_NAMES) {
    const option = `${core}Field` as const;
    const name = entry[option];
    if (name === undefined) continue;
    if (!isParsed(name)) refuse([option], `a field that "parse" produces${hint(name, parsed ?? [])}`);
    else if (!normalize && core !== "level") refuse([option], '"normalize": true to be set with it');
  }
  for (const option of ["levelField", "levelValues"] as const)
    if (entry[option] !== undefined && !normalize && levelTests.length === 0)
      refuse([option], `"normalize": true or a condition on "${LEVEL_FIELD}" to be set with it`);
  if (sourceFields(entry).includes("priority") || coreSources(entry, "level").some(isParsed)) return;
  for (const { path } of levelTests)
    refuse(
      path,
      parse === undefined
        ? LEVEL_PARSER
        : 'records with a level: a "parse" that produces "level", or "levelField"',
    );
}

/** Advice for `logagent check`. These entries may be just as intended, so they get no warning. */
export function fieldHints(entry: Checked): readonly string[] {
  const { schema, parse, normalize, kubernetes, dropFields = [], redact = [] } = entry;
  const hints: string[] = [];
  const parses = (parse ?? kubernetes?.parsers) !== undefined;
  if ((schema === "ecs" || schema === "otel") && parses && normalize === undefined)
    hints.push(
      `set "normalize": true to put the message, level and trace IDs where the schema "${schema}" expects them, or false to keep the parser's names`,
    );
  const hidden = [...dropFields, ...redact.flatMap((rule) => rule.fields ?? [])];
  if (schema === "otel" && normalize && hidden.includes("body"))
    hints.push(
      '"body" in "dropFields" or "redact" also means the message: for only a parsed field, set "parse.target" and write "TARGET.body"',
    );
  if (!normalize && testedFields(entry).some(({ name, isLevel }) => name === LEVEL_FIELD && !isLevel))
    hints.push(
      `"${LEVEL_FIELD}" is looked up in the parsed line here: to test the level of any format, write {"atLeast": "warn"} or {"below": "warn"}`,
    );
  return hints;
}

/** Warnings for names that are valid, because the line or the schema could have them, but probably wrong. */
export function fieldWarnings(entry: Checked): readonly string[] {
  const { parse, renameFields = {} } = entry;
  if (parse === undefined) return [];
  const parsed = parsedNames(parse);
  const prefix = parse.target === undefined ? "" : `${parse.target}.`;
  const testedNames = testedFields(entry).map(({ name }) => name);
  const tested = testedFields(entry).flatMap(({ name, path }) => {
    const builtIn = [LINE_FIELD, PATH_FIELD].find((one) => one !== name && one === name.toLowerCase());
    if (builtIn !== undefined)
      return `field "${path[0]}" tests "${name}", which is looked up in the parsed line: did you mean "${builtIn}"?`;
    const renamed = Object.keys(renameFields).find(
      (from) => renameFields[from] === name && from !== `_${name}`,
    );
    const meant = renamed ?? name;
    const original = meant.startsWith(prefix) ? meant.slice(prefix.length) : meant;
    if (parsed !== undefined || original === name) return [];
    if (parse.decode?.some(({ target }) => target === name)) return [];
    // The line may have the new name too. Testing it is deliberate beside the old name, or if a static field gets it.
    const isStatic = Object.keys(entry.fields).some((one) =>
      meant.replace(/^fields\./, "").startsWith(`${one}.`),
    );
    if (renamed !== undefined && (isStatic || testedNames.includes(original))) return [];
    return `field "${path[0]}" tests "${name}", but conditions use the names in the line: did you mean "${original}"?`;
  });
  const known = (parsed ?? []).map((name) => prefix + name);
  const reshaped = reshapedFields(entry).flatMap(({ name, path }) => {
    const meant = known.find(
      (one) => one === prefix + name || (name.length >= TYPO_LENGTH_MIN && isOneEditAway(one, name)),
    );
    if (meant === undefined || known.includes(name.replace(/^_/, ""))) return [];
    return `field "${path[0]}" has "${name}", which "parse" does not produce: did you mean "${meant}"?`;
  });
  return [...tested, ...reshaped, ...levelWarnings(entry, parse), ...unparsedWarnings(entry, parse)];
}

/** Conditions run before `normalize`, so they don't see the level under the schema's name. */
function levelWarnings(entry: Checked, parse: Parse): readonly string[] {
  if (!entry.normalize || parsedNames(parse) !== undefined) return [];
  const names = [LEVEL_FIELD, ...(entry.schema === "ecs" ? [CORE_FIELDS.level] : OTEL_CORE_FIELDS.level)];
  return testedFields(entry)
    .filter(({ name, isLevel }) => !isLevel && names.includes(name) && name !== entry.levelField)
    .map(
      ({ name, path }) =>
        `field "${path[0]}" tests "${name}", which matches only lines that have a key of that name: write {"${LEVEL_FIELD}": {"atLeast": "error"}} to test the normalized level, or set "levelField" to "${name}" if the lines have that key`,
    );
}

/** The parsed fields that an entry removes, by their names in the record. */
export interface RemovedFields {
  readonly dropped: readonly string[];
  /** If defined, all other fields are removed. */
  readonly kept: readonly string[] | undefined;
}

/** Undefined if the entry ships every parsed field. */
export function removedFields(entry: Checked, parse: Parse): RemovedFields | undefined {
  const { keepFields, renameFields = {} } = entry;
  const dropped = droppedWithSources(entry).filter((name) => mayBeParsed(name, entry, parse));
  const kept = keepFields && [...keepFields, ...Object.keys(renameFields)];
  const prefix = parse.target === undefined ? "" : `${parse.target}.`;
  const isKept = (field: string) => kept?.some((name) => `${prefix}${field}.`.startsWith(`${name}.`)) ?? true;
  // The empty name stands for the fields that depend on the line.
  if (!(parsedNames(parse) ?? [""]).every(isKept)) return { dropped, kept };
  return dropped.length === 0 ? undefined : { dropped, kept: undefined };
}

function unparsedWarnings(entry: Checked, parse: Parse): readonly string[] {
  const removed = removedFields(entry, parse);
  if (removed === undefined) return [];
  const [dropped] = removed.dropped;
  const exposed = removed.dropped.find((name) => !HARMLESS_FIELD.test(name));
  if (parse.keepLine && exposed !== undefined && keepsLineField(entry))
    return [
      `field "dropFields" removes "${exposed}", but "parse.keepLine" ships the line that has it: use "redact" instead`,
    ];
  if (parse.omitUnparsed !== undefined) return [];
  const rule =
    removed.kept === undefined ? `"dropFields" removes "${dropped}"` : '"keepFields" removes fields';
  return [
    `field ${rule}, so a line that fails to parse is masked, or shipped whole by agents before 0.5.0: set "parse.omitUnparsed" to true to omit its text, or to false to keep it`,
  ];
}

function keepsLineField({ schema = "logagent", normalize, keepFields, dropFields = [] }: Checked): boolean {
  const original = schema === "ecs" ? "event.original" : "log.record.original";
  const line = normalize ? original : (LINE_NAMES[schema] ?? "message");
  const coversLine = (name: string) => `${line}.`.startsWith(`${name}.`);
  return !dropFields.some(coversLine) && (keepFields?.some(coversLine) ?? true);
}

/** Whether a name in the record covers a parsed field. If those depend on the line, it does unless the agent adds that field. */
function mayBeParsed(name: string, entry: Checked, parse: Parse): boolean {
  const covers = (field: string) => `${field}.`.startsWith(`${name}.`);
  const { target } = parse;
  const parsed = entry.kubernetes?.parsers === undefined ? parsedNames(parse) : undefined;
  if (parsed !== undefined) {
    const placed = parsed.map((one) => (target === undefined ? one : `${target}.${one}`));
    // A field that loses a collision gets an underscore, and escapes the rule if it is renamed.
    return placed.some(
      (one) => covers(`_${one}`) || (covers(one) && entry.renameFields?.[`_${one}`] === undefined),
    );
  }
  if (target !== undefined) return covers(target) || name.startsWith(`${target}.`);
  if (metadataKinds(entry).length > 0 && METADATA_OBJECT.test(name)) return false;
  return (
    !SCHEMA_FIELDS[entry.schema ?? "logagent"]?.split(" ").some(covers) &&
    !Object.keys(entry.fields).some(covers)
  );
}

function reshapedFields({
  keepFields = [],
  dropFields = [],
  renameFields = {},
  copyFields = [],
}: FieldRules) {
  return [
    ...copyFields.map(({ from }, index) => ({ name: from, path: ["copyFields", index, "from"] })),
    ...keepFields.map((name, index) => ({ name, path: ["keepFields", index] })),
    ...dropFields.map((name, index) => ({ name, path: ["dropFields", index] })),
    ...Object.keys(renameFields).map((name) => ({ name, path: ["renameFields", name] })),
  ];
}

function hint(name: string, known: readonly string[]): string {
  return nearestHint(name, known, known.length === 0 ? "" : ` (${known.join(", ")})`);
}
