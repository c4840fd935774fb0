import { hostname } from "node:os";
import { untilAborted } from "../../../../base/async/abort.ts";
import { ByteSemaphore } from "../../../../base/async/byte-semaphore.ts";
import type { Clock } from "../../../../base/async/clock.ts";
import { invariant } from "../../../../base/invariant.ts";
import { topicsOfEntry } from "../../../../conf/collect/topic.ts";
import { hashOf, TAIL_BYTES } from "../../../files/hash.ts";
import { findAlignedHole, HOLE_BYTES_MIN, type Hole, skipZeros } from "../../../files/holes.ts";
import { msOf } from "../../../files/times.ts";
import { endBeforePossibleHole } from "../../../files/zero-padding.ts";
import type { Delivery } from "../../../outputs/output.ts";
import { FINAL_FLUSH, type Flush, LINE_START, NO_FLUSH } from "../../../pipeline/framing/types.ts";
import type { LinePipeline } from "../../../pipeline/rules/line-pipeline.ts";
import { linesWithin } from "../../../pipeline/rules/rate-limit.ts";
import { type DropCounts, withheldIn } from "../../../pipeline/rules/selection.ts";
import { msToRfc3339 } from "../../../pipeline/rules/time/instant.ts";
import type { PipelineInput, PipelineOutput } from "../../../pipeline/rules/types.ts";
import { RuleScheduler } from "../../../pipeline/scheduling/rule-scheduler.ts";
import { type BytesHash, HOLE_TAIL, isHole, WITHHELD_CAUSES } from "../../../state/checkpoints/checkpoint.ts";
import { streamIdOf } from "../../../state/checkpoints/stream-ids.ts";
import { filtersIdOf } from "../../../state/deliveries/selection-log.ts";
import { type Chunk, LARGE_CHUNK_BYTES, SMALL_CHUNK_BYTES } from "../../shared/chunk-pool.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { SourceContext } from "../task/context.ts";
import type { ReadyFileSettings } from "../task/file-settings.ts";
import type { Streams } from "../task/streams.ts";
import { TopicBackpressure } from "./backpressure.ts";
import { verifyBuffered } from "./buffer-damage.ts";
import { FileEncodings } from "./encodings.ts";
import { lateFillsOf } from "./late-fills.ts";
import { LineReport } from "./line-report.ts";
import { type ChunkRead, isStillInFile, readChunk, type Shipment, takeReadAhead } from "./read-chunk.ts";
import { RotatedLines } from "./rotated-lines.ts";
import { type Permit, Throttle } from "./throttle.ts";
import { TornLines } from "./torn-lines.ts";

/** Why shipping ended. */
export type ShipEnd =
  | "at end"
  | "stopped"
  /** The file has another stream: the bytes before `offset` have changed. */
  | "replaced";

/** With round-robin, a file moves on to the next partition after this many bytes. It is the default `batch.size` of Kafka. */
const STRIPE_BYTES = 16 * 1024;

type ChunkEnd = ShipEnd | "more" | "line larger than chunk";

