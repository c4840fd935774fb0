import { z } from "zod";
import { compileGlob, GlobError } from "../../../base/patterns/glob.ts";
import { compileGroups, patternProblem } from "../../../base/patterns/linear-pattern.ts";
import { shownValue } from "../../schema/field-issues.ts";
import type { Allowed } from "../allow.ts";
import { checkRecordFields, commonFields, recordFields, withFormat } from "../common-fields.ts";
import { CONTAINER_FORMATS } from "../containers.ts";
import { encodingNamed, UTF_8 } from "../encodings.ts";
import { checkMetadataFields, metadataFields } from "../metadata-fields.ts";
import { patternField } from "../pattern-field.ts";
import { replayFilteredField } from "../volume-fields.ts";
import { pathWarnings } from "../warnings.ts";
import type { EntryFinding, InputSchema } from "./input-schema.ts";

export const EXCLUDED_PATTERNS_MAX = 64;
const DAY_MS = 86_400_000;
const YEAR_SECONDS = 31_536_000;

/** A WHATWG Encoding Standard label. Files in other encodings are converted to UTF-8. */
const encodingField = z
  .string()
  .refine(
    (label) => encodingNamed(label) !== undefined,
    "a supported encoding, such as utf-16le, gbk, shift_jis or latin1",
  )
  .transform((label) => encodingNamed(label) ?? label)
  .default(UTF_8);

/** How lines are joined into records, and when an incomplete record is flushed. */
const multilineField = z
  .strictObject({
    preset: z
      .enum(["java", "python", "go", "node", "dotnet", "ruby", "php"])
      .optional()
      .describe(
        "Join the stack traces of this language or runtime to the log line that precedes them. An exception that is printed without a logger may be joined to an unrelated line, and two adjacent Ruby exceptions become one record.",
      ),
    start: patternField
      .optional()
      .describe("Regular expression (RE2) that matches the first line of a record."),
    continuation: patternField
      .optional()
      .describe("Regular expression (RE2) that matches a line that continues the previous one."),
    end: patternField.optional().describe("Regular expression (RE2) that matches the last line of a record."),
    maxLines: z
      .int()
      .min(2)
      .max(1000)
      .default(500)
      .describe(
        "Maximum number of lines in a record. A longer record is split into parts, numbered in the header `part`.",
      ),
    maxBytes: z
      .int()
      .min(1024)
      .max(16 * 1024 * 1024)
      .default(512 * 1024)
      .describe(
        "Maximum size of a record, in bytes. A longer record is split between two lines. A single line may be longer, up to `maxLineBytes`.",
      ),
    timeoutMs: z
      .int()
      .min(100)
      .max(86_400_000)
      .default(2000)
      .describe(
        "How long to wait for another line before shipping an incomplete record, in milliseconds. After a crash, such a record can be sent again with more text.",
      ),
  })
  .superRefine(({ preset, start, continuation, end }, context) => {
    const given = [preset, start, continuation, end].filter((way) => way !== undefined).length;
    if (given !== 1) {
      context.addIssue({
        code: "custom",
        message: `exactly one of "preset", "start", "continuation" and "end" (found ${given})`,
      });
    }
  });

export type Multiline = z.output<typeof multilineField>;

/** An absolute glob. It may also begin with a variable. */
function globField(expected: string) {
  return z
    .string()
    .refine((path) => path.startsWith("/") || /^\$\{[^{},]+\}/.test(path), expected)
    .refine((path) => !path.includes("\0"), "a path without NUL characters")
    .max(4096);
}

const pathField = globField("an absolute path");

const excludePathsField = z
  .array(globField('a glob for absolute paths (such as "/**/*.gz" for all .gz files)'))
  .max(EXCLUDED_PATTERNS_MAX)
  .default([]);

