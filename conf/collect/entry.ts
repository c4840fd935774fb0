// The entries of a collect config. Each input kind has its schema in inputs/, and `parseEntry` picks the right one.
import type { z } from "zod";
import type { entrySchema } from "./inputs/file.ts";
import type { Journal } from "./inputs/journal.ts";
import type { Syslog } from "./inputs/syslog.ts";

export { entrySchema } from "./inputs/file.ts";
export { journalEntrySchema } from "./inputs/journal.ts";
export { syslogEntrySchema } from "./inputs/syslog.ts";

/** Parsed entries of every kind have all the file fields, so that the pipeline need not check the kind. */
type Fields = z.output<typeof entrySchema>;

export type FileEntry = Fields & { readonly journal?: undefined; readonly syslog?: undefined };
/** Its `path` is derived, not a file: `journal:nginx.service`. */
export type JournalEntry = Fields & { readonly journal: Journal; readonly syslog?: undefined };
/** Its `path` is derived, not a file: `syslog:tcp://0.0.0.0:5514`. */
export type SyslogEntry = Fields & { readonly syslog: Syslog; readonly journal?: undefined };

/** An entry that ships whole messages. */
export type MessageEntry = JournalEntry | SyslogEntry;
/** `path` identifies an entry of any kind. Code that treats it as a glob must take a {@link FileEntry}. */
export type Entry = FileEntry | MessageEntry;

export function isFileEntry(entry: Entry): entry is FileEntry {
  return entry.journal === undefined && entry.syslog === undefined;
}
