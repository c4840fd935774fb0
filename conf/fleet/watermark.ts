/**
 * A topic's watermark on a host is the latest time T such that every complete record that was on the host's disk at T is
 * acknowledged, filtered, withheld, rejected or reported as lost. Times are milliseconds since the Unix epoch, by the host's clock.
 */
import { z } from "zod";
import { boundedJson } from "./query.ts";
import { untrustedValue } from "./untrusted-json.ts";

/** In a topic, this stands for any text. It replaces the variables of an entry's topic. */
export const ANY_TOPIC = "*";
/** An agent that is behind waits this long for its lines before it responds. */
export const WATERMARK_WAIT_MS = 2_000;
/** A larger difference between two clocks is reported. */
export const CLOCK_TOLERANCE_MS = 5_000;
/** The limit on the reason of an acknowledgment. */
export const REASON_CHARACTERS_MAX = 200;

const time = z.number().min(0).max(8.64e15);

const topicWatermarkSchema = z.object({
  topic: z.string(),
  /** 0 if the host has never caught up. */
  throughMs: time,
});

/** What became of lines that will not arrive. `deselected`: their entry stopped selecting them while they waited. */
export const GAP_FATES = ["lost", "rejected", "deselected", "possibly-lost"] as const;

/** `atMs` is by the operator's clock. */
const acknowledgmentSchema = z.object({ by: z.string(), atMs: time, reason: z.string() });

/** A time in which lines may have been written that will not arrive. */
export const gapSchema = z.object({
  topic: z.string(),
  /** The watermark when the first loss was noticed. */
  fromMs: time,
  /** When the last loss was noticed. */
  toMs: time,
  reason: z.string(),
  /** Absent for 0.5.0, which merges certain and possible losses. */
  fate: z.enum(GAP_FATES).optional().catch(undefined),
  /** The files that lack the most, each with the bytes that it is known to lack. */
  files: z.array(z.object({ path: z.string(), bytes: z.number() })).optional(),
  /** Totals, which include the files that are not listed. */
  fileCount: z.number().optional(),
  bytes: z.number().optional(),
  acknowledged: acknowledgmentSchema.optional(),
});

/** Acknowledged gaps have a list of their own, so that they pass with logctl 0.5.0 too. */
const gapLists = { gaps: z.array(gapSchema), acknowledged: z.array(gapSchema).optional() };

/** The value of `acknowledgedKey()`: the gaps as the operator saw them, oldest first. */
const acknowledgedSchema = z.object({ acknowledged: z.array(gapSchema.required({ acknowledged: true })) });

export const hostWatermarksSchema = z.object({
  topics: z.array(topicWatermarkSchema),
  ...gapLists,
});

const entryWatermarkSchema = topicWatermarkSchema.extend({ sink: z.string(), entry: z.string() });

/** The value of `watermarkKey()`. It answers for a host whose agent is offline. */
const storedSchema = hostWatermarksSchema.extend({
  /** `finished`: after a final stop or `--once` that left nothing behind. Only an `active` host is waited for. */
  state: z.enum(["active", "finished", "dismissed"]),
  /** The ID of the agent's process. */
  instance: z.string(),
  /** Set if its data disk was full, so that the file may lack these gaps: the last process that its data directory knows of. */
  savedInstance: z.string().optional(),
  /** The file entries whose checkpoints it could not save. They may owe files that its data directory doesn't know of. */
  unsavedEntries: z.array(entryWatermarkSchema).readonly().optional(),
  /** As in its status. */
  groups: z.array(z.string()),
  digest: z.string().optional(),
  /** The entries that it ran; see entry-digests.ts. Absent for 0.5.0, like `stop`. */
  entryDigests: z.array(z.string()).readonly().optional(),
  /** Whether its stop has left lines behind. `none` while it runs, and so after a crash. */
  stop: z.enum(["none", "pending", "drained"]).optional().catch("none"),
  /** The topics that have a backlog, or an input that may still grow. Only a host that ships pod logs lists them. Absent: all. */
  liveTopics: z.array(z.string()).readonly().optional(),
  /** The Kubernetes controller has dismissed it. */
  isNodeDeleted: z.boolean().optional(),
});