const rotatedField = z
  .string()
  .min(1)
  .max(4096)
  .superRefine((glob, context) => {
    const refuse = (message: string) => context.addIssue({ code: "custom", message });
    if (/\0|\$\{/.test(glob)) return refuse("a glob without variables or NUL characters");
    if (glob.endsWith("/")) return refuse(`a glob of files, such as ${JSON.stringify(`${glob}*`)}`);
    try {
      compileGlob(`/${glob.replace(/^(?:\.{0,2}\/)+/, "")}`);
    } catch (error) {
      if (!(error instanceof GlobError)) throw error;
      refuse(`a valid glob (${error.why})`);
    }
  });

/** A regex that is matched against each file's path. Its named groups become variables. */
const pathPatternField = patternField.superRefine((text, context) => {
  if (patternProblem(text) !== undefined) return;
  const names = compileGroups(text).names.map((name) => name.toLowerCase());
  const refuse = (message: string) => context.addIssue({ code: "custom", message });
  if (names.length === 0)
    refuse('a regular expression with a named group, such as "/pods/(?P<namespace>[^_]+)_"');
  if (new Set(names).size < names.length) refuse("group names that differ by more than case");
});

const deliveryField = z.enum(["at-least-once", "exactly-once"]).optional().meta({
  description:
    "Delivery guarantee. `exactly-once` commits lines and their file position in one Kafka transaction. It requires `sink.type: kafka`, and consumers must use `isolation.level=read_committed`.",
  default: "at-least-once",
});

/** An entry with a `path`. The fields are in the order in which messages, statuses and the console list them. */
export const entrySchema = z
  .strictObject({
    path: pathField.describe(
      "Absolute path or glob of the files to read. `*`, `?` and `[a-z]` match within one path component, `**` matches across directories, and `{a,b}` matches alternatives. It may contain variables, and must be covered by `allow` in the agent config.",
    ),
    topic: commonFields.topic,
    excludePaths: excludePathsField.describe(
      "Globs of files to skip, in the same syntax as `path`, such as `/**/*.gz`. A directory excludes everything below it, but one with a wildcard needs a final slash, as in `/jobs/tmp*/`. Unlike in `path`, wildcards also match dot files. Excluding `debug.log` also excludes its rotated names, such as `debug.log.2.gz`, and its copies that end in `~`, `.bak`, `.orig`, `.new` or `.tmp`. It doesn't exclude `debug.1.log`. If the pattern's file name has no wildcard, it also excludes `debug.log.1` in a subdirectory named `old`, `archive`, `backup` or the like. Excluding `*.gz`, `*.[0-9].log` or a directory such as `old` or `archive` doesn't keep the agent from finishing a log that was rotated to such a name. Once it knows a rotated file there, it also ships the like-named files that were rotated unseen. If you remove an exclusion, files resume at their checkpoints, but files that were both created and rotated meanwhile are not shipped.",
    ),
    rotated: rotatedField
      .optional()
      .describe(
        "Glob of the rotated files, such as `app-*.log*` or `/archive/app/*`. A relative glob starts at the directory of each log. Set it only if rotated files get random names or go to another directory.",
      ),
    archives: z.boolean().optional().meta({
      description:
        "Also ship the `.gz`, `.zst` and `.br` files that `path` matches, each once it is complete. An archive of a file that has a checkpoint is skipped. Following a log through its rotation and compression doesn't need this option.",
      default: false,
    }),
    followSymlinks: z.boolean().optional().meta({
      description:
        "If false, a file is refused if any part of its path is a symlink. Use it where untrusted programs can create links.",
      default: true,
    }),
    pathPattern: pathPatternField
      .optional()
      .describe(
        "Regular expression (RE2) that is matched against each file's path. Its named groups become variables for `topic`, `key`, `fields` and `customHeaders`. They override the agent's variables, replace the pod variables, and don't change at a rotation. A file waits with `no-topic-for-file` if its topic can't be derived.",
      ),
    from: commonFields.from,
    delivery: deliveryField,
    headers: commonFields.headers,
    maxLineBytes: commonFields.maxLineBytes,
    container: z
      .enum(CONTAINER_FORMATS)
      .optional()
      .describe(
        "Container log format to decode: `docker` (json-file), `cri` (containerd, CRI-O), `auto` (detected per line) or `none`. Defaults to `auto` for files under `/var/log/containers`, `/var/log/pods` and `/var/lib/docker/containers`, and to `none` elsewhere. A line in neither format is shipped unchanged. Docker's `attrs` are not shipped, and its `local` driver is not supported.",
      ),
    longLines: commonFields.longLines,
    partialLineTimeoutMs: z
      .int()
      .min(100)
      .max(DAY_MS)
      .optional()
      .describe(
        "Ship a last line that has no newline after the file has been idle for this many milliseconds. By default, the line is held until it is complete, the file is rotated, or it has been idle for an hour and the next file of a dated series has begun. For container logs, the default is 5000. Text that is appended later becomes the line's next part. Set this if the glob matches rotated names, as `app.log*` does: a file that is first seen under such a name never counts as rotated.",
      ),
    encoding: encodingField.describe(
      "Character encoding of the files, as a WHATWG label such as `utf-16le`, `gbk`, `shift_jis` or `latin1`. Lines are converted to UTF-8. A byte order mark takes precedence. Undecodable bytes become U+FFFD, and size limits apply after the conversion. Don't set it for Docker's logs, which are always UTF-8.",
    ),
    multiline: multilineField
      .optional()
      .describe(
        "Joins several lines, such as a stack trace, into one record. Set exactly one of `preset`, `start`, `continuation` and `end`.",
      ),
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
        "Skip a newly discovered file if it was last modified more than this many seconds ago. It is read once it is written to again. A partly shipped file is never skipped, nor is one that was written while the agent was restarting or could not read its directory. After `--once` or a final stop, the next run applies the limit anew.",
      ),
    rateLimit: commonFields.rateLimit,
    ...recordFields,
    ...metadataFields,
    replayFiltered: replayFilteredField,
  })
  .superRefine(checkMetadataFields)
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
    ...onlyArchives(entry),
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
  return `field "delivery" is "exactly-once", which requires sink.type "kafka", but the agent has sink.type ${JSON.stringify(sinkType)}`;
}

