// The options that reduce an entry's volume: sampling and rate limits.
import { z } from "zod";
import { conditionField } from "./conditions.ts";
import { fieldNameField } from "./parse/parse-field.ts";

const SAMPLE_RULES_MAX = 32;
const BYTES_MAX = 1024 ** 4;

const sampleRuleSchema = z.strictObject({
  oneIn: z
    .int()
    .min(1)
    .max(1_000_000)
    .describe("Keep one record in this many, on average. 1 keeps all, which exempts them from later rules."),
  when: conditionField
    .optional()
    .describe(
      'The condition that a record must match, such as `{"level": "debug"}`. By default, all records do.',
    ),
  by: fieldNameField
    .optional()
    .describe(
      "Choose by the hash of this field, such as a trace ID, so that all hosts keep the same values. By default, and if a record lacks the field, its position decides. An empty value, `-` and all zeros count as missing. A value that is kept at one in 100 is also kept at one in 10.",
    ),
});

export const sampleField = z
  .array(sampleRuleSchema)
  .min(1)
  .max(SAMPLE_RULES_MAX)
  .optional()
  .describe(
    "Ships only a share of the records that pass the filters, and withholds the others. The first matching rule applies. A record that matches no rule is shipped. So are the parts of a split record, and a container's lines while the metadata that a rule tests is unknown.",
  );

export const rateLimitField = z
  .strictObject({
    bytesPerSecond: z
      .int()
      .min(1024)
      .max(BYTES_MAX)
      .optional()
      .describe(
        "Maximum bytes per second, as they are in the files. Those that filters or sampling drop count too, unless the entry has `sample` or `maxBacklogBytes`.",
      ),
    linesPerSecond: z
      .int()
      .min(1)
      .max(1_000_000_000)
      .optional()
      .describe("Maximum records per second. Those that filters or sampling drop don't count."),
    per: z.enum(["entry", "file", "pod", "namespace"]).optional().meta({
      description:
        "What gets a limit of its own on each host. Files that share a limit share it fairly. A file that belongs to no pod counts as its own pod and namespace.",
      default: "entry",
    }),
    maxBacklogBytes: z
      .int()
      .min(64 * 1024)
      .max(BYTES_MAX)
      .optional()
      .describe(
        "If the limit holds back more than this of one log, skip its oldest lines. `logctl replay --withheld` can send them later. By default, lines wait. No rule runs on skipped lines, so they include lines that `sample` would keep. After an outage, the bound is raised by the limit times the length of the outage. A deleted file is skipped only if its log continues in a newer file. Lines stay skipped if you remove the limit.",
      ),
  })
  .refine(
    ({ bytesPerSecond, linesPerSecond }) => bytesPerSecond !== undefined || linesPerSecond !== undefined,
    '"bytesPerSecond", "linesPerSecond" or both to be set',
  )
  .optional()
  .describe(
    "Limits how fast the entry is read. A backlog builds up while logs are written faster. Set `bytesPerSecond`, `linesPerSecond` or both. A limit allows a burst of one second's worth, or up to 64 KiB with `multiline` or container logs.",
  );

export type RateLimitOptions = NonNullable<z.output<typeof rateLimitField>>;

/** The options of `rateLimit` that only file entries have, and that agents before 0.4.0 reject. */
export const FILE_LIMIT_OPTIONS = ["per", "maxBacklogBytes"] as const;

export const replayFilteredField = z.boolean().optional().meta({
  description:
    "Let `logctl replay --withheld` also send the lines that `include`, `exclude`, `includeWhen` and `excludeWhen` drop. Otherwise, it sends a line only if it passes both today's filters and the filters that were in force when it was read. You can set this after the fact, so use `allow` for files that must never leave the host.",
  default: false,
});

/**
 * Whether dropped records count against `bytesPerSecond`. They do where the limit only slows down reading. In an entry that
 * cuts its volume, they would use up the allowance of the records that are wanted.
 */
export function limitsDroppedBytes({
  sample,
  rateLimit,
}: {
  readonly sample?: unknown;
  readonly rateLimit?: RateLimitOptions | undefined;
}): boolean {
  return sample === undefined && rateLimit?.maxBacklogBytes === undefined;
}

/** For example "200000 bytes per second for each file". */
export function rateLimitText({ bytesPerSecond, linesPerSecond, per = "entry" }: RateLimitOptions): string {
  const rates = [bytesPerSecond && `${bytesPerSecond} bytes`, linesPerSecond && `${linesPerSecond} lines`];
  return `${rates.filter(Boolean).join(" and ")} per second${per === "entry" ? "" : ` for each ${per}`}`;
}
