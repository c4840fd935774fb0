// The entries of a collect config, derived from the table of input kinds. `parseEntry` picks the right schema.
import type { z } from "zod";
import type { EntryFields } from "./inputs/file.ts";
import type { ConflictCheck, InputSchema, MessageSchema } from "./inputs/input-schema.ts";
import { INPUT_SCHEMAS, KINDS, type Kind, MESSAGE_SOURCES, type MessageSource } from "./inputs/kinds.ts";

export { entrySchema } from "./inputs/file.ts";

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
  return { take: (entry, name) => checks.get(kindOf(entry))?.take(entry, name) };
}