/** Rejects an entry whose `path` could match a file outside `allow`. */
export function insideAllow({ path, rotated }: EntryFields, allow: Allowed): EntryFinding {
  const result = allow.covers(path);
  if (result instanceof GlobError) return { refusal: `the path is invalid: ${result.why}` };
  if (result) return rotated === undefined ? {} : rotatedInsideAllow(absoluteGlob(rotated, path), allow);
  const expected = `expected a path inside ${allow.patterns.join(" or ")}`;
  return {
    refusal: `the path is not covered by the allow option, ${expected}${folderHint(path, allow)}`,
    isOutsideAllow: true,
  };
}

/** Resolves a glob against the directory of `path`. This module is pure, so it can't import node:path. */
function absoluteGlob(glob: string, path: string): string {
  const names = glob.startsWith("/") ? [""] : path.split("/").slice(0, -1);
  for (const name of glob.split("/")) {
    if (name === ".." && names.length > 1) names.pop();
    else if (!["", ".", ".."].includes(name)) names.push(name);
  }
  return names.join("/");
}

/** Only warns, because the live file can still be shipped. */
function rotatedInsideAllow(pattern: string, allow: Allowed): EntryFinding {
  // Braces in `path` may span directories, and then `pattern` is not a valid glob.
  if (allow.covers(pattern) !== false) return {};
  return {
    warnings: [
      `field "rotated" is not covered by the allow option, so rotated files outside ${allow.patterns.join(" or ")} are not shipped: add ${JSON.stringify(pattern)} to allow`,
    ],
  };
}

/** Suggests `/var/log/**` if `allow` has `/var/log` (a single file) or `/var/log/*` (one level). */
function folderHint(path: string, { patterns }: Allowed): string {
  const folder = patterns
    .map((pattern) => pattern.replace(/(?:\/\*?)+$/, ""))
    .find((pattern) => pattern !== "" && path.startsWith(`${pattern}/`));
  return folder === undefined
    ? ""
    : ` (to allow the whole directory, add ${JSON.stringify(`${folder}/**`)} to allow)`;
}

function onlyArchives({ path, archives }: EntryFields): readonly string[] {
  if (archives !== undefined || !/\.(?:gz|zst|br)$/.test(path)) return [];
  return ['the path matches only compressed files: set "archives": true to ship them'];
}

/** Warns if a path points at the journal's binary files. */
function journalFiles({ path }: EntryFields): readonly string[] {
  if (!/^\/(?:var|run)\/log\/journal(?:\/|$)/.test(path)) return [];
  return [
    'systemd journal files are binary and cannot be read as lines: use "journal": {} instead of "path"',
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
          `field "${field}" filters records by their content, but ${JSON.stringify(pattern)} looks like a file path: ${instead}`,
      );
  return [
    ...warnings("exclude", 'use "excludePaths" to skip files', exclude),
    ...warnings("include", 'use "path" to select files', include),
  ];
}
