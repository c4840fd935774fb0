// An archive is known by its inode number and creation time, and `gzip -c app.log > app.log.1.gz` keeps both. So a search compares
// each known archive that was written since the last one with its stream.

import { closeSync } from "node:fs";
import { TimeSlice } from "../../../../base/async/slice.ts";
import { errorCode } from "../../../../base/errors.ts";
import { whyUnreadable } from "../../../files/decompress.ts";
import { archiveHead, beginsWith, digestOfArchive } from "../../../files/digest.ts";
import { beginsWithHash } from "../../../files/hash.ts";
import { parseStableKey } from "../../../files/locate.ts";
import { openAgain } from "../../../files/open.ts";
import { type FileStamp, mayBeGrowing, msOf, type NamedFile, sameStamp } from "../../../files/times.ts";
import {
  type Checkpoint,
  hasSeenPastHeader,
  isDetached,
  isSelectedArchive,
} from "../../../state/checkpoints/checkpoint.ts";
import { isFuture } from "../stream/blind-window.ts";
import { compare } from "../stream/compare.ts";
import type { CandidateSearch } from "./candidates.ts";
import type { DirectoryView } from "./directory-view.ts";

/** `appended`: the archive has the stream, followed by other lines. */
type Content = "unchanged" | "overwritten" | "appended" | "changing" | "unreadable";

/** The time of the last complete search can stay the same for many searches, and an archive can take minutes to decompress. */
const compared = new WeakMap<Checkpoint, { readonly stamp: FileStamp; readonly content: Content }>();

/** Postpones the log of an overwritten archive. The next search takes that file for an unknown one. */
export async function findOverwrittenArchives(search: CandidateSearch): Promise<void> {
  const { findings, options } = search;
  const slice = new TimeSlice(search.context.deps.clock);
  for (const checkpoint of search.places.keys()) {
    const hasArchive = checkpoint.archiveKey !== undefined || checkpoint.isCompressed === true;
    if (!hasArchive || isSelectedArchive(checkpoint)) continue;
    if (slice.isOver) await slice.yieldTurn(options);
    const archive = await archiveOf(checkpoint, search);
    if (archive === "moving") findings.racedPaths.add(checkpoint.path);
    if (typeof archive === "string" || msOf(archive.stats.mtimeNs) < options.searchedAtMs(checkpoint.path))
      continue;
    const content = await checkArchive(archive, checkpoint, search);
    // If the script renames the log instead, the renamed file has a checkpoint or a loss record of its own.
    if (content === "appended" && checkpoint.truncatedBy !== undefined)
      findings.appendedArchives.add(archive.path);
    if (content === "overwritten") findings.overwrittenArchives.add(checkpoint);
    if (content === "overwritten" || content === "changing") findings.racedPaths.add(checkpoint.path);
  }
}

async function archiveOf(
  checkpoint: Checkpoint,
  { places, view }: CandidateSearch,
): ReturnType<DirectoryView["locate"]> {
  const { archiveKey } = checkpoint;
  const place = places.get(checkpoint);
  if (place?.kind === "compressed") return place;
  if (place?.kind === "gone" || place?.kind === "taken") return "gone";
  if (archiveKey === undefined && isDetached(checkpoint)) return "gone";
  return await view.locate(checkpoint, archiveKey === undefined ? checkpoint : parseStableKey(archiveKey));
}

async function checkArchive(
  archive: NamedFile,
  checkpoint: Checkpoint,
  search: CandidateSearch,
): Promise<Content> {
  const { context, options } = search;
  const before = compared.get(checkpoint);
  if (before !== undefined && sameStamp(before.stamp, archive.stats)) return before.content;
  const opened = openAgain({ ...archive, logPath: checkpoint.path }, context.openLimits);
  if (opened.kind !== "open") return opened.kind === "gone" ? "changing" : "unreadable";
  const { fd, stats } = opened;
  try {
    const content = await compareArchive(fd, checkpoint, search);
    if (content !== undefined) {
      compared.set(checkpoint, { stamp: stats, content });
      return content;
    }
    const nowMs = context.deps.clock.wallMs();
    const isGrowing = mayBeGrowing(stats, nowMs) && !isFuture(msOf(stats.mtimeNs), nowMs);
    return isGrowing && whyUnreadable(fd) === "compressed, and damaged" ? "changing" : "unreadable";
  } catch (error) {
    if (options.signal.aborted || errorCode(error) === undefined) throw error;
    return "unreadable";
  } finally {
    closeSync(fd);
  }
}

/** Undefined if the archive can't be decompressed. Throws what `read` throws. */
async function compareArchive(
  fd: number,
  checkpoint: Checkpoint,
  { places, options }: CandidateSearch,
): Promise<Content | undefined> {
  const { fingerprint, writes } = checkpoint;
  const { head, isIntact } = await archiveHead(fd, options);
  if (!isIntact) return undefined;
  if (head.length >= fingerprint.length && !beginsWithHash(head, fingerprint)) return "overwritten";
  const digest = await digestOfArchive(fd, [checkpoint], options);
  if (digest === undefined) return undefined;
  // A program may have written to the deleted original, so that its checkpoint has no hash that the archive reaches.
  const place = places.get(checkpoint);
  if (place?.kind === "open" && digest.size > 0 && beginsWith(place.fd, digest)) return "unchanged";
  const comparison = compare(checkpoint, digest);
  if (comparison === "different") return "overwritten";
  if (comparison !== "grown" || writes === "expected") return "unchanged";
  // The next stream may begin with the same header.
  return hasSeenPastHeader(checkpoint) ? "appended" : "overwritten";
}
