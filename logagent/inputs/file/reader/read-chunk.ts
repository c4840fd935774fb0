import type { Clock } from "../../../../base/async/clock.ts";
import { unlessSystemError } from "../../../../base/errors.ts";
import {
  type Content,
  contentOf,
  FINGERPRINT_BYTES,
  hashOf,
  holdsRead,
  isSameBytes,
  TAIL_BYTES,
} from "../../../files/hash.ts";
import { findHole } from "../../../files/holes.ts";
import { LargeReads, readInPool, readNow } from "../../../pipeline/encode/read-bytes.ts";
import type { Flush } from "../../../pipeline/framing/types.ts";
import { SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import type { OpenFile } from "../registry/open-file.ts";
import { continues } from "../stream/compare.ts";
import type { ShipmentState } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";
import { lateFillsOf } from "./late-fills.ts";
import { LATE_MTIME_MS } from "./same-size-write.ts";

/** A stream that is being shipped from an open file. After a truncation, the file has another stream. */
export interface Shipment extends ShipmentState, Pick<OpenFile, "stream" | "checkpoint" | "cursor"> {
  readonly file: OpenFile;
  /** Whether to ship an unfinished last line or record too. */
  readonly flush: Flush;
}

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
  readonly hasHole: boolean;
  /** The chunk ends at a hole that text may still replace. */
  readonly endsAtNewHole: boolean;
}

/** The short path of {@link readChunk}: takes the bytes that the last poll has read and compared. Undefined if there are none. */
export function takeReadAhead(
  { file, checkpoint, cursor }: Shipment,
  buffer: Buffer,
  streams: Streams,
): ChunkRead | undefined {
  const poll = file.readAhead;
  file.readAhead = undefined;
  const base = cursor.offset - cursor.tail.length;
  const end = poll?.appended?.copyTo(buffer, base);
  if (poll === undefined || end === undefined) return undefined;
  const { clock } = streams.context.deps;
  const furthest = { to: base + end, tail: hashOf(buffer.subarray(Math.max(0, end - TAIL_BYTES), end)) };
  streams.dispatch(checkpoint, { kind: "observed", size: base + end, fingerprint: undefined, furthest });
  const readAtMs = clock.wallMs() - Math.floor(clock.monotonicMs() - poll.atMs);
  return {
    base,
    end,
    failure: undefined,
    readAtMs,
    modifiedAtMs: file.mtimeMs,
    hasHole: false,
    endsAtNewHole: false,
  };
}

/**
 * Reads at the file's cursor, and updates the checkpoint. The read starts a little before the cursor, and checks that those bytes are
 * unchanged. So it notices a file that was truncated and has grown again.
 */
export async function readChunk(
  shipment: Shipment,
  buffer: Buffer,
  streams: Streams,
): Promise<ChunkRead | "replaced"> {
  const { file, stream, checkpoint, cursor } = shipment;
  const { clock } = streams.context.deps;
  const sizeBefore = file.size;
  const mtimeMs = file.archiveMtimeMs ?? file.mtimeMs;
  const base = cursor.offset - cursor.tail.length;
  const readAtMs = clock.wallMs();
  const nowMs = clock.monotonicMs();
  const { end: readEnd, failure } = await readInto(file, buffer, base, clock);
  if (file.stream !== stream) return "replaced";

  const end = writtenEnd(file, buffer.subarray(0, readEnd), base);
  const bytes = buffer.subarray(0, end);
  if (
    failure !== undefined &&
    end < Math.max(cursor.tail.length, base === 0 ? checkpoint.fingerprint.length : 0)
  )
    throw failure;
  const size = end < buffer.byteLength && failure === undefined ? base + end : Number.POSITIVE_INFINITY;
  if (!continues(cursor.known, chunkContent(bytes, base, size))) return "replaced";
  // The kernel reads page by page. If the first bytes have changed by now, the last ones may belong to the next stream.
  if (!holdsRead(file.fd, bytes, base)) return "replaced";
  const hasHole = findHole(bytes, cursor.tail.length) !== undefined;
  if (hasHole && !isStillInFile(shipment)) return "replaced";

  // A poll during the read may have found the file longer, or may have reported already that it is shorter.
  if (size < Math.min(sizeBefore, file.size)) {
    streams.dispatch(checkpoint, { kind: "shrank", size, sizeBefore: 0, read: cursor, paddedTo: undefined });
    file.size = size;
  }
  const awaited =
    hasHole && mayBeFilled(shipment, readAtMs)
      ? lateFillsOf(checkpoint).awaitedIn(bytes, { base, offset: cursor.offset, size: file.size, nowMs })
      : undefined;
  // With a hash of those zeros, their text would look like a rewrite of the file.
  const stable = awaited === undefined ? bytes : bytes.subarray(0, awaited);
  const isHeadLonger =
    base === 0 && checkpoint.fingerprint.length < Math.min(stable.length, FINGERPRINT_BYTES);
  streams.dispatch(checkpoint, {
    kind: "observed",
    size: base + end,
    fingerprint: isHeadLonger ? hashOf(stable.subarray(0, FINGERPRINT_BYTES)) : undefined,
    furthest: { to: base + stable.length, tail: hashOf(stable.subarray(-TAIL_BYTES)) },
  });
  // The last stat says nothing about bytes that came after it, and writes through mmap may not update the mtime.
  const isStatCurrent = base + end <= sizeBefore && file.paddedTo === undefined;
  return {
    base,
    end: stable.length,
    failure,
    readAtMs,
    modifiedAtMs: isStatCurrent ? mtimeMs : readAtMs,
    hasHole,
    endsAtNewHole: awaited !== undefined,
  };
}

