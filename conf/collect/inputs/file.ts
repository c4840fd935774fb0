import { z } from "zod";
import { GlobError } from "../../../base/patterns/glob.ts";
import { compileGroups, patternProblem } from "../../../base/patterns/linear-pattern.ts";
import { shownValue } from "../../schema/field-issues.ts";
import type { Allowed } from "../allow.ts";
import { checkRecordFields, commonFields, patternField, recordFields, withFormat } from "../common-fields.ts";
import { encodingNamed, UTF_8 } from "../encodings.ts";
import { pathWarnings } from "../warnings.ts";
import type { EntryFinding, InputSchema } from "./input-schema.ts";

const EXCLUDED_PATTERNS_MAX = 64;
const DAY_MS = 86_400_000;
const YEAR_SECONDS = 31_536_000;

const CONTAINER_FORMATS = ["auto", "docker", "cri", "none"] as const;

/** The format of a container log. `none` is a plain file. */
export type ContainerFormat = (typeof CONTAINER_FORMATS)[number];

/** Where container runtimes write logs, and where the kubelet links to them. */
const RUNTIME_FOLDERS = ["/var/log/containers/", "/var/log/pods/", "/var/lib/docker/containers/"];
const WILDCARD = /[*?[{\\]/;

/** A WHATWG Encoding Standard label. Files in other encodings are converted to UTF-8. */
const encodingField = z
  .string()
  .refine(
    (label) => encodingNamed(label) !== undefined,
    "an encoding that is known, such as utf-16le, gbk, shift_jis, latin1",
  )
  .transform((label) => encodingNamed(label) ?? label)
  .default(UTF_8);

/** How lines are joined into records, and when an incomplete record is flushed. */
const multilineField = z
  .strictObject({
    preset: z
      .enum(["java", "python", "go", "node", "dotnet", "ruby", "php"])
      .optional()
      .describe("Stack traces of a language."),
    start: patternField.optional().describe("Matches the first line of a record."),
    continuation: patternField.optional().describe("Matches a line that belongs to the one before."),
    end: patternField.optional().describe("Matches the last line of a record."),
    maxLines: z.int().min(2).max(1000).default(500).describe("More lines are shipped in marked parts."),
    maxBytes: z
      .int()
      .min(1024)
      .max(16 * 1024 * 1024)
      .default(512 * 1024)
      .describe("More bytes are shipped in marked parts; one line may have more."),
    timeoutMs: z
      .int()
      .min(100)
      .max(86_400_000)
      .default(2000)
      .describe("Without another line for so long the record is shipped as it is."),
  })
  .superRefine(({ preset, start, continuation, end }, context) => {
    const given = [preset, start, continuation, end].filter((way) => way !== undefined).length;
    if (given !== 1) {
      context.addIssue({
        code: "custom",
        message: `one of "preset", "start", "continuation" and "end" in it (${given} are given)`,
      });
    }
  });

export type Multiline = z.output<typeof multilineField>;

/** An absolute glob. It may also begin with a variable. */
function globField(expected: string) {
  return z
    .string()
    .refine((path) => path.startsWith("/") || /^\$\{[^{},]+\}/.test(path), expected)
    .refine((path) => !path.includes("\0"), "a path without NUL, which no file name has")
    .max(4096);
}

const pathField = globField("an absolute path");

const excludePathsField = z
  .array(globField('a pattern of whole paths ("/**/*.gz" for all that end in .gz)'))
  .max(EXCLUDED_PATTERNS_MAX)
  .default([]);

/** A regex that is matched against each file's path. Its named groups become variables. */
const pathPatternField = patternField.superRefine((text, context) => {
  if (patternProblem(text) !== undefined) return;
  const names = compileGroups(text).names.map((name) => name.toLowerCase());
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  if (names.length === 0) refuse('a pattern with a named group, as in "/pods/(?P<namespace>[^_]+)_"');
  if (new Set(names).size < names.length) refuse("groups whose names differ by more than case");
});

const deliveryField = z
  .enum(["at-least-once", "exactly-once"])
  .optional()
  .describe(
    "at-least-once, the default, or exactly-once: lines and the position of their file are committed in one Kafka transaction.",
  );

/** An entry with a `path`. The fields are in the order in which messages, statuses and the console list them. */
export const entrySchema = z
  .strictObject({
    path: pathField.describe(
      "A file or a glob, absolute. * and ? stay within a folder name, ** crosses folders.",
    ),
    topic: commonFields.topic,
    excludePaths: excludePathsField.describe(
      "Patterns of files that are left out of path, by the same rules; dot files are included.",
    ),
    pathPattern: pathPatternField
      .optional()
      .describe("Finds parts of a file's path; its named groups are variables in topic, key and fields."),
    from: commonFields.from,
    delivery: deliveryField,
    headers: commonFields.headers,
    maxLineBytes: commonFields.maxLineBytes,
    container: z
      .enum(CONTAINER_FORMATS)
      .optional()
      .describe(
        "Docker's json-file, CRI's format, or whichever a line has. Absent: auto for files in a runtime's folders, none elsewhere.",
      ),
    longLines: commonFields.longLines,
    partialLineTimeoutMs: z
      .int()
      .min(100)
      .max(DAY_MS)
      .optional()
      .describe(
        "A last line without its newline is shipped when nothing was written for so long; without it when its file is finished.",
      ),
    encoding: encodingField.describe("Of the file, such as utf-16le, gbk or latin1. Records are in UTF-8."),
    multiline: multilineField.optional().describe("Lines that make up one record."),
    include: commonFields.include,
    exclude: commonFields.exclude,
    redact: commonFields.redact,
    format: commonFields.format,
    fields: commonFields.fields,
    key: commonFields.key,
    ignoreOlderThanSeconds: z
      .int()
      .min(1)
      .max(10 * YEAR_SECONDS)
      .optional()
      .describe(
        "Files that were last written longer ago when they are first seen are left alone until something is written to them.",
      ),
    rateLimit: commonFields.rateLimit,
    ...recordFields,
  })
  .superRefine(checkRecordFields)
  .overwrite(withFormat);

/** Parsed entries of every kind have all the file fields, so that the pipeline need not check the kind. */
export type EntryFields = z.output<typeof entrySchema>;

export const FILE_SCHEMA: InputSchema<EntryFields> = {
  entry: entrySchema,
  noun: "files",
  warnings: (entry) => [
    ...pathWarnings(entry.path),
    ...entry.excludePaths.flatMap((pattern, index) =>
      pathWarnings(pattern).map((warning) => `excludePaths[${index}] is ${shownValue(pattern)}: ${warning}`),
    ),
    ...journalFiles(entry),
    ...pathsAmongPatterns(entry),
  ],
  checkAllow: insideAllow,
};

interface Delivering {
  readonly delivery?: z.output<typeof deliveryField>;
}

export function isExactlyOnce({ delivery }: Delivering): boolean {
  return delivery === "exactly-once";
}

/** Only the sink `kafka` has transactions. `sinkType` is undefined if the agent's sink is not known. */
export function deliveryRefusal(entry: Delivering, sinkType: string | undefined): string | undefined {
  if (!isExactlyOnce(entry) || sinkType === undefined || sinkType === "kafka") return undefined;
  return `field "delivery" is "exactly-once", which needs the sink "kafka", and the agent has the sink ${JSON.stringify(sinkType)}`;
}

/** The format of the file at `path`, given the entry's `container` field. */
export function containerFormat(field: ContainerFormat | undefined, path: string): ContainerFormat {
  if (field !== undefined) return field;
  return RUNTIME_FOLDERS.some((folder) => path.startsWith(folder)) ? "auto" : "none";
}

/** Whether the glob could match a container log. */
export function mayMatchContainers(field: ContainerFormat | undefined, pattern: string): boolean {
  if (field !== undefined) return field !== "none";
  const wildcard = pattern.search(WILDCARD);
  const start = wildcard === -1 ? pattern : pattern.slice(0, wildcard);
  return RUNTIME_FOLDERS.some((folder) => start.startsWith(folder) || folder.startsWith(start));
}

/** Rejects an entry whose glob could match a file outside `allow`. */
export function insideAllow({ path }: EntryFields, allow: Allowed): EntryFinding {
  const result = allow.covers(path);
  if (result instanceof GlobError) return { refusal: `the path cannot be used: ${result.why}` };
  if (result) return {};
  const expected = `expected a path inside ${allow.patterns.join(" or ")}`;
  return {
    refusal: `the path is not inside allow, ${expected}${folderHint(path, allow)}`,
    isOutsideAllow: true,
  };
}

/** Suggests `/var/log/**` if `allow` has `/var/log` (a single file) or `/var/log/*` (one level). */
function folderHint(path: string, { patterns }: Allowed): string {
  const folder = patterns
    .map((pattern) => pattern.replace(/(?:\/\*?)+$/, ""))
    .find((pattern) => pattern !== "" && path.startsWith(`${pattern}/`));
  return folder === undefined
    ? ""
    : ` (for all that is in the folder, write ${JSON.stringify(`${folder}/**`)} in allow)`;
}

/** Warns if a path points at the journal's binary files. */
function journalFiles({ path }: EntryFields): readonly string[] {
  if (!/^\/(?:var|run)\/log\/journal(?:\/|$)/.test(path)) return [];
  return [
    'the files of the systemd journal are binary, and have no lines: in place of "path" write "journal": {}',
  ];
}

/**
 * Warns if `include` or `exclude` looks like a file path. Other shippers use these names for what we call `path` and
 * `excludePaths`.
 */
export function pathsAmongPatterns({
  path,
  include,
  exclude,
}: Pick<EntryFields, "path" | "include" | "exclude">) {
  // Log lines are unlikely to contain the first two components of the entry's own path.
  const [root = ""] = /^\/[^/]+\/[^/]+/.exec(path) ?? [];
  const isPath = (pattern: string) => root !== "" && pattern.startsWith(root);
  const warnings = (field: string, instead: string, patterns: readonly string[]) =>
    patterns
      .filter(isPath)
      .map(
        (pattern) =>
          `field "${field}" is about the text of records, and ${JSON.stringify(pattern)} looks like a file: files are ${instead}`,
      );
  return [
    ...warnings("exclude", 'left out by "excludePaths"', exclude),
    ...warnings("include", 'named by "path"', include),
  ];
}
