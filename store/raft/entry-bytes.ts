import type { Entry } from "./types.ts";

/** Total payload size, which is what all byte limits in the Raft core count. */
export function payloadSize(entries: Iterable<Entry>): number {
  let bytes = 0;
  for (const { data } of entries) bytes += data.length;
  return bytes;
}