/** Whether a writer may still be working on the file's holes. A file server's clock counts only for a file that has not grown. */
function mayBeFilled({ file, flush }: Shipment, wallMs: number): boolean {
  if ((flush.final && !flush.mayContinue) || file.isDecompressed) return false;
  // In a preallocated file, the poll has waited at the gap already.
  if (file.paddedTo !== undefined) return false;
  return file.grownAtMs > file.openedAtMs || wallMs - file.mtimeMs < LATE_MTIME_MS;
}

/** Reads up to `count` bytes before the next chunk. They are shipped already, so a read error must not block the file. */
export function readPreceding({ file, cursor }: Shipment, count: number): Buffer | "lost" {
  const base = cursor.offset - cursor.tail.length;
  const bytes = Buffer.allocUnsafe(Math.min(count, base));
  if (base > 0 && unlessSystemError(() => readNow(file.fd, bytes, base - bytes.length)) !== bytes.length)
    return "lost";
  // The disk buffer has a hole in the place of what was shipped.
  return file.isBuffered && findHole(bytes, 0) !== undefined ? "lost" : bytes;
}

/**
 * Compares the whole file with the stream. Call this after reading zeros: if the file has been truncated, they may be
 * the next stream's hole, in the place of this stream's text. Throws what `read` throws.
 */
export function isStillInFile({ file, stream, cursor }: Shipment): boolean {
  return file.stream === stream && continues(cursor.known, contentOf(file.fd));
}

/** Hashes outside the chunk count as matching. Polls check those. */
function chunkContent(bytes: Buffer, base: number, size: number): Content {
  return {
    size,
    matches(expected, end) {
      const [from, to] = [end - expected.length - base, end - base];
      return from < 0 || to > bytes.byteLength || isSameBytes(expected, bytes.subarray(from, to));
    },
  };
}

/** How many of the bytes at `base` are written. In a preallocated file, new text counts only up to its first zero. */
function writtenEnd({ size, paddedTo }: OpenFile, bytes: Buffer, base: number): number {
  const known = Math.max(0, size - base);
  if (bytes.byteLength <= known || (paddedTo === undefined && bytes.at(-1) !== 0)) return bytes.byteLength;
  const zero = bytes.indexOf(0, known);
  return zero === -1 ? bytes.byteLength : zero;
}

/**
 * Fills the buffer, or reads to the end of the file. A short read may mean an unreadable page or a truncation. Only the next read
 * tells which. Rejects if no byte could be read.
 */
async function readInto(file: OpenFile, bytes: Buffer, position: number, clock: Clock): Promise<ReadBytes> {
  const { size } = file;
  let end = 0;
  try {
    for (let got = -1; got !== 0 && end < bytes.byteLength && (got === -1 || position + end < size);) {
      const rest = bytes.subarray(end);
      const isLarge = rest.byteLength > SMALL_CHUNK_BYTES && file.failedReads === 0;
      got = await (isLarge
        ? largeReads
            .getOrInsertComputed(file, () => new LargeReads(clock))
            .read(file.fd, rest, position + end)
        : readOnce(file, rest, position + end));
      end += got;
    }
  } catch (error) {
    if (end === 0) throw error;
    return { end, failure: error };
  }
  return { end };
}

/** Only files that have had a backlog get an entry. */
const largeReads = new WeakMap<OpenFile, LargeReads>();

/** A large read, or a read from a failing disk, could block the event loop. So these go to the thread pool. */
export function readOnce(
  { fd, failedReads }: OpenFile,
  bytes: Buffer,
  position: number,
): number | Promise<number> {
  const isQuick = bytes.byteLength <= SMALL_CHUNK_BYTES && failedReads === 0;
  return isQuick ? readNow(fd, bytes, position) : readInPool(fd, bytes, position);
}
