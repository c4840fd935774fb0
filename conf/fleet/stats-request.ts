/** While a person looks at the console, one key under a lease asks all agents for their statuses more often. */

import { z } from "zod";
import { jsonOf } from "../../base/text/json.ts";

/** No agent writes more often for it, whatever the key says. */
const EVERY_MS_MIN = 10_000;
/** What it costs the store, in a fleet of any size. */
const WRITES_PER_SECOND_MAX = 20;

/** Readers ignore other fields. */
const wishSchema = z.object({ everyMs: z.number() });

/** How often a fleet of so many hosts is asked for. */
export function figuresEveryMs(hosts: number): number {
  return Math.max(EVERY_MS_MIN, Math.ceil(hosts / WRITES_PER_SECOND_MAX) * 1000);
}

export function encodeWish(everyMs: number): string {
  return JSON.stringify({ everyMs } satisfies z.input<typeof wishSchema>);
}

/** How often the key asks for a status. Undefined: there is none, it cannot be read, or it has no lease and so would never end. */
export function wishedEveryMs(
  kv: { readonly value: Uint8Array; readonly lease: bigint } | undefined,
): number | undefined {
  const wish = kv?.lease ? wishSchema.safeParse(jsonOf(kv.value)).data : undefined;
  return wish && Math.max(EVERY_MS_MIN, wish.everyMs);
}