const querySchema = z.object({
  /** Absent: all topics. */
  topic: z.string().optional(),
  /** For `logctl verify`: only the files of one sink. */
  files: z.object({ sink: z.string(), path: z.string().optional() }).optional(),
  sinceMs: z.number(),
  untilMs: time,
  /** The client's clock. */
  askedAtMs: time,
  /** The agents spread the updates of their stored watermarks over this time. */
  spreadMs: z.number().min(0).max(60_000),
});

const responseSchema = z.object({
  nowMs: time,
  /** The topic that is furthest behind. Absent if the host has none that was asked for. */
  earliest: topicWatermarkSchema.optional(),
  /** What holds it back, as a clause. Absent if it has passed the query's time, or the present. */
  cause: z.string().optional(),
  ...gapLists,
});

export type TopicWatermark = Readonly<z.output<typeof topicWatermarkSchema>>;
export type EntryWatermark = Readonly<z.output<typeof entryWatermarkSchema>>;
export type Gap = Readonly<z.output<typeof gapSchema>>;
export type GapFate = (typeof GAP_FATES)[number];
export type Acknowledgment = Readonly<z.output<typeof acknowledgmentSchema>>;
export type HostWatermarks = Readonly<z.output<typeof hostWatermarksSchema>>;
export type StoredWatermarks = Readonly<z.output<typeof storedSchema>>;
export type WatermarkQuery = Readonly<z.output<typeof querySchema>>;
export type WatermarkResponse = Readonly<z.output<typeof responseSchema>>;

export function readStoredWatermarks(value: Uint8Array): StoredWatermarks | undefined {
  return untrustedValue(storedSchema, value);
}

/** An invalid value acknowledges nothing. */
export function readAcknowledged(value: Uint8Array | undefined): readonly Gap[] {
  return (value && untrustedValue(acknowledgedSchema, value)?.acknowledged) ?? [];
}

/** Undefined if the value is something else. See query.ts. */
export function readWatermarkQuery(value: Uint8Array): WatermarkQuery | undefined {
  return querySchema.safeParse((boundedJson(value) as { watermark?: unknown } | null)?.watermark).data;
}

export function readWatermarkResponse(value: Uint8Array): WatermarkResponse | undefined {
  return untrustedValue(responseSchema, value);
}

/** Replaces everything from the first variable to the last. */
export function topicPattern(topic: string): string {
  return topic.replace(/\$\{.*\}/, ANY_TOPIC);
}

/** Whether some topic matches both patterns. */
export function mayBeSameTopic(a: string, b: string): boolean {
  if (!a.includes(ANY_TOPIC)) return b.includes(ANY_TOPIC) ? mayBeSameTopic(b, a) : a === b;
  const [start = "", end = ""] = a.split(ANY_TOPIC);
  if (!b.includes(ANY_TOPIC)) return b.startsWith(start) && b.endsWith(end);
  const [otherStart = "", otherEnd = ""] = b.split(ANY_TOPIC);
  return (
    (start.startsWith(otherStart) || otherStart.startsWith(start)) &&
    (end.endsWith(otherEnd) || otherEnd.endsWith(end))
  );
}

/** The earliest of the watermarks that apply to a topic. */
export function earliestOf<One extends TopicWatermark>(
  all: readonly One[],
  topic = ANY_TOPIC,
): One | undefined {
  let earliest: One | undefined;
  for (const one of all)
    if (one.throughMs < (earliest?.throughMs ?? Number.POSITIVE_INFINITY) && mayBeSameTopic(one.topic, topic))
      earliest = one;
  return earliest;
}
