import { TAIL_LIMITS, type TailItem } from "../../../conf/fleet/tail-query.ts";
import type { Delivery } from "../../outputs/port.ts";

const SECOND_MS = 1_000;

/** Samples lines up to the live tail's rate limit, and counts the rest. A skipped delivery costs one addition. */
export class LineSampler {
  #items: TailItem[] = [];
  #skipped = 0;
  #isFetched = true;
  #secondEndsAtMs = Number.NEGATIVE_INFINITY;
  #linesLeft = 0;
  #bytesLeft = 0;

  /** Takes the last lines of a delivery that exceeds the limit. `nowMs` is monotonic. */
  offer({ spans, file, readAtMs }: Pick<Delivery, "spans" | "file" | "readAtMs">, nowMs: number): void {
    // The per-second budget refills only after a fetch, so a stalled reader cannot make the buffer grow.
    if (nowMs >= this.#secondEndsAtMs && this.#isFetched) {
      this.#isFetched = false;
      this.#secondEndsAtMs = nowMs + SECOND_MS;
      this.#linesLeft = TAIL_LIMITS.linesPerSecond;
      this.#bytesLeft = TAIL_LIMITS.bytesPerSecond;
    }
    const lines: TailItem[] = [];
    for (let line = spans.count - 1; line >= 0 && this.#linesLeft > 0 && this.#bytesLeft > 0; line--) {
      const value = spans.bytes.subarray(spans.starts[line], spans.ends[line]);
      const shown = shownBytes(value);
      const moreBytes = value.length - shown;
      const text = value.toString("utf8", 0, shown);
      lines.push({ atMs: readAtMs, source: file.path, text, ...(moreBytes > 0 && { moreBytes }) });
      this.#linesLeft -= 1;
      this.#bytesLeft -= shown + file.path.length;
    }
    this.#skipped += spans.count - lines.length;
    if (lines.length > 0) this.#items.push(...this.#takeSkipped(), ...lines.reverse());
  }

  /** Returns the items since the last call, in order. */
  fetch(): readonly TailItem[] {
    const items = [...this.#items, ...this.#takeSkipped()];
    this.#items = [];
    this.#isFetched = true;
    return items;
  }

  #takeSkipped(): TailItem[] {
    const skipped = this.#skipped;
    this.#skipped = 0;
    return skipped === 0 ? [] : [{ skipped }];
  }
}

/** Truncates a long line at a UTF-8 character boundary. */
function shownBytes(value: Buffer): number {
  const { lineBytes } = TAIL_LIMITS;
  if (value.length <= lineBytes) return value.length;
  let end = lineBytes;
  while (end > lineBytes - 3 && (value.readUInt8(end) & 0xc0) === 0x80) end -= 1;
  return end;
}
