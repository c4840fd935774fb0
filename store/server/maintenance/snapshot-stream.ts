import { createHash } from "node:crypto";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ByteSemaphore } from "../../../base/async/byte-semaphore.ts";
import { type Clock, sleepUnlessAborted, systemClock } from "../../../base/async/clock.ts";
import { errorCode } from "../../../base/errors.ts";
import type { Backend } from "../../backend/backend.ts";
import { type BoltBucket, type BoltLayout, boltPages, measureBolt } from "../../backup/bolt-writer.ts";
import { etcdBuckets } from "../../backup/etcd-buckets.ts";
import { GRPC_CODE } from "../../proto/errors.ts";
import { SnapshotResponse } from "../../proto/gen/rpc.ts";
import { type CallContext, CallError } from "../rpc/service.ts";
import { ETCD_MINOR_VERSION } from "../version.ts";

/** Snapshot bytes per message (etcd: 32 KiB). The stream yields to the event loop after each. */
const PIECE_BYTES = 32 * 1024;
/** mkdtemp() appends six characters. */
const COPY_PREFIX = "snapshot-";
const COPY_NAME = /^snapshot-[0-9A-Za-z]{6}$/;

export const SNAPSHOT_LIMITS = {
  /** Concurrent snapshot streams. Each keeps a copy of the backend on disk. */
  copies: 2,
  /** Calls that may wait for a slot. */
  waiting: 16,
  /** A stream is aborted if the client reads nothing for this long. */
  stalledMs: 30_000,
} as const;

const slotsBySource = new WeakMap<SnapshotSource, ByteSemaphore>();

type Respond = (message: Uint8Array) => Promise<void>;

/** The backend to snapshot, and a folder on the same disk for its temporary copy. */
export interface SnapshotSource {
  readonly backend: Pick<Backend, "copy" | "openCopy">;
  readonly state: { flush(): Promise<void> };
  readonly folder: string;
  readonly clock?: Clock;
}

/**
 * Streams the state in etcd's format: a bbolt file followed by its SHA-256 (rpc.proto SnapshotResponse). The file is
 * generated on the fly from a temporary, consistent copy of the backend. Throws CallError RESOURCE_EXHAUSTED if one of
 * {@link SNAPSHOT_LIMITS} is reached or the disk is full.
 */
export async function streamSnapshot(
  source: SnapshotSource,
  respond: Respond,
  { signal }: CallContext,
): Promise<void> {
  const slots = slotsBySource.get(source) ?? new ByteSemaphore(SNAPSHOT_LIMITS.copies);
  slotsBySource.set(source, slots);
  if (slots.waiting >= SNAPSHOT_LIMITS.waiting) {
    throw exhausted(
      `too many concurrent snapshots: ${slots.heldBytes} in progress and ${slots.waiting} queued. Retry later`,
    );
  }
  await slots.acquire(1, { signal });
  try {
    await sendCopy(
      source,
      (message) => withStallTimeout(respond(message), source.clock ?? systemClock),
      signal,
    );
  } catch (error) {
    if (errorCode(error) !== "ENOSPC") throw error;
    throw exhausted("no space left on the member's disk for the temporary copy of the snapshot");
  } finally {
    slots.release(1);
  }
}

/** Removes copies left by a crash. Call at startup, before any snapshot is streamed. */
export async function removeSnapshotCopies(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    if (COPY_NAME.test(name)) await rm(join(folder, name), { recursive: true, force: true });
  }
}

async function sendCopy(source: SnapshotSource, respond: Respond, signal: AbortSignal): Promise<void> {
  await source.state.flush();
  await using cleanup = new AsyncDisposableStack();
  const folder = await mkdtemp(join(source.folder, COPY_PREFIX));
  cleanup.defer(() => rm(folder, { recursive: true, force: true }));
  const path = join(folder, "db");
  await source.backend.copy(path);
  const copy = await source.backend.openCopy(path);
  cleanup.defer(() => copy.close());
  const buckets = etcdBuckets(copy, ETCD_MINOR_VERSION);
  const layout = await measure(buckets, signal);
  const hash = createHash("sha256");
  let remaining = layout.totalBytes;
  for (const piece of piecesOf(boltPages(buckets, layout))) {
    hash.update(piece);
    remaining -= piece.length;
    await respond(encodePiece(piece, remaining));
    await nextTurn();
    signal.throwIfAborted();
  }
  await respond(encodePiece(hash.digest(), 0));
}

/** Waits for the transport to accept more, up to `stalledMs`. */
async function withStallTimeout(taken: Promise<void>, clock: Clock): Promise<void> {
  const done = new AbortController();
  const stalled = sleepUnlessAborted(clock, SNAPSHOT_LIMITS.stalledMs, done).then(() => true);
  // An explicit reason avoids allocating an AbortError per message.
  const isStalled = await Promise.race([taken, stalled]).finally(() => done.abort("taken"));
  if (isStalled === true)
    throw exhausted(
      `the client did not read from the snapshot stream for ${SNAPSHOT_LIMITS.stalledMs / 1_000} seconds`,
    );
}

function exhausted(reason: string): CallError {
  return new CallError(GRPC_CODE.resourceExhausted, `logstore: ${reason}`);
}

async function measure(buckets: readonly BoltBucket[], signal: AbortSignal): Promise<BoltLayout> {
  const steps = measureBolt(buckets);
  for (let bytes = 0; ;) {
    const step = steps.next();
    if (step.done === true) return step.value;
    bytes += step.value;
    if (bytes < PIECE_BYTES) continue;
    bytes = 0;
    await nextTurn();
    signal.throwIfAborted();
  }
}

/** Regroups bytes into fixed-size pieces. Each is valid only until the next, because the buffer is reused. */
function* piecesOf(chunks: Iterable<Buffer>): Generator<Buffer, void> {
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  let filled = 0;
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const copied = chunk.copy(piece, filled, at);
      at += copied;
      filled = (filled + copied) % PIECE_BYTES;
      if (filled === 0) yield piece;
    }
  }
  if (filled > 0) yield piece.subarray(0, filled);
}

function encodePiece(blob: Buffer, remainingBytes: number): Buffer {
  return SnapshotResponse.encode({
    header: undefined,
    remainingBytes,
    blob,
    version: ETCD_MINOR_VERSION,
  }).finish();
}
