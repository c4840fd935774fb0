import type { LineSpans } from "../pipeline/framing/types.ts";

/** Ledger memory per line. */
const LEDGER_BYTES = 4;
/** Ledger memory per run. With per-record keys, every line can be its own run. */
export const LEDGER_RUN_BYTES = 96;

/**
 * Average memory per line, beyond its file bytes, that every driver needs: the ledger entry, the key, and any growth of
 * the value through rules. Rounded up.
 */
export function bookkeepingBytesPerLine(spans: LineSpans): number {
  const { keys, positions, starts, ends, count, from, to } = spans;
  if (count === 0) return LEDGER_BYTES;
  const runBytes = keys === undefined ? 0 : LEDGER_RUN_BYTES;
  // Without `positions`, the values are the file's own bytes and have not grown.
  const valueBytes = positions === undefined ? 0 : ends[count - 1]! - starts[0]! - (to - from);
  return LEDGER_BYTES + Math.ceil((runBytes + keyBytes(spans) + Math.max(0, valueBytes)) / count);
}

function keyBytes({ keys, count }: LineSpans): number {
  if (keys === undefined) return 0;
  if (keys instanceof Uint8Array) return keys.length * count;
  return keys.reduce((sum, key) => sum + (key?.length ?? 0), 0);
}
