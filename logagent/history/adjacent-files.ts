/** Finds the other half of a line that a rotation has split, so that a stored file is framed as it was shipped. */
import { fstatSync } from "node:fs";
import type { Abortable } from "../../base/async/abort.ts";
import { CodedError } from "../../base/errors.ts";
import { containerFormat } from "../../conf/collect/containers.ts";
import type { FileEntry } from "../../conf/collect/entry.ts";
import { isSameBytes } from "../files/hash.ts";
import { bytesAt } from "../files/probe.ts";
import { type Generation, OpenGeneration, previousInSeries } from "../inputs/file/generations.ts";
import { FOLLOWING_BYTES, startAfterBytes } from "../pipeline/container/rotated-lines.ts";
import { LINE_START, type LinePosition } from "../pipeline/framing/types.ts";
import type { LinePipeline } from "../pipeline/rules/line-pipeline.ts";
import { protectsText } from "../pipeline/rules/selection.ts";
import type { PipelineInput } from "../pipeline/rules/types.ts";
import type { Candidate, StoredFile } from "./stored-files.ts";

const seriesByListing = new WeakMap<Candidate["listing"], ReturnType<typeof previousInSeries>>();

/** The framing state at offset 0. For a file that was never shipped, this reads the previous file, and throws like `openStored`. */
export async function startPositionOf(
  { source, logPath }: StoredFile,
  rules: FileEntry,
  options: Abortable,
): Promise<LinePosition> {
  const format = containerFormat(rules.container, logPath);
  if (source === undefined || format === "none") return LINE_START;
  if (source.checkpoint?.startPosition !== undefined) return source.checkpoint.startPosition;
  const tail = protectsText(rules) ? await endOfStoredBefore(source, options) : undefined;
  return (tail && startAfterBytes(tail, format)) ?? LINE_START;
}

/** The unfinished end of a plain log's previous file. */
export async function textBefore(
  { source, logPath }: StoredFile,
  pipeline: LinePipeline,
  options: Abortable,
): Promise<PipelineInput["previousFile"]> {
  if (source === undefined || !pipeline.masksTornLines(logPath)) return undefined;
  const tail = await endOfStoredBefore(source, options).catch((error: unknown) => {
    if (!(error instanceof CodedError) || error.code === "EMOVED") throw error;
    return undefined;
  });
  return (tail && pipeline.unfinishedEnd(tail)) ?? (source.checkpoint?.startPosition && "lost");
}

/** Undefined if there is no such file, or if live shipping has found that no line continues. */
async function endOfStoredBefore(
  { candidate, checkpoint }: NonNullable<StoredFile["source"]>,
  options: Abortable,
): Promise<Buffer | undefined> {
  const wasShippedFromStart =
    checkpoint !== undefined && checkpoint.offset > 0 && checkpoint.account.acked >= checkpoint.offset;
  if (wasShippedFromStart && checkpoint.startPosition === undefined) return undefined;
  const rotated = otherFiles(candidate).find(
    ({ role, stats }) =>
      role === "rotated" && (candidate.role === "live" || stats.mtimeNs <= candidate.stats.mtimeNs),
  );
  const previous = rotated ?? previousDatedFile(candidate);
  if (previous === undefined) return undefined;
  using file = OpenGeneration.open(previous);
  const { fd } = await file.content(options);
  return bytesAt(fd, Math.max(0, fstatSync(fd).size - FOLLOWING_BYTES), FOLLOWING_BYTES);
}

/** For a file of a dated log, the newest file of the path before it. */
export function previousDatedFile({ listing, logPath }: Candidate): Generation | undefined {
  return seriesByListing.getOrInsertComputed(listing, previousInSeries).get(logPath);
}

/** The start of the next file, if live shipping has completed this file's last line with it. */
export async function followingOf(
  { source }: StoredFile,
  options: Abortable,
): Promise<PipelineInput["following"] | "gone"> {
  const head = source?.checkpoint?.position?.log?.joined?.head;
  if (source === undefined || head === undefined) return undefined;
  for (const generation of otherFiles(source.candidate)) {
    try {
      using file = OpenGeneration.open(generation);
      const bytes = await file.head(head.length, options);
      if (isSameBytes(head, bytes)) return { bytes, head };
    } catch (error) {
      if (!(error instanceof CodedError) || error.code === "EMOVED") throw error;
    }
  }
  return "gone";
}

/** The other files of the same log, newest first. */
function otherFiles({ listing, logPath, path }: Candidate): readonly Generation[] {
  return listing
    .filter((one) => one.logPath === logPath && one.path !== path)
    .sort((a, b) => Number(b.stats.mtimeNs - a.stats.mtimeNs));
}
