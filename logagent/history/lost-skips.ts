import { dirname } from "node:path";
import type { Abortable } from "../../base/async/abort.ts";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { isInPersistentVolume } from "../../conf/collect/pod-volumes.ts";
import { holdsBefore } from "../files/hash.ts";
import { streamLocator } from "../files/locate.ts";
import { statOf } from "../files/stat.ts";
import { fileKeyOf, type NamedFile } from "../files/times.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";
import type { Checkpoint, StreamId } from "../state/checkpoints/checkpoint.ts";
import { idRangesOf } from "../state/checkpoints/stream-ids.ts";
import type { UnsentSkips } from "../state/checkpoints/unsent-skips.ts";
import { startingEntries } from "./scope.ts";
import { contextOf, findStored } from "./stored-files.ts";

/** How many of a stream's first bytes are on disk, and in which file. */
interface OnDisk {
  readonly bytes: number;
  readonly file?: NamedFile | undefined;
}

const GONE: OnDisk = { bytes: 0 };
const NOT_GONE: OnDisk = { bytes: Number.POSITIVE_INFINITY };

const previousPolls = new WeakMap<UnsentSkips, OnDisk>();

/** Reports the skipped lines that no replay has sent or can send. Two polls must agree, because a rotation can hide a file from one. */
export async function pollLostSkips(runtime: SinkRuntime, options: Abortable): Promise<void> {
  const { skips } = runtime.checkpoints;
  const { logger } = runtime.sink.deps;
  for (const [stream, unsent] of skips.unsent()) {
    const { path } = unsent;
    const previous = previousPolls.get(unsent) ?? NOT_GONE;
    const found = await findOnDisk(runtime, { stream, previous }, options).catch((error) => {
      options.signal.throwIfAborted();
      if (errorCode(error) === undefined) throw error;
      logger.warn({ path, reason: errorMessage(error) }, "cannot search for the file of skipped lines");
      return NOT_GONE;
    });
    previousPolls.set(unsent, found);
    const lines = skips.lose(stream, Math.max(previous.bytes, found.bytes));
    if (lines > 0) logger.error({ path, file: stream, lines }, "skipped lines are lost: their file is gone");
  }
  await skips.flush();
}

async function findOnDisk(
  runtime: SinkRuntime,
  { stream, previous }: { readonly stream: StreamId; readonly previous: OnDisk },
  options: Abortable,
): Promise<OnDisk> {
  const { checkpoints } = runtime;
  const hasStream = (one: Checkpoint) => idRangesOf(one).some((range) => range.stream === stream);
  const checkpoint = checkpoints.everNamed(stream) ?? Iterator.from(checkpoints.all()).find(hasStream);
  // A replay recognizes a file by its checkpoint.
  if (checkpoint === undefined) return GONE;
  if (startingEntries(runtime).includes(checkpoint.entry)) return NOT_GONE;

  // A search lists directories and decompresses archives, so it is repeated only after a change.
  const { file } = previous;
  const stats = file && statOf(file.path);
  if (file !== undefined && stats !== undefined && fileKeyOf(stats) === fileKeyOf(file.stats)) {
    if (stats.mtimeNs === file.stats.mtimeNs && stats.size === file.stats.size) return previous;
    const isFollowed = checkpoint.writes === "expected" && checkpoints.find(stats).includes(checkpoint);
    if (isFollowed && stats.size >= file.stats.size) return { ...NOT_GONE, file };
  }
  using stored = await findStored(runtime, checkpoint, options);
  if (stored?.source === undefined) return await findByInode(runtime, checkpoint);
  const { candidate } = stored.source;
  const bytes = stored.isShortCopy ? stored.size : NOT_GONE.bytes;
  return { bytes, file: { path: candidate.path, stats: candidate.stats } };
}

/** A file that no replay can open now is not gone if it only lacks its entry, its permissions or its persistent volume. */
async function findByInode({ folders, scanned }: SinkRuntime, checkpoint: Checkpoint): Promise<OnDisk> {
  const { path, tail, offset } = checkpoint;
  if (isInPersistentVolume(path) && statOf(dirname(path)) === undefined) return NOT_GONE;
  const location = await streamLocator(folders)(checkpoint);
  if (!("path" in location)) return location.kind === "gone" ? GONE : NOT_GONE;
  const stats = statOf(location.path);
  if (stats === undefined) return GONE;
  const file = { path: location.path, stats };
  if (location.kind === "archive") return { ...NOT_GONE, file };
  const hasTail = contextOf(scanned, path)?.peek(file, ({ fd }) => holdsBefore(fd, tail, offset));
  return stats.size < offset || hasTail === false ? GONE : { ...NOT_GONE, file };
}
