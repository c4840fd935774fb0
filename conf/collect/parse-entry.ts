import { type Parsed, parseFields } from "../schema/field-issues.ts";
import { mistakenSource, sourceIssue } from "../source-mistakes.ts";
import { UTF_8 } from "./encodings.ts";
import { type Entry, entrySchema, journalEntrySchema, syslogEntrySchema } from "./entry.ts";
import { journalPath } from "./inputs/journal.ts";
import { syslogPath } from "./inputs/syslog.ts";
import { isSection, MESSAGE_SOURCES, messageSourceOf } from "./raw-entry.ts";

const SCHEMAS = { path: entrySchema, journal: journalEntrySchema, syslog: syslogEntrySchema };
/** What an entry that ships messages has for the fields that it may not name. */
const UNUSED = { excludePaths: [], encoding: UTF_8, from: "beginning" as const };

/** One entry of any kind, with its defaults and its `path`. */
export function parseEntry(written: unknown): Parsed<Entry> {
  if (!isSection(written)) return parseFields(entrySchema, written);
  const mistaken = mistakenSource(written);
  if (mistaken !== undefined) return { kind: "invalid", issues: [mistaken] };
  const parsed = parseKind(written);
  if (parsed.kind === "valid") return parsed;
  return { kind: "invalid", issues: parsed.issues.map((issue) => sourceIssue(issue, written)) };
}

/** The schema that an entry is held against. */
export function schemaOfEntry(written: unknown) {
  return SCHEMAS[messageSourceOf(written) ?? "path"];
}

function parseKind(written: unknown): Parsed<Entry> {
  switch (messageSourceOf(written)) {
    case "journal":
      return withPath(parseFields(journalEntrySchema, written), ({ journal }) => journalPath(journal));
    case "syslog":
      return withPath(parseFields(syslogEntrySchema, written), ({ syslog }) => syslogPath(syslog));
    case undefined:
      return parseFields(entrySchema, written, { otherNames: MESSAGE_SOURCES });
  }
}

function withPath<Fields>(parsed: Parsed<Fields>, pathOf: (fields: Fields) => string) {
  if (parsed.kind === "invalid") return parsed;
  return { kind: "valid" as const, value: { ...UNUSED, ...parsed.value, path: pathOf(parsed.value) } };
}
