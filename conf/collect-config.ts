import { z } from "zod";
import { containerFields } from "./container-field.ts";
import { excludePathsField, pathField } from "./entry-paths.ts";
import { lineRuleFields } from "./line-rules.ts";
import { pathPatternField } from "./path-pattern-field.ts";
import { checkRecordFields, recordFields, withFormat } from "./record-fields.ts";
import { topicField } from "./topic-field.ts";

/** Longest line shipped as one record; a longer one is cut into parts, with a WARN and a count, never silently. */
const MAX_LINE_BYTES_DEFAULT = 512 * 1024;

/**
 * One entry of the collect config: which files go to which topic. The one place of its defaults and docs, with line-rules.ts. In `path`,
 * `excludePaths`, `topic`, `key` and `fields` a variable stands for what the agent knows by that name.
 */
const entryFields = {
  /** A file or a glob, absolute. `*` and `?` stay within a folder name, `**` crosses folders. */
  path: pathField,
  /** Kafka topic (a file name, for the file sink). */
  topic: topicField,
  /** Patterns of files that are left out of `path`, by the same rules; dot files are included. */
  excludePaths: excludePathsField,
  /** Finds parts of a file's path; its named groups are variables in `topic`, `key` and `fields`. */
  pathPattern: pathPatternField.optional(),
  /** Where a file that is present when the entry is first applied is read from; later files are read from 0. */
  from: z.enum(["beginning", "end"]).default("beginning"),
  /** Kafka headers `ip`, `path` and `pos` on each record. */
  headers: z.boolean().default(true),
  maxLineBytes: z
    .int()
    .min(1024)
    .max(16 * 1024 * 1024)
    .default(MAX_LINE_BYTES_DEFAULT),
  ...containerFields,
  ...lineRuleFields,
  ...recordFields,
};

export const entrySchema = z.strictObject(entryFields).superRefine(checkRecordFields).overwrite(withFormat);

export type Entry = z.output<typeof entrySchema>;
