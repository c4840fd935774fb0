import type { Clock } from "../../../../base/async/clock.ts";
import { LargeReads, readInPool, readNow } from "../../../pipeline/encode/read-bytes.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { TailedFile } from "../held/tailed-file.ts";
import { FINGERPRINT_BYTES, hashOf, holdsRead, isSameBytes, TAIL_BYTES } from "../identity/file-hash.ts";
import { SMALL_CHUNK_BYTES } from "../shared/chunk-pool.ts";

interface ReadBytes {
  /** How many bytes of the buffer are filled. */
  readonly end: number;
  /** The error that stopped the read after these bytes. */
  readonly failure?: unknown;
}

export interface ChunkRead extends ReadBytes {
  /** The offset in the file of the buffer's first byte. */
  readonly base: number;
  /** Milliseconds since the Unix epoch. Bytes that the read did not find were written later. */
  readonly readAtMs: number;
  /** No byte of the chunk was written later. */
  readonly modifiedAtMs: number;
}

/**
 * Reads at the file's cursor, and updates the record. The read starts a little before the cursor, and checks that those bytes are
 * unchanged. So it notices a file that was truncated and has grown again.
 */
export async function readChunk(
  file: TailedFile,
  buffer: Buffer,
  context: SourceContext,
): Promise<ChunkRead | "replaced"> {
  const { checkpoints, clock } = context.deps;
  const { cursor, record, size: sizeBefore } = file;
  const mtimeMs = file.packedMtimeMs ?? file.mtimeMs;
  const base = cursor.offset - cursor.tail.length;
  const readAtMs = clock.wallMs();
  const { end: readEnd, failure } = await readInto(file, buffer, base, clock);
  if (file.replacement !== undefined) return "replaced";
  const end = writtenEnd(file, buffer.subarray(0, readEnd), base);
  const bytes = buffer.subarray(0, end);
  const expected = base === 0 ? [cursor.tail, record.fingerprint] : [cursor.tail];
  if (failure !== undefined && expected.some(({ length }) => end < length)) throw failure;
  if (!expected.every((hash) => isSameBytes(hash, bytes.subarray(0, hash.length)))) return "replaced";
  if (!hasFurthest({ bytes, base }, record)) return "replaced";
  // The kernel reads page by page. If the first bytes have changed by now, the last ones may belong to the next content.
  if (!holdsRead(file.fd, bytes, base)) return "replaced";
  const isAtEnd = end < buffer.byteLength && failure === undefined;
  if (isAtEnd && base + end < cursor.sentTo) return "replaced";
  // A look during the read may have found the file longer, or may have reported already that it is shorter.
  if (isAtEnd && base + end < Math.min(sizeBefore, file.size)) {
    context.shortened(record, base + end, cursor);
    file.size = base + end;
  }
  checkpoints.raiseSeen(record, base + end);
  checkpoints.advanceFurthest(record, base + end, hashOf(bytes.subarray(-TAIL_BYTES)));
  if (base === 0 && record.fingerprint.length < Math.min(end, FINGERPRINT_BYTES))
    checkpoints.setFingerprint(record, hashOf(bytes.subarray(0, FINGERPRINT_BYTES)));
  // The last stat says nothing about bytes that came after it, and writes through mmap may not update the time.
  const isStatCurrent = base + end <= sizeBefore && file.paddedTo === undefined;
  return { base, end, failure, readAtMs, modifiedAtMs: isStatCurrent ? mtimeMs : readAtMs };
}

/** A file may be overwritten between its last look and this read. Its first bytes may stay the same, as those of a banner do. */
function hasFurthest(
  { bytes, base }: { readonly bytes: Buffer; readonly base: number },
  { furthest }: Checkpoint,
): boolean {
  if (furthest === undefined) return true;
  const [from, to] = [furthest.to - furthest.tail.length - base, furthest.to - base];
  return from < 0 || to > bytes.byteLength || isSameBytes(furthest.tail, bytes.subarray(from, to));
}

/** How many of the bytes at `base` are written. In a preallocated file, new text counts only up to its first zero. */
function writtenEnd({ size, paddedTo }: TailedFile, bytes: Buffer, base: number): number {
  const known = Math.max(0, size - base);
  if (bytes.byteLength <= known || (paddedTo === undefined && bytes.at(-1) !== 0)) return bytes.byteLength;
  const zero = bytes.indexOf(0, known);
  return zero === -1 ? bytes.byteLength : zero;
}

/**
 * Fills the buffer, or reads to the end of the file. A short read may mean an unreadable page or a truncation. Only the next read
 * tells which. Rejects if no byte could be read.
 */
async function readInto(file: TailedFile, bytes: Buffer, position: number, clock: Clock): Promise<ReadBytes> {
  const { size } = file;
  let end = 0;
  try {
    for (let got = -1; got !== 0 && end < bytes.byteLength && (got === -1 || position + end < size); ) {
      const rest = bytes.subarray(end);
      const isLarge = rest.byteLength > SMALL_CHUNK_BYTES && file.failedReads === 0;
      got = await (isLarge
        ? largeReadsOf(file, clock).read(file.fd, rest, position + end)
        : readOnce(file, rest, position + end));
      end += got;
    }
  } catch (error) {
    if (end === 0) throw error;
    return { end, failure: error };
  }
  return { end };
}

/** It has only the files that have had a backlog. */
const largeReads = new WeakMap<TailedFile, LargeReads>();

function largeReadsOf(file: TailedFile, clock: Clock): LargeReads {
  const reads = largeReads.get(file) ?? new LargeReads(clock);
  largeReads.set(file, reads);
  return reads;
}

/** A large read, or a read from a failing disk, could block the event loop. So these go to the thread pool. */
export function readOnce(
  { fd, failedReads }: TailedFile,
  bytes: Buffer,
  position: number,
): number | Promise<number> {
  const isQuick = bytes.byteLength <= SMALL_CHUNK_BYTES && failedReads === 0;
  return isQuick ? readNow(fd, bytes, position) : readInPool(fd, bytes, position);
}