/** Reads, frames and delivers from the file's cursor to its end, chunk by chunk. Rejects with what `read` throws. */
export async function shipFile(shipment: Shipment, shipping: Shipping): Promise<ShipEnd> {
  const { context, encodings, throttle, rotatedLines, tornLines } = shipping;
  const { chunks, checkpoints } = context.deps;
  const { file, stream, checkpoint } = shipment;
  const { signal } = shipment.abort;
  if (!shipping.topicTurns.hasTurn(shipment) || encodings.refuses(shipment)) return "stopped";
  let needsLarge = false;
  try {
    // The first delivery needs a durable checkpoint. Waiting for it here holds no chunk.
    if (!checkpoints.isDurable(checkpoint)) {
      // The other new files of this poll share the write.
      await untilAborted(
        shipping.pollsEnded.then(() => checkpoints.persisted(checkpoint)),
        { signal },
      );
    }
    if (rotatedLines.needsSearch(shipment)) await rotatedLines.searchBefore(shipment);
    if (tornLines.mustBegin(shipment, encodings.pipelineOf(shipment)))
      await tornLines.begin(shipment, encodings.pipelineOf(shipment));
    for (;;) {
      signal.throwIfAborted();
      if (file.stream !== stream) return "replaced";
      using permit = throttle && (await throttle.permit(shipment));
      if (file.givesWaySinceMs !== undefined) return "stopped";
      if (isHole(shipment.cursor.tail) && !(await skipLongHole(shipment, shipping))) return "replaced";
      const bytes = chunkBytes(shipment, { shipping, needsLarge });
      const quota = encodings.pipelineOf(shipment).isCostly ? shipping.chunkQuota : undefined;
      if (quota?.tryAcquire(bytes) === false) await quota.acquire(bytes, { signal });
      let chunk: Chunk | undefined;
      try {
        chunk = await chunks.acquire(bytes, { signal });
        const end = await shipChunk(shipment, shipping, { chunk, permit });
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
  } finally {
    throttle?.ended(shipment);
  }
}

/** Moves the cursor through a hole faster than chunks would. Returns false if the file has another stream. */
async function skipLongHole(shipment: Shipment, shipping: Shipping): Promise<boolean> {
  const { file, cursor, abort } = shipment;
  file.retain();
  let to: number;
  try {
    to = await skipZeros(file.fd, { from: cursor.offset, to: file.size }, abort);
    if (!isStillInFile(shipment)) return false;
  } finally {
    file.release();
  }
  if (to === cursor.offset) return true;
  countRead(shipment, to, shipping);
  await deliverHole(shipment, shipping, to, HOLE_TAIL);
  return true;
}

function chunkBytes(
  shipment: Shipment,
  { shipping, needsLarge }: { readonly shipping: Shipping; readonly needsLarge: boolean },
): number {
  if (needsLarge) {
    const { chunkBytesMin } = shipping.encodings.pipelineOf(shipment);
    return Math.max(LARGE_CHUNK_BYTES, TAIL_BYTES + chunkBytesMin + HOLE_BYTES_MIN);
  }
  // All bytes that are read get shipped. A small chunk keeps the excess over the rate limit small.
  if (shipping.throttle !== undefined) return SMALL_CHUNK_BYTES;
  const unread = shipment.file.size - shipment.cursor.offset + shipment.cursor.tail.length;
  return unread <= SMALL_CHUNK_BYTES || shipping.topicTurns.isStuckFor(shipment)
    ? SMALL_CHUNK_BYTES
    : LARGE_CHUNK_BYTES;
}

async function shipChunk(
  shipment: Shipment,
  shipping: Shipping,
  { chunk, permit }: Pick<ChunkToShip, "chunk" | "permit">,
): Promise<ChunkEnd> {
  const { file, stream, checkpoint, cursor, flush } = shipment;
  const { context, encodings, rotatedLines, streams } = shipping;
  if (file.stream !== stream) return "replaced";
  let head: Buffer | undefined;
  let preceding: PipelineInput["preceding"];
  let read: ChunkRead | "replaced";
  if (cursor.offset === 0 && !rotatedLines.begin(shipment)) return "stopped";
  file.retain();
  try {
    // These bytes are read first: if the chunk then shows the same stream, they belong to it too.
    const needsHead = cursor.encoding === undefined && cursor.offset > cursor.tail.length;
    if (needsHead) head = await encodings.readHead(shipment);
    const precedingBytes = encodings.pipelineOf(shipment).precedingBytes(cursor.position);
    if (precedingBytes > 0) preceding = rotatedLines.preceding(shipment, precedingBytes);
    if (file.stream !== stream) return "replaced";
    const mayUseReadAhead = !needsHead && precedingBytes === 0;
    read =
      (mayUseReadAhead && takeReadAhead(shipment, chunk.bytes, streams)) ||
      (await readChunk(shipment, chunk.bytes, streams));
  } finally {
    file.release();
  }
  if (read === "replaced") return read;
  const { base, failure } = read;
  const pipeline = encodings.pipelineFor(shipment, base > 0 ? head : chunk.bytes.subarray(0, read.end));
  const damage =
    file.buffered &&
    (await verifyBuffered(
      shipment,
      { readTo: base + read.end, unitBytes: pipeline.unitBytes },
      shipping.streams,
    ));
  if (damage?.from === cursor.offset) {
    countRead(shipment, damage.to, shipping);
    await deliverHole(shipment, shipping, damage.to, damage.tail);
    return "more";
  }
  const { until: settingsUntil = Number.POSITIVE_INFINITY } = settingsOf(shipment, shipping);
  const until = Math.min(settingsUntil, damage?.from ?? settingsUntil);
  const end = Math.min(read.end, until - base);
  if (permit === undefined) countRead(shipment, base + end, shipping);
  if (encodings.refuses(shipment)) return "stopped";
  shipment.chunkTo = base + end;
  // The fingerprint is on disk before a line is sent. It tells the next run which stream the id stands for.
  const { checkpoints } = context.deps;
  if (!checkpoints.isDurable(checkpoint))
    await untilAborted(checkpoints.persisted(checkpoint), shipment.abort);
  shipment.abort.signal.throwIfAborted();
  const start = cursor.offset;
  const isAtEnd = failure === undefined && base + end >= file.size;
  if (isAtEnd)
    shipping.tornLines.reachedEnd(shipment, pipeline, {
      bytes: chunk.bytes.subarray(0, end),
      to: base + end,
    });
  const outcome = await deliverLines(shipment, shipping, {
    chunk,
    permit,
    read: end < read.end ? { ...read, end } : read,
    preceding,
    following: isAtEnd && flush.final ? rotatedLines.following(shipment) : undefined,
    pipeline,
    flush: base + end === until ? FINAL_FLUSH : isAtEnd ? flush : NO_FLUSH,
  });
  if (outcome === "deferred") return "more";
  if (permit !== undefined && cursor.offset > start) return "more";
  if (failure !== undefined) throw failure;
  if (permit !== undefined) countRead(shipment, base + end, shipping);
  cursor.readTo = Math.max(cursor.offset, base + end);
  if (isAtEnd && file.stream === stream) {
    const { ends } = context.deps.registry.buffer;
    // Half of a container's row can't be parsed, so the rules would not find a secret in it.
    if (context.pacing.isPlainLog(file)) ends.noteUnfinished(file, chunk.bytes.subarray(0, end), base);
    else ends.delete(checkpoint.id);
  }
  // The next shipment has the settings for the rest.
  if (end < read.end) return until === settingsUntil ? "stopped" : "more";
  if (read.endsAtNewHole) return "stopped";
  if (end < chunk.bytes.byteLength) return "at end";
  return cursor.offset === start ? "line larger than chunk" : "more";
}

interface ChunkToShip {
  readonly flush: Flush;
  readonly chunk: Chunk;
  /** Undefined if the entry has no rate limit. */
  readonly permit: Permit | undefined;
  readonly read: ChunkRead;
  readonly preceding: PipelineInput["preceding"];
  readonly following: PipelineInput["following"];
  readonly pipeline: LinePipeline;
}

/**
 * Delivers the complete lines of a chunk, and skips its holes. A hole ends a line or record, as the end of a file does.
 * Under a rate limit this makes at most one delivery, and the rest of the chunk is read again.
 */
async function deliverLines(
  shipment: Shipment,
  shipping: Shipping,
  work: ChunkToShip,
): Promise<"done" | "deferred"> {
  const { chunk, permit, pipeline, flush } = work;
  const { scheduler } = shipping;
  const { base, end, readAtMs, modifiedAtMs, hasHole } = work.read;
  const { texts, metadata } = settingsOf(shipment, shipping);
  const origin = {
    ip: shipping.context.deps.ip,
    host: shipping.host,
    fileId: shipment.checkpoint.id,
    path: shipment.checkpoint.path,
    readAt: msToRfc3339(readAtMs),
    modifiedAtMs,
    fields: texts.fields,
    metadata,
  };
  const tailAt = (to: number) => hashOf(chunk.bytes.subarray(Math.max(0, to - base - TAIL_BYTES), to - base));
  let hole = hasHole ? nextHole(work, shipment.cursor.offset) : undefined;
  do {
    const { offset, position } = shipment.cursor;
    // Without rules, only a backlog can fill a slice.
    if (!pipeline.isCostly && base + end - offset > SMALL_CHUNK_BYTES && scheduler.isSliceOver)
      await scheduler.nextSlice(shipment.abort);
    if (hole !== undefined && offset - base >= hole.from) {
      const to = base + hole.to;
      if (permit !== undefined) countRead(shipment, to, shipping);
      await deliverHole(shipment, shipping, to, tailAt(to));
      if (offset > 0 && offset === base + hole.from)
        lateFillsOf(shipment.checkpoint).skipped({ from: offset, to });
      hole = nextHole(work, to);
      continue;
    }
    const { starts, ends } = roomFor(work, {
      linesMax: pipeline.linesPerRun(origin.path),
      from: offset - base,
    });
    const input = {
      bytes: hole === undefined ? chunk.bytes : chunk.bytes.subarray(0, hole.from),
      base,
      preceding: work.preceding,
      following: hole === undefined ? work.following : undefined,
      previousFile: shipping.tornLines.textBefore(shipment),
      mayBeTorn: shipping.tornLines.mayBeTorn(shipment),
      from: offset - base,
      position,
      end: hole?.from ?? Math.max(textEnd(work), offset - base),
      flush: hole === undefined ? flush : FINAL_FLUSH,
      starts,
      ends,
      origin,
      skips: shipping.context.deps.checkpoints.skips.aheadOf(streamIdOf(shipment.checkpoint)),
    };
    const output = pipeline.isCostly
      ? await scheduler.run(
          { inline: () => pipeline.run(input), job: () => pipeline.job(input) },
          shipment.abort,
        )
      : pipeline.run(input);
    const { from, to } = output.spans;
    invariant(to > from || hole === undefined, "a final flush consumes the text before a hole");
    if (to === from) break;
    if (permit !== undefined) {
      if (!permit.use(output)) return "deferred";
      shipment.chunkTo = to;
      countRead(shipment, to, shipping);
    }
    if (flush.final && to === shipment.file.size) shipping.rotatedLines.ending(shipment, output.position);
    await deliver(shipment, shipping, output, { tail: tailAt(to), readAtMs });
    shipping.report.ruled(shipment, from, output);
  } while (permit === undefined && shipment.cursor.offset < base + end);
  return "done";
}

/** The first hole that ends after the file offset `offset`. */
function nextHole({ chunk, read: { base, end }, pipeline }: ChunkToShip, offset: number): Hole | undefined {
  return findAlignedHole(chunk.bytes.subarray(0, end), {
    base,
    from: offset - base,
    unitBytes: pipeline.unitBytes,
  });
}

/** Zeros at the end of a full chunk may be the start of a hole, so they are left for the next chunk. */
function textEnd({ chunk: { bytes }, read: { end }, flush }: ChunkToShip): number {
  if (end < bytes.byteLength || flush !== NO_FLUSH || bytes[end - 1] !== 0) return end;
  return endBeforePossibleHole(bytes);
}

/** A hole is a delivery without records, like lines that a rule drops. The checkpoint moves when it is acknowledged. */
function deliverHole(shipment: Shipment, shipping: Shipping, to: number, tail: BytesHash): Promise<void> {
  const from = shipment.cursor.offset;
  // A failing disk or a power failure can leave zeros in a file.
  if (shipment.file.buffered !== undefined && to > shipment.file.buffered.reportedTo)
    shipping.streams.dispatch(shipment.checkpoint, { kind: "bufferDamaged", from, to: "unknown" });
  const spans = { ...NO_RECORDS, base: from, from, to };
  const readAtMs = shipping.context.deps.clock.wallMs();
  const position = shipment.file.isBuffered ? shipping.rotatedLines.afterDamage(shipment) : LINE_START;
  return deliver(shipment, shipping, { spans, position, droppedRecords: 0 }, { tail, readAtMs });
}

const NO_RECORDS = { bytes: Buffer.alloc(0), count: 0, starts: new Uint32Array(0), ends: new Uint32Array(0) };

/** The file must have a topic. */
function settingsOf({ checkpoint }: Shipment, { context }: Shipping): ReadyFileSettings {
  const settings = context.settings.of(checkpoint);
  invariant(settings.kind === "ready", "a file without a topic does not ship");
  return settings;
}

/** Counts the bytes up to `to` as read. Bytes that are read again after a rewind count again. */
function countRead(shipment: Shipment, to: number, { context }: Shipping): void {
  const bytes = Math.max(0, to - Math.max(shipment.cursor.readTo, shipment.cursor.offset));
  shipment.checkpoint.account.read += bytes;
  context.totals.bytesRead += bytes;
}

/** Limits the lines of one delivery to the file's share of the rate limit. It allows at most `linesMax`. */
function roomFor(
  { chunk: { bytes, starts, ends }, permit, pipeline }: ChunkToShip,
  { linesMax, from }: { readonly linesMax: number; readonly from: number },
): Pick<Chunk, "starts" | "ends"> {
  if (permit === undefined && linesMax >= starts.length) return { starts, ends };
  const allowed = permit === undefined ? linesMax : linesWithin(bytes.subarray(from), permit.share);
  const lines = Math.min(Math.max(Math.min(allowed, linesMax), pipeline.capacityMin), starts.length);
  return { starts: starts.subarray(0, lines), ends: ends.subarray(0, lines) };
}

async function deliver(
  shipment: Shipment,
  shipping: Shipping,
  output: Pick<PipelineOutput, "spans" | "position"> & DropCounts,
  { tail, readAtMs }: { readonly tail: BytesHash; readonly readAtMs: number },
): Promise<void> {
  const { clock, sink, deliveries } = shipping.context.deps;
  const { cursor, stream } = shipment;
  const { spans, position } = output;
  const settings = settingsOf(shipment, shipping);
  const delivery = deliveryOf(settings, { file: cursor.acks, spans, readAtMs });
  const withheld = withheldIn(output);
  noteWithheld(shipment, shipping, withheld);
  const segment = deliveries?.prepare(delivery, {
    ...withheld,
    writtenSinceMs: writtenSinceMs(shipment, clock),
    rules: settings.rules,
    writer: sink.writer,
  });
  const nowMs = clock.monotonicMs();
  stream.offeredAtMs ??= nowMs;
  // Register it first: acknowledgements may arrive before the delivery resolves.
  cursor.acks.enter({
    from: spans.from,
    to: spans.to,
    tail,
    position,
    readAtMs: stream.offeredAtMs,
    segment,
  });
  cursor.sentTo = Math.max(cursor.sentTo, spans.to);
  shipment.deliveringSinceMs = nowMs;
  try {
    // After a kill, only the sent log tells which lines of a committed transaction were withheld.
    const needsSentLog = sink.writer !== undefined && shipment.checkpoint.withheldFrom !== undefined;
    if (needsSentLog && deliveries !== undefined)
      await untilAborted(deliveries.sentWritten(), shipment.abort);
    await sink.deliver(delivery, { signal: shipment.abort.signal });
  } catch (error) {
    cursor.acks.withdraw();
    throw error;
  } finally {
    shipment.deliveringSinceMs = undefined;
  }
  stream.offeredAtMs = undefined;
  shipping.context.flush.delivered(waitingSinceMs(shipment, shipping));
  shipping.topicTurns.took(shipment);
  cursor.advance(spans.to, tail, position);
  shipment.file.recheck();
}

/** Call this before the delivery, so that no checkpoint and no position passes a withheld record without saying so. */
function noteWithheld(shipment: Shipment, shipping: Shipping, counts: ReturnType<typeof withheldIn>): void {
  const { checkpoint, cursor } = shipment;
  const { streams } = shipping;
  const id = counts.filtered > 0 ? filtersIdOf(settingsOf(shipment, shipping).rules) : undefined;
  if (id !== undefined && id !== checkpoint.filteredBy?.id)
    streams.dispatch(checkpoint, { kind: "filtersChanged", id, from: cursor.offset });
  for (const cause of WITHHELD_CAUSES) {
    const isFirst =
      counts[cause] > 0 && cursor.offset < (checkpoint.withheldFrom?.[cause] ?? Number.POSITIVE_INFINITY);
    if (isFirst) streams.dispatch(checkpoint, { kind: "withheld", cause, from: cursor.offset });
  }
}

/** No unsent byte of the file was written before this time, in milliseconds since the Unix epoch. */
function writtenSinceMs({ file, checkpoint }: Shipment, clock: Clock): number {
  const { birthtimeNs, foundAtMs = 0 } = checkpoint;
  const createdMs = msOf(birthtimeNs);
  // A copy or an archive is younger than its lines, and a file that was found after its rotation may be a copy.
  const isOriginal = wasAtPath(checkpoint) && createdMs <= foundAtMs;
  const sinceMs = clock.wallMs() - (clock.monotonicMs() - file.unsentSinceMs);
  return Math.max(sinceMs, isOriginal ? createdMs : 0);
}

/** Since when a shipment's lines have waited. They may not linger if a timeout has expired, or if other files wait for their acks. */
function waitingSinceMs({ file, stream, flush }: Shipment, { context }: Shipping): number {
  const mayLinger = stream.isActive && flush === NO_FLUSH && context.deps.registry.descriptors.hasRoomFor(1);
  return mayLinger ? file.unreadSinceMs : Number.NEGATIVE_INFINITY;
}

/** Addresses records as the settings of their file say. */
export function deliveryOf(
  { texts, rules }: ReadyFileSettings,
  { file, spans, readAtMs }: Pick<Delivery, "file" | "spans" | "readAtMs">,
): Delivery {
  const { headers, compression, routes, partitioner } = rules;
  const { topic, customHeaders } = texts;
  return {
    topic,
    ...(routes && { topics: topicsOfEntry({ topic, routes }) }),
    file,
    spans,
    readAtMs,
    headers,
    customHeaders,
    stripeSize: partitioner === "round-robin" ? STRIPE_BYTES : undefined,
    isRackAware: partitioner === "rack-aware",
    compression,
  };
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
  /** Undefined if the entry has no `rateLimit`. */
  readonly throttle: Throttle | undefined;
  readonly report: LineReport;
  readonly rotatedLines: RotatedLines;
  readonly tornLines: TornLines;
  /** Resolves when the current round of polls has ended. */
  pollsEnded: Promise<void> = Promise.resolve();

  /** Throws PatternError. */
  constructor(streams: Streams) {
    const { context } = streams;
    const { entry } = context;
    this.streams = streams;
    this.context = context;
    this.host = context.deps.machineName ?? hostname();
    this.scheduler = new RuleScheduler(context.deps);
    this.encodings = new FileEncodings(context, this.scheduler.budget);
    this.topicTurns = new TopicBackpressure(context, this.chunkQuota);
    this.throttle = entry.rateLimit && new Throttle(entry.rateLimit, streams);
    this.report = new LineReport(context);
    this.rotatedLines = new RotatedLines(streams);
    this.tornLines = new TornLines(streams);
  }
}
