/**
 * The queries of `logctl verify` and `logctl replay --dry-run` (see query.ts). The agent first responds with
 * {@link WORKING}, and then with `{"result": …}` or `{"error": "…"}`.
 */
import { z } from "zod";
import { boundedJson } from "./query.ts";
import { selectionSchema } from "./replay.ts";
import { segmentSchema } from "./segment.ts";

export const WORKING = JSON.stringify({ isWorking: true });
/** The part of a response that its lists may fill. */
export const PAGE_BYTES = 56 * 1024;
/** For a list of messages in a response. */
const MESSAGES_BYTES_MAX = 3 * 1024;

const count = z.int().min(0);
const byteRange = z.object({ sink: z.string(), file: z.string(), path: z.string(), from: count, to: count });

const querySchema = z.discriminatedUnion("kind", [
  /** What was delivered in a time range, for the files whose IDs sort after `after`. `logctl` reads the cluster `clusterId`. */
  selectionSchema.extend({
    kind: z.literal("deliveries"),
    after: z.string(),
    clusterId: z.string().optional(),
  }),
  /** The unmerged segments of a byte range. */
  byteRange.extend({ kind: z.literal("segments") }),
  /** The keys (see segment.ts) of the records that the current rules make of a byte range. */
  byteRange.extend({ kind: z.literal("offsets") }),
  /** What is not acknowledged yet, by any sink. */
  z.object({ kind: z.literal("backlog") }),
  /** What a replay would send. */
  selectionSchema.extend({ kind: z.literal("plan"), topic: z.string().optional() }),
  /** Whether a replay can write to a topic. */
  z.object({ kind: z.literal("topic"), sink: z.string(), topic: z.string() }),
]);

const deliveredFileSchema = z.object({
  id: z.string(),
  path: z.string(),
  /** Whether its entry has exactly-once delivery. 0.3.0 doesn't say. */
  isExactlyOnce: z.boolean().optional(),
  /** Merged as far as possible. */
  segments: z.array(segmentSchema),
  /** Bytes that the agent has seen, and that are not acknowledged yet. */
  pending: z.object({ from: count, to: count }).optional(),
  losses: z.array(z.object({ from: count, to: z.union([count, z.literal("unknown")]), reason: z.string() })),
});

const plannedFileSchema = z.object({
  /** Where it is now. */
  path: z.string(),
  bytes: count,
  chosenBy: z.enum(["line times", "file times"]),
});

export const HISTORY_RESULTS = {
  deliveries: z.object({
    /** The agent's clock. */
    nowMs: z.number(),
    /** The delivery log lacks what was read before this time. */
    coveredSinceMs: z.number(),
    /** The ID of the Kafka cluster, if the agent has pinned it. */
    clusterId: z.string().optional(),
    files: z.array(deliveredFileSchema),
    hasMore: z.boolean(),
    /** The query's `path` fits no entry and no known log. */
    hasNoSuchLog: z.boolean().optional(),
    notes: z.array(z.string()),
  }),
  segments: z.object({ segments: z.array(segmentSchema), hasMore: z.boolean() }),
  /** See base/offset-list.ts. Absent if the file is gone, or the offsets don't fit into a response. */
  offsets: z.object({ encoded: z.array(z.string()).optional() }),
  /** `withheldLines` were sampled out or skipped in the files that the agent still knows. Absent if there are none. */
  backlog: z.object({ reasons: z.array(z.string()), withheldLines: z.int().min(0).optional() }),
  topic: z.object({ problem: z.string().optional() }),
  plan: z.object({
    fileCount: count,
    bytes: count,
    /** As many as fit. */
    files: z.array(plannedFileSchema),
    problems: z.array(z.string()),
    notes: z.array(z.string()),
  }),
};

export type HistoryQuery = Readonly<z.output<typeof querySchema>>;
export type HistoryKind = HistoryQuery["kind"];
export type QueryOf<Kind extends HistoryKind> = Extract<HistoryQuery, { kind: Kind }>;
export type ResultOf<Kind extends HistoryKind> = z.output<(typeof HISTORY_RESULTS)[Kind]>;
export type DeliveredFile = z.output<typeof deliveredFileSchema>;
export type PlannedFile = Readonly<z.output<typeof plannedFileSchema>>;

/** Undefined if the value is something else, or too large. */
export function readHistoryQuery(value: Uint8Array): HistoryQuery | undefined {
  return z.object({ history: querySchema }).safeParse(boundedJson(value)).data?.history;
}

/** The first items that fit into a response. */
export function pageOf<Item>(items: Iterable<Item>, bytesMax = PAGE_BYTES): Item[] {
  const page: Item[] = [];
  let bytes = 0;
  for (const item of items) {
    bytes += Buffer.byteLength(JSON.stringify(item)) + 1;
    if (bytes > bytesMax) break;
    page.push(item);
  }
  return page;
}

/** The first messages that fit into a response, and the number of the others. */
export function shortened(messages: readonly string[]): string[] {
  const shown = pageOf(messages, MESSAGES_BYTES_MAX);
  return shown.length === messages.length ? shown : [...shown, `and ${messages.length - shown.length} more`];
}
