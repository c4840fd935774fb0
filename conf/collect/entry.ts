// The entries of a collect config, derived from the table of input kinds. `parseEntry` picks the right schema.

import { z } from "zod";
import { LEDGER_FEATURE, VOLUME_FEATURE } from "../diagnostics/agent-status.ts";
import { isSection } from "../schema/coerce.ts";
import { replayTimeOptions } from "./common-fields.ts";
import type { EntryFields } from "./inputs/file.ts";
import type { ConflictCheck, InputSchema, MessageSchema } from "./inputs/input-schema.ts";
import { INPUT_SCHEMAS, KINDS, type Kind, MESSAGE_SOURCES, type MessageSource } from "./inputs/kinds.ts";
import { ALL_ANNOTATIONS } from "./metadata-fields.ts";
import { FILE_LIMIT_OPTIONS } from "./volume-fields.ts";

export { entrySchema } from "./inputs/file.ts";

/** Describes `off`. No entry schema has it, because merging the lists removes it before entries are parsed. */
export const offField = z
  .boolean()
  .default(false)
  .describe(
    "Disable this entry, and any entry with exactly the same path that the host gets from a group with lower precedence. A disabled entry needs no `topic`. Paths are compared after variables are expanded. For other inputs, repeat the `journal` or `syslog` field.",
  );

export type FileEntry = EntryFields & { readonly [K in MessageSource]?: undefined };
export type EntryOf<K extends Kind> = K extends MessageSource ? EntryFields & SourceOf<K> : FileEntry;
/** An entry that ships whole messages. Its `path` is derived, not a file: `journal:nginx.service`. */
export type MessageEntry = EntryOf<MessageSource>;
/** `path` identifies an entry of any kind. Code that treats it as a glob must take a {@link FileEntry}. */
export type Entry = EntryOf<Kind>;

type SourceOf<K extends MessageSource> = z.output<(typeof INPUT_SCHEMAS)[K]["source"]>;
/** The fields that replace `path`. An entry has at most one. */
export type Sources = { readonly [K in MessageSource]?: object | undefined };

export function kindOf(entry: MessageEntry): MessageSource;
export function kindOf(entry: Entry): Kind;
export function kindOf(entry: Sources): Kind {
  return MESSAGE_SOURCES.find((kind) => entry[kind] !== undefined) ?? "file";
}

export function isOfKind<K extends Kind>(entry: Entry, kind: K): entry is EntryOf<K> {
  return kindOf(entry) === kind;
}

export function isFileEntry(entry: Entry): entry is FileEntry {
  return isOfKind(entry, "file");
}

/** A row of the table. Pass its methods only entries of the same kind: the compiler does not check that. */
export function schemaOf(kind: MessageSource): MessageSchema<Sources>;
export function schemaOf(kind: Kind): InputSchema<Entry>;
export function schemaOf(kind: Kind): InputSchema<never> {
  return INPUT_SCHEMAS[kind];
}

/** Detects conflicts between the entries of one list. */
export function listConflicts(): ConflictCheck<Entry> {
  const checks = new Map(KINDS.map((kind) => [kind, schemaOf(kind).conflicts?.()]));
  return { claim: (entry, name) => checks.get(kindOf(entry))?.claim(entry, name) };
}

// The rest is for raw entries: parsed from JSON or YAML, but not validated.

/** Undefined for a file entry, or for a value that is not an entry. */
export function messageSourceOf(written: unknown): MessageSource | undefined {
  return isSection(written) ? MESSAGE_SOURCES.find((name) => name in written) : undefined;
}

export function isAboutFiles(written: unknown): boolean {
  return messageSourceOf(written) === undefined;
}

/** The entry's `path`, given or derived. Undefined if it is missing, or if the field it derives from is invalid. */
export function pathOf(written: unknown): string | undefined {
  if (!isSection(written)) return undefined;
  if (typeof written.path === "string") return written.path;
  const kind = messageSourceOf(written);
  if (kind === undefined) return undefined;
  const schema = schemaOf(kind);
  const { data } = schema.source.safeParse(written);
  return data && schema.path(data);
}

/** Whether this is a derived path. File paths begin with a slash or a variable. */
export function isDerivedPath(path: string): boolean {
  return MESSAGE_SOURCES.some((name) => path.startsWith(`${name}:`));
}

/** The agent accepts {@link replayTimeOptions}. */
export const REPLAY_TIMES_FEATURE = "replay-times";
/** The agent accepts {@link REDACTION_OPTIONS} and `parse.omitUnparsed`. */
export const REDACTION_FEATURE = "redaction";

