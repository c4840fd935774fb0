import { hostname } from "node:os";
import { untilAborted } from "../../../../base/async/abort.ts";
import { ByteSemaphore } from "../../../../base/async/byte-semaphore.ts";
import { invariant } from "../../../../base/invariant.ts";
import { containerFormat } from "../../../../conf/collect/inputs/file.ts";
import { type Flush, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import type { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import { type FileTexts, textsOfFile } from "../../../pipeline/rules/path-variables.ts";
import { RateLimit } from "../../../pipeline/rules/rate-limit.ts";
import type { PipelineOutput } from "../../../pipeline/rules/types.ts";
import { RuleScheduler } from "../../../runtime/rules/rule-scheduler.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { type Chunk, LARGE_CHUNK_BYTES, SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import { hashOf, TAIL_BYTES } from "../fs/hash.ts";
import type { SourceContext } from "../task/context.ts";
import type { Streams } from "../task/streams.ts";
import { TopicBackpressure } from "./backpressure.ts";
import { FileEncodings } from "./encodings.ts";
import { type ChunkRead, readChunk, type Shipment } from "./read-chunk.ts";

/** Why shipping ended. */
export type ShipEnd =
  | "at end"
  | "stopped"
  /** The content was replaced: the bytes before `offset` have changed. */
  | "replaced";

type ChunkEnd = ShipEnd | "more" | "line larger than chunk";

/** Reads, frames and delivers from the file's cursor to its end, chunk by chunk. Rejects with what `read` throws. */
export async function shipFile(shipment: Shipment, shipping: Shipping): Promise<ShipEnd> {
  const { context } = shipping;
  const { chunks, checkpoints } = context.deps;
  const { file, stream, checkpoint } = shipment;
  const { signal } = shipment.abort;
  if (!shipping.topicTurns.hasTurn(shipment)) return "stopped";
  let needsLarge = false;
  try {
    // The first delivery needs a durable checkpoint. Waiting for it here holds no chunk.
    if (!checkpoints.isDurable(checkpoint)) await untilAborted(checkpoints.persisted(checkpoint), { signal });
    for (;;) {
      signal.throwIfAborted();
      if (file.stream !== stream) return "replaced";
      await allowedByRate(shipping, signal);
      if (file.givesWaySinceMs !== undefined) return "stopped";
      const bytes = chunkBytes(shipment, { shipping, needsLarge });
      const quota = shipping.encodings.pipelineOf(shipment).isCostly ? shipping.chunkQuota : undefined;
      if (quota?.tryAcquire(bytes) === false) await quota.acquire(bytes, { signal });
      let chunk: Chunk | undefined;
      try {
        chunk = await chunks.acquire(bytes, { signal });
        const end = await shipChunk(shipment, shipping, chunk);
        needsLarge = end === "line larger than chunk";
        if (end !== "more" && end !== "line larger than chunk") return end;
      } finally {
        shipment.chunkTo = 0;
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
  shipment: Shipment,
  { shipping, needsLarge }: { readonly shipping: Shipping; readonly needsLarge: boolean },
): number {
  if (needsLarge)
    return Math.max(LARGE_CHUNK_BYTES, TAIL_BYTES + shipping.encodings.pipelineOf(shipment).chunkBytesMin);
  // All bytes that are read get shipped. A small chunk keeps the excess over the rate limit small.
  if (shipping.rateLimit !== undefined) return SMALL_CHUNK_BYTES;
  const unread = shipment.file.size - shipment.cursor.offset + shipment.cursor.tail.length;
  return unread <= SMALL_CHUNK_BYTES || shipping.topicTurns.isStuckFor(shipment)
    ? SMALL_CHUNK_BYTES
    : LARGE_CHUNK_BYTES;
}

async function shipChunk(shipment: Shipment, shipping: Shipping, chunk: Chunk): Promise<ChunkEnd> {
  const { file, stream, checkpoint, cursor, flush } = shipment;
  const { context, encodings, rateLimit } = shipping;
  if (file.stream !== stream) return "replaced";
  let head: Buffer | undefined;
  let read: ChunkRead | "replaced";
  file.retain();
  try {
    // The head is read first: if the chunk then shows the same stream, the head belongs to it too.
    if (cursor.offset > cursor.tail.length) head = await encodings.readHead(shipment);
    read = file.stream === stream ? await readChunk(shipment, chunk.bytes, shipping.streams) : "replaced";
  } finally {
    file.release();
  }
  if (read === "replaced") return read;
  const { base, end, failure } = read;
  if (rateLimit === undefined) lookedThrough(shipment, base + end, shipping);
  const pipeline = encodings.pipelineFor(shipment, base > 0 ? head : chunk.bytes.subarray(0, end));
  shipment.chunkTo = base + end;
  // The fingerprint is on disk before a line is sent. It tells the next run which content the id stands for.
  const { checkpoints } = context.deps;
  if (!checkpoints.isDurable(checkpoint))
    await untilAborted(checkpoints.persisted(checkpoint), shipment.abort);
  shipment.abort.signal.throwIfAborted();
  const start = cursor.offset;
  const isWhole = failure === undefined && base + end >= file.size;
  await deliverLines(shipment, shipping, { chunk, read, pipeline, flush: isWhole ? flush : NO_FLUSH });
  if (rateLimit !== undefined && cursor.offset > start) return "more";
  if (failure !== undefined) throw failure;
  if (rateLimit !== undefined) lookedThrough(shipment, base + end, shipping);
  cursor.readTo = Math.max(cursor.offset, base + end);
  if (end < chunk.bytes.byteLength) return "at end";
  return cursor.offset === start ? "line larger than chunk" : "more";
}

interface ChunkToShip {
  readonly flush: Flush;
  readonly chunk: Chunk;
  readonly read: ChunkRead;
  readonly pipeline: LinePipeline;
}

/** Delivers all whole lines of a chunk. Under a rate limit it makes one delivery, and the rest of the chunk is read again. */
async function deliverLines(shipment: Shipment, shipping: Shipping, work: ChunkToShip): Promise<void> {
  const { chunk, pipeline, flush } = work;
  const { base, end, readAtMs, modifiedAtMs } = work.read;
  const { bytes } = chunk;
  const { fields } = textsOf(shipment, shipping);
  const origin = {
    ip: shipping.context.deps.ip,
    host: shipping.host,
    fileId: shipment.checkpoint.id,
    path: shipment.checkpoint.path,
    readAt: new Date(readAtMs).toISOString(),
    modifiedAtMs,
    fields,
  };
  const { scheduler } = shipping;
  const linesMax = pipeline.linesPerRun(origin.path);
  do {
    const { offset, position } = shipment.cursor;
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
      lookedThrough(shipment, to, shipping);
    }
    await deliver(shipment, shipping, output, work);
    shipping.report.ruled(shipment, from, output);
  } while (shipping.rateLimit === undefined);
}

/** The file must have a topic. */
function textsOf(shipment: Shipment, { context }: Shipping): FileTexts {
  const found = textsOfFile(context.entry, shipment.checkpoint.path);
  invariant("texts" in found, "a file without a topic does not ship");
  return found.texts;
}

/** Counts the bytes up to `to` as read. Bytes that are read again after a rewind count again. */
function lookedThrough(shipment: Shipment, to: number, { context }: Shipping): void {
  const bytes = Math.max(0, to - Math.max(shipment.cursor.readTo, shipment.cursor.offset));
  shipment.checkpoint.account.read += bytes;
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
  shipment: Shipment,
  shipping: Shipping,
  { spans, position }: PipelineOutput,
  { chunk, read }: ChunkToShip,
): Promise<void> {
  const { clock, sink } = shipping.context.deps;
  const { headers, compression } = shipping.context.entry;
  const { topic } = textsOf(shipment, shipping);
  const { cursor } = shipment;
  const tailEnd = spans.to - spans.base;
  const tail = hashOf(chunk.bytes.subarray(Math.max(0, tailEnd - TAIL_BYTES), tailEnd));
  const nowMs = clock.monotonicMs();
  // The acks comes first: acknowledgements may arrive before the delivery resolves.
  cursor.acks.enter({ from: spans.from, to: spans.to, tail, position, readAtMs: nowMs });
  cursor.sentTo = Math.max(cursor.sentTo, spans.to);
  shipment.deliveringSinceMs = nowMs;
  try {
    await sink.deliver(
      { topic, file: cursor.acks, spans, readAtMs: read.readAtMs, headers, compression },
      { signal: shipment.abort.signal },
    );
  } catch (error) {
    cursor.acks.withdraw();
    throw error;
  } finally {
    shipment.deliveringSinceMs = undefined;
  }
  shipping.rateLimit?.consume({ bytes: spans.to - spans.from, lines: spans.count }, clock.monotonicMs());
  shipping.topicTurns.took(shipment);
  cursor.advance(spans.to, tail, position);
  shipment.file.recheck();
}

/** The read buffers that one entry with rules may hold. Files that wait for their rules must not exhaust the pool of all entries. */
export const CHUNK_QUOTA_BYTES = 4 * LARGE_CHUNK_BYTES;

/** The state that the files of one entry share while their lines are shipped. */
export class Shipping {
  readonly streams: Streams;
  readonly context: SourceContext;
  /** The name of this server when the task began. */
  readonly host: string;
  /** Turns bytes into records, using the encoding of each file. */
  readonly encodings: FileEncodings;
  readonly scheduler: RuleScheduler;
  readonly chunkQuota = new ByteSemaphore(CHUNK_QUOTA_BYTES);
  readonly topicTurns: TopicBackpressure;
  /** One limit for all files of the entry together. */
  readonly rateLimit: RateLimit | undefined;
  readonly report: LineReport;

  /** Throws PatternError. */
  constructor(streams: Streams) {
    const { context } = streams;
    const { entry, problems } = context;
    this.streams = streams;
    this.context = context;
    this.host = context.deps.machineName ?? hostname();
    this.scheduler = new RuleScheduler(context.deps);
    this.encodings = new FileEncodings(entry, problems, this.scheduler.budget);
    this.topicTurns = new TopicBackpressure(context, this.chunkQuota);
    this.rateLimit = entry.rateLimit === undefined ? undefined : new RateLimit(entry.rateLimit);
    this.report = new LineReport(context);
  }
}

/** Counts the lines that an entry's rules changed or dropped. Warns once per file about results that may surprise a user. */
export class LineReport {
  readonly #context: SourceContext;
  readonly #longLines = new WeakSet<Checkpoint>();
  readonly #foreignLines = new WeakSet<Checkpoint>();

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** Records the result of the rules for the lines from `offset` on. */
  ruled({ checkpoint }: Shipment, offset: number, output: PipelineOutput): void {
    const { cuts, truncatedLines, truncatedBytes, droppedRecords, foreignLines = 0 } = output;
    const { totals } = this.#context;
    totals.linesDropped += droppedRecords;
    totals.linesTruncated += truncatedLines;
    totals.bytesTruncated += truncatedBytes;
    totals.linesCut += cuts;
    checkpoint.account.linesDropped += droppedRecords;
    checkpoint.account.bytesTruncated += truncatedBytes;
    if (cuts + truncatedLines > 0) this.#warnLongLine(checkpoint, offset, cuts > 0 ? "cut" : "truncated");
    if (foreignLines > 0) this.#warnForeignLine(checkpoint, offset);
  }

  #warnForeignLine(checkpoint: Checkpoint, offset: number): void {
    if (this.#foreignLines.has(checkpoint)) return;
    this.#foreignLines.add(checkpoint);
    const { entry, logger } = this.#context;
    const where = {
      path: checkpoint.path,
      offset,
      container: containerFormat(entry.container, checkpoint.path),
    };
    logger.warn(
      where,
      "line is not in a container log format and is shipped unchanged (logged once per file)",
    );
  }

  #warnLongLine(checkpoint: Checkpoint, offset: number, done: "cut" | "truncated"): void {
    if (this.#longLines.has(checkpoint)) return;
    this.#longLines.add(checkpoint);
    const { entry, logger } = this.#context;
    const { maxLineBytes, multiline } = entry;
    const limits = { maxLineBytes, maxBytes: multiline?.maxBytes, maxLines: multiline?.maxLines };
    const where = { path: checkpoint.path, offset, ...limits };
    if (done === "truncated") {
      logger.warn(where, "line is longer than maxLineBytes and is truncated (logged once per file)");
    } else if (multiline === undefined) {
      logger.warn(where, "line is longer than maxLineBytes and is split (logged once per file)");
    } else {
      logger.warn(where, "multiline record exceeds its limits and is split (logged once per file)");
    }
  }
}
