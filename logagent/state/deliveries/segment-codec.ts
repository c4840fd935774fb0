/** The lines of the delivery log. See logagent/state/README.md. */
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
  /** The exactly-once session that sent it. Set only until it is known to be committed. */
  readonly writer?: string | undefined;
}

/** An agent that keeps up reads a line within this time. */
export const LAG_MS = 5_000;

const count = z.int().min(0);
const headerSchema = z.object({ version: z.literal(VERSION), sinceMs: z.number() });
const numbers = z.tuple([count, count, z.number(), z.number(), count, count, count, count]);
/** Why the records can't be counted, or else their counts by topic. */
const detail = z.union([z.string(), z.array(z.tuple([count, count]))]);
/** The sampled and the skipped records, and the ID of the selection. */
const withheld = z.tuple([count, count, z.string()]);
/** Extra fields of the next line's segment. They have their own line because 0.4.0 rejects a longer tuple. */
const prefaceSchema = z.object({ writtenSinceMs: z.number(), writer: z.string() }).partial();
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
  const { sampled = 0, skipped = 0, selection = "", writer } = segment;
  const fields: unknown[] = [file, path, topics, values];
  const hasWithheld = withheldOf(segment) > 0 && (skipped > 0 || selection !== "");
  if (hasWithheld) fields.push(last ?? null, [sampled, skipped, selection]);
  else if (last !== undefined) fields.push(last);
  const writtenSinceMs = hasWithheld ? segment.writtenSinceMs : undefined;
  const hasPreface = writtenSinceMs !== undefined || writer !== undefined;
  const preface = hasPreface ? `${JSON.stringify({ writtenSinceMs, writer })}\n` : "";
  return `${preface}${JSON.stringify(fields)}\n`;
}

export function decodeSegments(text: string, isWanted?: (file: string) => boolean): FileSegment[] {
  const decode = segmentDecoder(isWanted);
  return text.split("\n").flatMap((line) => decode(line) ?? []);
}

/** Decodes consecutive lines. It returns undefined for a header, a damaged line or an unwanted file, which is not parsed. */
export function segmentDecoder(
  isWanted?: (file: string) => boolean,
): (line: string) => FileSegment | undefined {
  let previous = "";
  return (line) => {
    const segment = decodeSegment(line, isWanted);
    const preface =
      segment && previous.startsWith("{") ? prefaceSchema.safeParse(tryParseJson(previous)).data : undefined;
    previous = line;
    return preface === undefined ? segment : segment && { ...segment, ...preface };
  };
}

function decodeSegment(line: string, isWanted?: (file: string) => boolean): FileSegment | undefined {
  if (!line.startsWith('["') || isWanted?.(line.slice(2, line.indexOf('"', 2))) === false) return undefined;
  const { data } = lineSchema.safeParse(tryParseJson(line));
  if (data === undefined) return undefined;
  const [file, path, topics, values, last, [sampled, skipped, selection] = []] = data;
  const [from, to, firstMs, forMs, records, checksum, filtered, rejected] = values;
  const lastMs = firstMs + forMs;
  const more = {
    ...(Array.isArray(last) ? { unknown: undefined, byTopic: last } : { unknown: last ?? undefined }),
    ...(sampled && { sampled }),
    ...(skipped && { skipped }),
    ...(selection && { selection }),
  };
  return { file, path, topics, from, to, firstMs, lastMs, records, checksum, filtered, rejected, ...more };
}
