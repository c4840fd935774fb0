import { z } from "zod";
import { checkRecordFields, lineRuleFields, recordFields, topicField, withFormat } from "./common-fields.ts";
import {
  containerFields,
  deliveryField,
  excludePathsField,
  pathField,
  pathPatternField,
} from "./inputs/file.ts";
import { type Journal, journalField } from "./inputs/journal.ts";
import { type Syslog, syslogField } from "./inputs/syslog.ts";

/** Longest line shipped as one record; a longer one is cut into parts, with a WARN and a count, never silently. */
const MAX_LINE_BYTES_DEFAULT = 512 * 1024;

/**
 * One entry of the collect config: which files go to which topic. The one place of its defaults and docs, with line-rules.ts. In `path`,
 * `excludePaths`, `topic`, `key` and `fields` a variable stands for what the agent knows by that name.
 */
const entryFields = {
  path: pathField.describe(
    "A file or a glob, absolute. * and ? stay within a folder name, ** crosses folders.",
  ),
  topic: topicField.describe("Kafka topic (a file name, for the file sink)."),
  excludePaths: excludePathsField.describe(
    "Patterns of files that are left out of path, by the same rules; dot files are included.",
  ),
  pathPattern: pathPatternField
    .optional()
    .describe("Finds parts of a file's path; its named groups are variables in topic, key and fields."),
  from: z
    .enum(["beginning", "end"])
    .default("beginning")
    .describe(
      "Where a file that is present when the entry is first applied is read from; later files are read from 0.",
    ),
  delivery: deliveryField,
  headers: z.boolean().default(true).describe("Kafka headers ip, path and pos on each record."),
  maxLineBytes: z
    .int()
    .min(1024)
    .max(16 * 1024 * 1024)
    .default(MAX_LINE_BYTES_DEFAULT)
    .describe("The longest line that is shipped as one record."),
  ...containerFields,
  ...lineRuleFields,
  ...recordFields,
};

/** An entry with a `path`. What may be of any kind is read by `parseEntry`. */
export const entrySchema = z.strictObject(entryFields).superRefine(checkRecordFields).overwrite(withFormat);

/** These are about files, or about finding records in a stream of bytes. A message comes whole. */
const ONLY_FOR_FILES = {
  path: true,
  excludePaths: true,
  pathPattern: true,
  delivery: true,
  container: true,
  encoding: true,
  multiline: true,
  partialLineTimeoutMs: true,
  ignoreOlderThanSeconds: true,
} as const;

const messageFields = z.strictObject(entryFields).omit(ONLY_FOR_FILES);

export const journalEntrySchema = messageFields
  .extend({
    journal: journalField.describe("In place of path: messages of the systemd journal. {} is all of it."),
  })
  .superRefine(checkRecordFields)
  .overwrite(withFormat);

/** A port has no past to begin in. */
export const syslogEntrySchema = messageFields
  .omit({ from: true })
  .extend({ syslog: syslogField.describe("In place of path: syslog messages that arrive at a port.") })
  .superRefine(checkRecordFields)
  .overwrite(withFormat);

/** Entries of all kinds have all of these, so that the rules for records need not know the kind. */
type Fields = z.output<typeof entrySchema>;

export type FileEntry = Fields & { readonly journal?: undefined; readonly syslog?: undefined };
/** Its `path` is derived, and names no file: `journal:nginx.service`. */
export type JournalEntry = Fields & { readonly journal: Journal; readonly syslog?: undefined };
/** Its `path` is derived, and names no file: `syslog:tcp://0.0.0.0:5514`. */
export type SyslogEntry = Fields & { readonly syslog: Syslog; readonly journal?: undefined };

/** An entry that ships whole messages. */
export type MessageEntry = JournalEntry | SyslogEntry;
/** `path` is what an entry of any kind is known by. Code that takes it for a pattern of files asks for a {@link FileEntry}. */
export type Entry = FileEntry | MessageEntry;

export function isFileEntry(entry: Entry): entry is FileEntry {
  return entry.journal === undefined && entry.syslog === undefined;
}
