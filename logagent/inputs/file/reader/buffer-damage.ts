import { hashBefore } from "../../../files/hash.ts";
import type { BytesHash } from "../../../state/checkpoints/checkpoint.ts";
import type { Streams } from "../task/streams.ts";
import type { Shipment } from "./read-chunk.ts";

/** Lines that must not be shipped. `tail` is the hash of the bytes before `to`. */
interface Damage {
  readonly from: number;
  readonly to: number;
  readonly tail: BytesHash;
}

/**
 * Verifies a copy in the disk buffer from the cursor to `readTo`, and returns the first damage. Damage at the cursor gets its
 * loss record. Rejects with what `read` throws, or with the shipment's abort reason.
 */
export async function verifyBuffered(
  { file, cursor, checkpoint, abort }: Shipment,
  { readTo, unitBytes }: Readonly<Record<"readTo" | "unitBytes", number>>,
  streams: Streams,
): Promise<Damage | undefined> {
  const { buffered } = file;
  if (buffered === undefined) return undefined;
  abort.signal.throwIfAborted();
  file.retain();
  try {
    const lines = await buffered.findDamagedLines([cursor.offset, readTo], unitBytes);
    if (lines === undefined) return undefined;
    const [from, end] = lines;
    // The copy may have been truncated since it was opened.
    const to = Math.min(end, file.size);
    if (from >= to) return undefined;
    if (from === cursor.offset && to > buffered.reportedTo) {
      streams.dispatch(checkpoint, { kind: "bufferDamaged", from, to });
      buffered.reportedTo = to;
    }
    return { from, to, tail: hashBefore(file.fd, to) };
  } finally {
    file.release();
  }
}
