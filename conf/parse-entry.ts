import { type Entry, entrySchema, journalEntrySchema, syslogEntrySchema } from "./collect-config.ts";
import { UTF_8 } from "./encodings.ts";
import { type Parsed, parseFields } from "./field-issues.ts";
import { journalPath } from "./journal-field.ts";
import { syslogPath } from "./syslog-field.ts";

/** One entry of any kind, with its defaults and its `path`. */
export function parseEntry(written: unknown): Parsed<Entry> {
  const has = (name: string) => typeof written === "object" && written !== null && name in written;
  const unused = { excludePaths: [], encoding: UTF_8, from: "beginning" as const };
  if (has("journal")) {
    const parsed = parseFields(journalEntrySchema, written);
    if (parsed.kind === "invalid") return parsed;
    return { kind: "valid", value: { ...unused, ...parsed.value, path: journalPath(parsed.value.journal) } };
  }
  if (has("syslog")) {
    const parsed = parseFields(syslogEntrySchema, written);
    if (parsed.kind === "invalid") return parsed;
    return { kind: "valid", value: { ...unused, ...parsed.value, path: syslogPath(parsed.value.syslog) } };
  }
  return parseFields(entrySchema, written);
}
