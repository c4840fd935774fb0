import { untilAborted } from "../../../../base/async/abort.ts";
import { invariant } from "../../../../base/invariant.ts";
import { type Flush, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import type { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import { type FileTexts, textsOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import type { Shipment, TailedFile } from "../held/tailed-file.ts";
import { hashOf, TAIL_BYTES } from "../identity/file-hash.ts";
import { type Chunk, LARGE_CHUNK_BYTES, SMALL_CHUNK_BYTES } from "../shared/chunk-pool.ts";
import { type ChunkRead, readChunk } from "./read-chunk.ts";
import type { Shipping } from "./shipping.ts";

export interface ShipOptions {
  readonly shipment: Shipment;
  /** Tells whether an unfinished last line or record is shipped too. A complete file ships both. */
  readonly flush: Flush;
}

/** Why shipping ended. */
export type ShipEnd =
  | "at end"
  | "stopped"
  /** The content was replaced: the bytes before `offset` have changed. */
  | "replaced";

type ChunkEnd = ShipEnd | "more" | "line larger than chunk";

/** Reads, frames and delivers from the file's cursor to its end, chunk by chunk. Rejects with what `read` throws. */
export async function shipFile(file: TailedFile, shipping: Shipping, options: ShipOptions): Promise<ShipEnd> {
  const { context } = shipping;
  const { chunks, checkpoints } = context.deps;
  const { signal } = options.shipment.abort;
  if (!shipping.topicTurns.hasTurn(file)) return "stopped";
  let needsLarge = false;
  try {
    // The first delivery needs a durable record. Waiting for it here holds no chunk.
    if (!checkpoints.isDurable(file.record))
      await untilAborted(checkpoints.persisted(file.record), { signal });
    for (;;) {
      signal.throwIfAborted();
      if (file.replacement !== undefined) return "replaced";
      await allowedByRate(shipping, signal);
      if (file.givesWaySinceMs !== undefined) return "stopped";
      const bytes = chunkBytes(file, { shipping, needsLarge });
      const quota = shipping.encodings.pipelineOf(file).isCostly ? shipping.chunkQuota : undefined;
      if (quota?.tryAcquire(bytes) === false) await quota.acquire(bytes, { signal });
      let chunk: Chunk | undefined;
      try {
        chunk = await chunks.acquire(bytes, { signal });
        const end = await shipChunk(file, shipping, chunk, options);
        needsLarge = end === "line larger than chunk";
        if (end !== "more" && end !== "line larger than chunk") return end;
      } finally {
        options.shipment.chunkTo = 0;
        if (chunk !== undefined) chunks.release(chunk);
        quota?.release(bytes);
      }
    }
  } catch (error) {
    if (signal.aborted) return "stopped";
    throw error;
  }
}

function chunkBytes(
  file: TailedFile,
  { shipping, needsLarge }: { readonly shipping: Shipping; readonly needsLarge: boolean },
): number {
  if (needsLarge)
    return Math.max(LARGE_CHUNK_BYTES, TAIL_BYTES + shipping.encodings.pipelineOf(file).chunkBytesMin);
  // All bytes that are read get shipped. A small chunk keeps the excess over the rate limit small.
  if (shipping.rateLimit !== undefined) return SMALL_CHUNK_BYTES;
  const unread = file.size - file.cursor.offset + file.cursor.tail.length;
  return unread <= SMALL_CHUNK_BYTES || shipping.topicTurns.isStuckFor(file)
    ? SMALL_CHUNK_BYTES
    : LARGE_CHUNK_BYTES;
}

async function shipChunk(
  file: TailedFile,
  shipping: Shipping,
  chunk: Chunk,
  { shipment, flush }: ShipOptions,
): Promise<ChunkEnd> {
  const { cursor } = file;
  const { context, encodings, rateLimit } = shipping;
  // The head is read first: if the chunk then shows the same content, the head belongs to it too.
  const head = cursor.offset > cursor.tail.length ? await encodings.readHead(file) : undefined;
  const read = await readChunk(file, chunk.bytes, context);
  if (read === "replaced") return read;
  const { base, end, failure } = read;
  if (rateLimit === undefined) lookedThrough(file, base + end, shipping);
  const pipeline = encodings.pipelineFor(file, base > 0 ? head : chunk.bytes.subarray(0, end));
  shipment.chunkTo = base + end;
  // The fingerprint is on disk before a line is sent. It tells the next run which content the id stands for.
  const { checkpoints } = context.deps;
  if (!checkpoints.isDurable(file.record))
    await untilAborted(checkpoints.persisted(file.record), shipment.abort);
  shipment.abort.signal.throwIfAborted();
  const start = cursor.offset;
  const isWhole = failure === undefined && base + end >= file.size;
  await deliverLines(file, shipping, { chunk, read, pipeline, shipment, flush: isWhole ? flush : NO_FLUSH });
  if (rateLimit !== undefined && cursor.offset > start) return "more";
  if (failure !== undefined) throw failure;
  if (rateLimit !== undefined) lookedThrough(file, base + end, shipping);
  cursor.readTo = Math.max(cursor.offset, base + end);
  if (end < chunk.bytes.byteLength) return "at end";
  return cursor.offset === start ? "line larger than chunk" : "more";
}

interface ChunkToShip extends ShipOptions {
  readonly chunk: Chunk;
  readonly read: ChunkRead;
  readonly pipeline: LinePipeline;
}

/** Delivers all whole lines of a chunk. Under a rate limit it makes one delivery, and the rest of the chunk is read again. */
async function deliverLines(file: TailedFile, shipping: Shipping, work: ChunkToShip): Promise<void> {
  const { chunk, pipeline, flush, shipment } = work;
  const { base, end, readAtMs, modifiedAtMs } = work.read;
  const { bytes } = chunk;
  const { fields } = textsOf(file, shipping);
  const origin = {
    ip: shipping.context.deps.ip,
    host: shipping.host,
    fileId: file.record.id,
    path: file.record.path,
    readAt: new Date(readAtMs).toISOString(),
    modifiedAtMs,
    fields,
  };
  const { scheduler } = shipping;
  const linesMax = pipeline.linesPerRun(origin.path);
  do {
    const { offset, position } = file.cursor;
    // Without rules, only a backlog can fill a slice.
    if (!pipeline.isCostly && base + end - offset > SMALL_CHUNK_BYTES && scheduler.isSliceOver)
      await scheduler.nextSlice(shipment.abort);
    const { starts, ends } = roomFor(chunk, { pipeline, linesMax }, shipping);
    const input = { bytes, base, from: offset - base, position, end, flush, starts, ends, origin };
    const output = pipeline.isCostly
      ? await scheduler.run(
          { inline: () => pipeline.run(input), job: () => pipeline.job(input) },
          shipment.abort,
        )
      : pipeline.run(input);
    const { from, to } = output.spans;
    if (to === from) return;
    if (shipping.rateLimit !== undefined) {
      shipment.chunkTo = to;
      lookedThrough(file, to, shipping);
    }
    await deliver(file, shipping, output, work);
    shipping.report.ruled(file, from, output);
  } while (shipping.rateLimit === undefined);
}

/** The file must have a topic. */
function textsOf(file: TailedFile, { context }: Shipping): FileTexts {
  const found = textsOfFile(context.entry, file.record.path);
  invariant("texts" in found, "a file without a topic does not ship");
  return found.texts;
}

/** Counts the bytes up to `to` as read. Bytes that are read again after a rewind count again. */
function lookedThrough(file: TailedFile, to: number, { context }: Shipping): void {
  const bytes = Math.max(0, to - Math.max(file.cursor.readTo, file.cursor.offset));
  file.record.account.read += bytes;
  context.totals.bytesRead += bytes;
}

/** Resolves when the entry's rate limit allows another byte and another line. */
async function allowedByRate({ rateLimit, context }: Shipping, signal: AbortSignal): Promise<void> {
  if (rateLimit === undefined) return;
  for (;;) {
    const { waitMs } = rateLimit.allowance(context.deps.clock.monotonicMs());
    if (waitMs === 0) return;
    await context.deps.clock.sleep(waitMs, { signal });
  }
}

/** Limits the lines of one delivery to the rate limit's allowance. It allows at most `linesMax`. */
function roomFor(
  { starts, ends }: Chunk,
  { pipeline, linesMax }: { readonly pipeline: LinePipeline; readonly linesMax: number },
  { rateLimit, context }: Shipping,
): Pick<Chunk, "starts" | "ends"> {
  if (rateLimit === undefined && linesMax >= starts.length) return { starts, ends };
  const allowed = rateLimit?.allowance(context.deps.clock.monotonicMs()).lines ?? Number.POSITIVE_INFINITY;
  const lines = Math.min(Math.max(Math.min(allowed, linesMax), pipeline.capacityMin), starts.length);
  return { starts: starts.subarray(0, lines), ends: ends.subarray(0, lines) };
}

async function deliver(
  file: TailedFile,
  shipping: Shipping,
  { spans, position }: PipelineOutput,
  { chunk, read, shipment }: ChunkToShip,
): Promise<void> {
  const { clock, sink } = shipping.context.deps;
  const { headers, compression } = shipping.context.entry;
  const { topic } = textsOf(file, shipping);
  const { cursor } = file;
  const tailEnd = spans.to - spans.base;
  const tail = hashOf(chunk.bytes.subarray(Math.max(0, tailEnd - TAIL_BYTES), tailEnd));
  const nowMs = clock.monotonicMs();
  // The ledger comes first: acknowledgements may arrive before the delivery resolves.
  cursor.ledger.enter({ from: spans.from, to: spans.to, tail, position, readAtMs: nowMs });
  cursor.sentTo = Math.max(cursor.sentTo, spans.to);
  shipment.deliveringSinceMs = nowMs;
  try {
    await sink.deliver(
      { topic, file: cursor.ledger, spans, readAtMs: read.readAtMs, headers, compression },
      { signal: shipment.abort.signal },
    );
  } catch (error) {
    cursor.ledger.withdraw();
    throw error;
  } finally {
    shipment.deliveringSinceMs = undefined;
  }
  shipping.rateLimit?.consume({ bytes: spans.to - spans.from, lines: spans.count }, clock.monotonicMs());
  shipping.topicTurns.took(file);
  cursor.advance(spans.to, tail, position);
  file.refresh();
}
