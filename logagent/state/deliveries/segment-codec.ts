/** The lines of the delivery log. See docs/internals/file-formats.md. */
import { z } from "zod";
import { tryParseJson } from "../../../base/text/json.ts";
import { type Segment, withheldOf } from "../../../conf/fleet/segment.ts";

const VERSION = 2;

export interface FileSegment extends Segment {
  /** The file's ID. */
  readonly file: string;
  readonly path: string;
  /** The ID of the rules that selected its records (see selection-log.ts). Absent if there were none, or are unknown. */
  readonly selection?: string | undefined;
  /** None of its lines was written before this time. Absent if that is at most {@link LAG_MS} before they were read. */
  readonly writtenSinceMs?: number | undefined;
}

/** An agent that keeps up reads a line within this time. */
export const LAG_MS = 5_000;

const count = z.int().min(0);
const headerSchema = z.object({ version: z.literal(VERSION), sinceMs: z.number() });
const numbers = z.tuple([count, count, z.number(), z.number(), count, count, count, count]);
/** Why the records can't be counted, or else their counts by topic. */
const detail = z.union([z.string(), z.array(z.tuple([count, count]))]);
/** The sampled and the skipped records, the ID of the selection, and `writtenSinceMs`. */
const withheld = z.tuple([count, count, z.string(), z.number().optional()]);
const lineSchema = z.tuple([
  z.string(),
  z.string(),
  z.array(z.string()),
  numbers,
  detail.nullish(),
  withheld.optional(),
]);

export function encodeHeader(sinceMs: number): string {
  return `${JSON.stringify({ version: VERSION, sinceMs })}\n`;
}

/** Returns the time at which the file begins. */
export function decodeHeader(line: string): number | undefined {
  return headerSchema.safeParse(tryParseJson(line)).data?.sinceMs;
}

export function encodeSegment(segment: FileSegment): string {
  const { file, path, topics, from, to, firstMs, lastMs, records, checksum, filtered, rejected } = segment;
  const last = segment.unknown ?? segment.byTopic;
  const values = [from, to, firstMs, lastMs - firstMs, records, checksum, filtered, rejected];
  const { sampled = 0, skipped = 0, selection = "", writtenSinceMs } = segment;
  const rest: unknown[] = last === undefined ? [] : [last];
  if (withheldOf(segment) > 0 && (skipped > 0 || selection !== "")) {
    const lag = writtenSinceMs === undefined ? [] : [writtenSinceMs];
    rest.splice(0, 1, last ?? null, [sampled, skipped, selection, ...lag]);
  }
  return `${JSON.stringify([file, path, topics, values, ...rest])}\n`;
}

export function decodeSegments(text: string, isWanted?: (file: string) => boolean): FileSegment[] {
  return text.split("\n").flatMap((line) => decodeSegment(line, isWanted) ?? []);
}

/** Undefined for a header, a damaged line or an unwanted file, which is skipped without parsing. */
export function decodeSegment(line: string, isWanted?: (file: string) => boolean): FileSegment | undefined {
  if (!line.startsWith('["') || isWanted?.(line.slice(2, line.indexOf('"', 2))) === false) return undefined;
  const { data } = lineSchema.safeParse(tryParseJson(line));
  if (data === undefined) return undefined;
  const [file, path, topics, values, last, [sampled, skipped, selection, writtenSinceMs] = []] = data;
  const [from, to, firstMs, forMs, records, checksum, filtered, rejected] = values;
  const lastMs = firstMs + forMs;
  const more = {
    ...(Array.isArray(last) ? { unknown: undefined, byTopic: last } : { unknown: last ?? undefined }),
    ...(sampled && { sampled }),
    ...(skipped && { skipped }),
    ...(selection && { selection }),
    ...(writtenSinceMs !== undefined && { writtenSinceMs }),
  };
  return { file, path, topics, from, to, firstMs, lastMs, records, checksum, filtered, rejected, ...more };
}
