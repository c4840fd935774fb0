/**
 * The live tail query (see query.ts). The console keeps its lease alive while a user is watching. The agent responds
 * with the hash of a secret, and then posts lines to the console with that secret, so neither the lines nor the secret
 * ever reach the store.
 */

import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";
import { boundedJson } from "./query.ts";
import { UNTRUSTED_ITEMS_MAX, untrustedValue } from "./untrusted-json.ts";

/** The limits of one live tail. Lines beyond the rate limits are skipped and counted. */
export const TAIL_LIMITS = { linesPerSecond: 100, bytesPerSecond: 128 * 1024, lineBytes: 8 * 1024 } as const;
/** The limit for one row of the request body: two seconds of data at six bytes per escaped byte, plus framing. */
export const TAIL_ROW_BYTES_MAX = 2 * 1024 * 1024;
/** An agent sends a row at least this often, so that both sides detect a dead peer. */
export const TAIL_HEARTBEAT_MS = 5_000;
/** An agent posts to `agents/lines/ID` under the console's URL. A query cannot change that suffix. */
export const TAIL_ENDPOINT = "lines";

const count = z.int().min(0);

const requestSchema = z.object({
  /** The path of the task's entry. */
  path: z.string(),
  /** The console's address. */
  url: z.string(),
  /** Tells the console which live tail a connection belongs to. */
  id: z.string().regex(/^[0-9a-f]{1,64}$/),
});

const responseSchema = z.union([
  /** SHA-256, in hex. */
  z.object({ secretHash: z.string() }),
  /** `why` is "off", "address", "plain", "task", "busy", "unreachable" or a newer code. `reason` is for people. */
  z.object({ why: z.string(), reason: z.string() }),
]);

const lineSchema = z.object({
  /** When the line was read, in milliseconds since the Unix epoch. */
  atMs: z.number(),
  /** The file, or the name of a journal or syslog input. */
  source: z.string(),
  /** The record's value, as passed to the sink. */
  text: z.string(),
  /** The bytes after `text` that were shipped but are not shown. */
  moreBytes: count.optional(),
});

const rowSchema = z.array(z.union([lineSchema, z.object({ skipped: count })])).max(UNTRUSTED_ITEMS_MAX);

export type TailRequest = Readonly<z.output<typeof requestSchema>>;
export type TailResponse = Readonly<z.output<typeof responseSchema>>;
export type TailRefusal = Extract<TailResponse, { readonly why: string }>;
/** A line, or the number of lines skipped at this point. */
export type TailItem = Readonly<z.output<typeof rowSchema>[number]>;

/** Read permission on this key grants access to the host's live tail. The key need not exist. */
export function tailPermissionKey(prefix: string, ip: string): string {
  return `/.logagent/lines${prefix}/${ip}`;
}

export function encodeTailQuery(tail: TailRequest): string {
  return JSON.stringify({ tail });
}

/** Undefined if the value is something else, or too large. */
export function readTailQuery(value: Uint8Array): TailRequest | undefined {
  return z.object({ tail: requestSchema }).safeParse(boundedJson(value)).data?.tail;
}

/** Undefined if the value is something else, or too large. */
export function readTailResponse(value: Uint8Array): TailResponse | undefined {
  return untrustedValue(responseSchema, value);
}

/** Parses one row of the agent's newline-delimited JSON request body. Undefined if it is invalid. */
export function readTailRow(row: Uint8Array): readonly TailItem[] | undefined {
  return rowSchema.safeParse(tryParseJson(row)).data;
}
