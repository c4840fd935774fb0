/** While the console is open, it holds a leased key that asks all agents to write their status more often. */

import { z } from "zod";
import { tryParseJson } from "../../base/text/json.ts";

/** Agents enforce this minimum, whatever the key says. */
const EVERY_MS_MIN = 10_000;
/** The resulting load on the store, for a fleet of any size. */
const WRITES_PER_SECOND_MAX = 20;

/** Readers ignore other fields. */
const statsRequestSchema = z.object({ everyMs: z.number() });

/** The interval to request from a fleet of this size. */
export function statsIntervalMs(hosts: number): number {
  return Math.max(EVERY_MS_MIN, Math.ceil(hosts / WRITES_PER_SECOND_MAX) * 1000);
}

export function encodeStatsRequest(everyMs: number): string {
  return JSON.stringify({ everyMs } satisfies z.input<typeof statsRequestSchema>);
}

/** The requested interval. Undefined if the key is missing or invalid, or has no lease and so would never expire. */
export function requestedStatsIntervalMs(
  kv: { readonly value: Uint8Array; readonly lease: bigint } | undefined,
): number | undefined {
  const request = kv?.lease ? statsRequestSchema.safeParse(tryParseJson(kv.value)).data : undefined;
  return request && Math.max(EVERY_MS_MIN, request.everyMs);
}