/** The agent knows `kubernetes.volumes`. */
export const POD_VOLUMES_FEATURE = "pod-volumes";

/** The agent accepts `multiline` in a journal entry. */
export const JOURNAL_MULTILINE_FEATURE = "journal-multiline";

/** The options of a `redact` rule that agents before 0.4.0 reject. */
const REDACTION_OPTIONS = ["preset", "fields", "group", "keepFirst", "keepLast", "hash", "name"];

/** What an agent's status says about the configs that it accepts. */
export interface AgentSupport {
  readonly knownFields: readonly string[];
  readonly features?: readonly string[] | undefined;
}

/**
 * Describes a value that older agents reject although they know its field. Each value is tied to a feature, or to a field
 * that was added with it.
 */
export function unsupportedValue(
  written: unknown,
  { knownFields, features }: AgentSupport,
): string | undefined {
  if (!isSection(written)) return undefined;
  const [timeOption] = features?.includes(REPLAY_TIMES_FEATURE) ? [] : replayTimeOptions(written);
  if (timeOption !== undefined) return `"${timeOption}" for records without a line time`;
  const redaction = features?.includes(REDACTION_FEATURE) ? undefined : redactionOption(written);
  if (redaction !== undefined) return redaction;
  const { schema, fields, compression, kubernetes, rateLimit } = written;
  const limitOption = FILE_LIMIT_OPTIONS.find((name) => isSection(rateLimit) && name in rateLimit);
  if (limitOption !== undefined && !features?.includes(VOLUME_FEATURE)) return `"rateLimit.${limitOption}"`;
  if (isSection(kubernetes) && "volumes" in kubernetes && !features?.includes(POD_VOLUMES_FEATURE))
    return '"kubernetes.volumes"';
  const podList = ["shipUnknown", "discardUnknown"].find(
    (name) => isSection(kubernetes) && name in kubernetes,
  );
  if (podList !== undefined && !features?.includes(LEDGER_FEATURE)) return `"kubernetes.${podList}"`;
  if ("journal" in written && "multiline" in written && !features?.includes(JOURNAL_MULTILINE_FEATURE))
    return '"multiline" for the journal';
  if (written.partitioner === "rack-aware" && !features?.includes(VOLUME_FEATURE))
    return 'the partitioner "rack-aware"';
  if ((compression === "lz4" || compression === "snappy") && !knownFields.includes("partitioner"))
    return `the compression "${compression}"`;
  if (!knownFields.includes("template")) {
    const { parse } = written;
    if (isSection(parse) && "decode" in parse) return '"parse.decode"';
    if (isSection(kubernetes)) {
      const option = ["status", "parsers"].find((name) => name in kubernetes);
      if (option !== undefined) return `"kubernetes.${option}"`;
      if ([kubernetes.annotations].flat().includes(ALL_ANNOTATIONS)) return '"*" in "kubernetes.annotations"';
    }
  }
  if (knownFields.includes("parse")) return undefined;
  if (schema === "filebeat" || schema === "fluent-bit" || schema === "vector")
    return `the schema "${schema}"`;
  const isNested = isSection(fields) && Object.values(fields).some((value) => typeof value === "object");
  return isNested ? 'a list or object in "fields"' : undefined;
}

/** Describes the first option that needs {@link REDACTION_FEATURE}. */
function redactionOption({ redact, parse, kubernetes }: Record<string, unknown>): string | undefined {
  const rules = [redact].flat().filter(isSection);
  const option = REDACTION_OPTIONS.find((name) => rules.some((rule) => name in rule));
  if (option !== undefined) return `"${option}" in a "redact" rule`;
  const hasOmit = (parser: unknown) => isSection(parser) && "omitUnparsed" in parser;
  if (hasOmit(parse)) return '"parse.omitUnparsed"';
  const byName = isSection(kubernetes) && isSection(kubernetes.parsers) && kubernetes.parsers.byName;
  return isSection(byName) && Object.values(byName).some(hasOmit)
    ? '"omitUnparsed" in "kubernetes.parsers"'
    : undefined;
}

/** The strings whose variables determine whether an agent accepts the entry. */
export function decidingTexts(entry: unknown): readonly string[] {
  if (!isSection(entry)) return [];
  const ofSource = MESSAGE_SOURCES.map((name) => entry[name]).flatMap((source) =>
    isSection(source) ? Object.values(source) : [],
  );
  const ofRoutes = [entry.routes].flat().map((route) => (isSection(route) ? route.topic : undefined));
  return [entry.path, entry.topic, entry.excludePaths, ...ofRoutes, ...ofSource]
    .flat()
    .filter((text) => typeof text === "string");
}
