import { FILE_SCHEMA } from "./file.ts";
import { JOURNAL_SCHEMA } from "./journal.ts";
import { SYSLOG_SCHEMA } from "./syslog.ts";

/**
 * The input kinds, in the order in which messages list them. Except for `file`, a key is also the name of the entry's
 * field. logagent/inputs/kinds.ts has the matching table of implementations.
 */
export const INPUT_SCHEMAS = {
  file: FILE_SCHEMA,
  journal: JOURNAL_SCHEMA,
  syslog: SYSLOG_SCHEMA,
};

export type Kind = keyof typeof INPUT_SCHEMAS;
/** A kind that ships messages, and the field that replaces `path` in its entries. */
export type MessageSource = Exclude<Kind, "file">;

export const KINDS = Object.keys(INPUT_SCHEMAS) as readonly Kind[];
export const MESSAGE_SOURCES = KINDS.filter((kind) => kind !== "file");
