/**
 * The query of `logctl plan --against` (see query.ts). Counts of the lines that match a chosen pattern can reveal a secret,
 * so the query only names a draft. The agent reads the draft from `draftKey()`, which the store protects like the host's
 * collect config. It responds with `WORKING`, and then with `{"result": …}` or `{"error": "…"}`.
 */
import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { boundedJson } from "./query.ts";
import { untrustedValue } from "./untrusted-json.ts";

export const PERIOD_MS = { min: 10_000, max: 7 * 86_400_000 } as const;
/** An agent samples for at most this long, including its pauses. */
export const SAMPLING_MS_MAX = 15_000;
/** One host estimates this many entries. */
export const ESTIMATED_ENTRIES_MAX = 20;
/** Below the store's default request limit of 1.5 MiB. */
export const DRAFT_BYTES_MAX = 1024 * 1024;

/** Why a host's counts may be wrong, or will not hold at first. A response has only these codes, so it has no text of a log. */
export const ESTIMATE_NOTES = {
  untimed: "lines have no usable timestamps, so their files are assumed to have grown at a constant rate",
  young: "some logs on disk cover only a part of the period",
  files: "there are too many files to read all, so a sample stands for the rest",
  bound: "the agent reached its limit on time or on rotated files, so the sample is smaller than intended",
  unreadable: "some files are left out, because they cannot be read, have no topic or have no known age",
  metadata:
    "pod or container metadata is unknown, so records may be larger, and files that are selected by it are left out",
  bursts:
    "rateLimit is compared with the average rate of the period, so a burst can be skipped although the table includes it",
  existing: 'newly collected files are first shipped from their beginning, which is not included: see "from"',
} as const;

const amount = z.number().min(0);
/** In order of precedence. The host's own list has no group. */
const listsSchema = z.array(z.object({ group: z.string().optional(), value: z.string() }));

const draftSchema = z.object({
  periodMs: z.int().min(PERIOD_MS.min).max(PERIOD_MS.max),
  samplingMs: z.number().min(0).max(SAMPLING_MS_MAX),
  before: listsSchema,
  after: listsSchema,
  /** The paths of all changed file entries, as written. The first ESTIMATED_ENTRIES_MAX are estimated. */
  paths: z.array(z.string()),
});

/** The amounts of one period. A line is what the rules see, so a multiline group counts once. */
const volumeSchema = z.object({
  readBytes: amount,
  readLines: amount,
  droppedBytes: amount,
  droppedLines: amount,
  parseFailures: amount,
  redactedLines: amount,
  /** File bytes above a `rateLimit` that are skipped. They are not in `topics`. */
  skippedBytes: amount,
  /** File bytes above a `rateLimit` that wait. They are in `topics`. */
  delayedBytes: amount,
  /** `bytes` are those of the records' values. */
  topics: z.array(z.object({ topic: z.string(), bytes: amount, records: amount })),
});

const entrySchema = z.object({
  /** The logs that were written in the period. */
  files: amount,
  sampledBytes: amount,
  before: volumeSchema,
  after: volumeSchema,
  /** Keys of ESTIMATE_NOTES. Newer agents may have more. */
  notes: z.array(z.string()),
});

/** `result` is in the order of the draft's `paths`. */
const responseSchema = z.union([z.object({ result: z.array(entrySchema) }), z.object({ error: z.string() })]);

export type EstimateNote = keyof typeof ESTIMATE_NOTES;
export type EstimateDraft = Readonly<z.output<typeof draftSchema>>;
export type PeriodVolume = z.output<typeof volumeSchema>;
export type HostEstimate = Readonly<z.output<typeof entrySchema>>;
export type EstimateResponse = Readonly<z.output<typeof responseSchema>>;

export function estimateQueryText(draftId: string): string {
  return JSON.stringify({ estimate: { draft: draftId } });
}

/** The ID of the query's draft. Undefined if the value is something else. */
export function readEstimateQuery(value: Uint8Array): string | undefined {
  const schema = z.object({ estimate: z.object({ draft: z.string().regex(/^-?[0-9a-f]{1,16}$/) }) });
  return schema.safeParse(boundedJson(value)).data?.estimate.draft;
}

/** Undefined if the value is something else, or too large. */
export function readEstimateDraft(value: Uint8Array): EstimateDraft | undefined {
  return value.length > DRAFT_BYTES_MAX ? undefined : draftSchema.safeParse(tryParseJson(value)).data;
}

/** Undefined if the value is not a final response. */
export function readEstimateResponse(value: Uint8Array): EstimateResponse | undefined {
  return untrustedValue(responseSchema, value);
}

export const NO_VOLUME: Readonly<PeriodVolume> = {
  readBytes: 0,
  readLines: 0,
  droppedBytes: 0,
  droppedLines: 0,
  parseFailures: 0,
  redactedLines: 0,
  skippedBytes: 0,
  delayedBytes: 0,
  topics: [],
};

/** The sum of the volumes, times a factor. Its topics are distinct, and the largest comes first. */
export function sumVolumes(volumes: readonly PeriodVolume[], factor = 1): PeriodVolume {
  const sum = <Item>(items: readonly Item[], of: (item: Item) => number) =>
    factor * items.reduce((total, item) => total + of(item), 0);
  const total = (name: Exclude<keyof PeriodVolume, "topics">) => sum(volumes, (volume) => volume[name]);
  const byTopic = Map.groupBy(
    volumes.flatMap(({ topics }) => topics),
    ({ topic }) => topic,
  );
  return {
    readBytes: total("readBytes"),
    readLines: total("readLines"),
    droppedBytes: total("droppedBytes"),
    droppedLines: total("droppedLines"),
    parseFailures: total("parseFailures"),
    redactedLines: total("redactedLines"),
    skippedBytes: total("skippedBytes"),
    delayedBytes: total("delayedBytes"),
    topics: [...byTopic]
      .map(([topic, same]) => ({
        topic,
        bytes: sum(same, ({ bytes }) => bytes),
        records: sum(same, ({ records }) => records),
      }))
      .sort((a, b) => b.bytes - a.bytes),
  };
}

/** The bytes of all topics. */
export function shippedBytes({ topics }: PeriodVolume): number {
  return topics.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** JSON with whole numbers. The fractions of an estimate mean nothing. */
export function roundedJson(value: object): string {
  return JSON.stringify(value, (_, part) => (typeof part === "number" ? Math.round(part) : part));
}
