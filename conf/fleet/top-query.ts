/** The query of `logctl top` (see query.ts). The agent measures its volume for a moment, and responds with the largest sources. */

import { z } from "zod";
import { clipped } from "../../base/text/format.ts";
import { boundedJson } from "./query.ts";
import { untrustedValue } from "./untrusted-json.ts";

export const TOP_DIMENSIONS = ["file", "host", "entry", "topic", "namespace", "pod"] as const;
export const TOP_ORDERS = ["volume", "written", "read", "withheld", "shipped", "backlog"] as const;
export const TOP_WINDOW_MS = { min: 1_000, default: 2_000, max: 60_000 } as const;
export const TOP_ROWS_MAX = 500;
/** Responses stay in the store's history until compaction. */
export const TOP_RESPONSE_BYTES_MAX = 32 * 1024;
const NAME_CHARACTERS_MAX = 1_024;
/** In the order `volume`, a backlog counts as if it had been written within this time. */
export const BACKLOG_SECONDS = 60;

/** Each of these is per second, except the backlog. Responses list them in this order, so add new ones at the end. */
export const VOLUME_FIELDS = [
  "writtenBytes",
  "readBytes",
  "readLines",
  "withheldBytes",
  "withheldLines",
  "shippedBytes",
  "shippedLines",
  "backlogBytes",
] as const;

export type Volume = Record<(typeof VOLUME_FIELDS)[number], number>;
export type TopDimension = (typeof TOP_DIMENSIONS)[number];
export type TopOrder = (typeof TOP_ORDERS)[number];

const querySchema = z.object({
  by: z.enum(TOP_DIMENSIONS),
  sort: z.enum(TOP_ORDERS),
  windowMs: z.int().min(TOP_WINDOW_MS.min).max(TOP_WINDOW_MS.max),
  rowsMax: z.int().min(0).max(TOP_ROWS_MAX),
  /** For all rows together. The first row is sent whatever its size. */
  bytesMax: z.int().min(0).max(TOP_RESPONSE_BYTES_MAX),
});

const volumeSchema = z.array(z.number().min(0)).min(VOLUME_FIELDS.length);

const responseSchema = z.union([
  z.object({
    /** The name is empty for the sources that have no pod, namespace or topic. */
    rows: z.array(z.tuple([z.string(), volumeSchema])),
    /** The sum of the rows that were left out. Absent if there are none. */
    other: volumeSchema.optional(),
  }),
  /** The agent measures for longer than it was asked to. The rows follow after this time. */
  z.object({ waitMs: z.number().min(0) }),
  z.object({ error: z.string() }),
]);

export type TopQuery = Readonly<z.output<typeof querySchema>>;
export type TopResponse = Readonly<z.output<typeof responseSchema>>;

export function encodeTopQuery(top: TopQuery): string {
  return JSON.stringify({ top });
}

/** A client reads thousands of responses. An agent reads none. */
let compiledSchema: typeof responseSchema | undefined;
const envelopeSchema = z.object({ top: querySchema });

/** Undefined if the value is something else, or too large. */
export function readTopQuery(value: Uint8Array): TopQuery | undefined {
  return envelopeSchema.safeParse(boundedJson(value)).data?.top;
}

/** Undefined if the value is something else, or too large. */
export function readTopResponse(value: Uint8Array): TopResponse | undefined {
  compiledSchema ??= z.compile(responseSchema);
  return untrustedValue(compiledSchema, value);
}

/** Has the largest sources that the query allows, and the sum of the others. */
export function encodeTopResponse(sources: ReadonlyMap<string, Volume>, query: TopQuery): string {
  const order = largestFirst(query.sort);
  const sorted = [...sources].sort(([, a], [, b]) => order(a, b));
  const rows: [string, number[]][] = [];
  let bytes = 0;
  for (const [name, volume] of sorted.slice(0, query.rowsMax)) {
    const row: [string, number[]] = [clipped(name, NAME_CHARACTERS_MAX), packVolume(volume)];
    bytes += Buffer.byteLength(JSON.stringify(row)) + 1;
    if (bytes > query.bytesMax && rows.length > 0) break;
    rows.push(row);
  }
  const others = sorted.slice(rows.length).map(([, volume]) => volume);
  const other = others.length > 0 ? packVolume(others.reduce(addVolume, noVolume())) : undefined;
  return JSON.stringify({ rows, other } satisfies TopResponse);
}

export function noVolume(): Volume {
  return unpackVolume([]);
}

/** Changes and returns `sum`. */
export function addVolume(sum: Volume, more: Readonly<Partial<Volume>>): Volume {
  for (const field of VOLUME_FIELDS) sum[field] += more[field] ?? 0;
  return sum;
}

export function unpackVolume(numbers: readonly number[]): Volume {
  const volume = {} as Volume;
  for (const [at, field] of VOLUME_FIELDS.entries()) volume[field] = numbers[at] ?? 0;
  return volume;
}

export function packVolume(volume: Readonly<Volume>): number[] {
  return VOLUME_FIELDS.map((field) => Math.round(volume[field] * 100) / 100);
}

export function largestFirst(order: TopOrder): (a: Readonly<Volume>, b: Readonly<Volume>) => number {
  if (order === "volume") return (a, b) => sizeOf(b) - sizeOf(a) || b.writtenBytes - a.writtenBytes;
  const field = `${order}Bytes` as const;
  return (a, b) => b[field] - a[field] || sizeOf(b) - sizeOf(a);
}

/** A flood that a limit or an outage holds back is read slowly or not at all, and shows only in its writes or its backlog. */
function sizeOf({ writtenBytes, readBytes, shippedBytes, backlogBytes }: Readonly<Volume>): number {
  return Math.max(writtenBytes, readBytes, shippedBytes, backlogBytes / BACKLOG_SECONDS);
}
