// An archive is known by its inode number and creation time, and `gzip -c app.log > app.log.1.gz` keeps both. So a search compares
// each known archive that was written since the last one with its stream.

import { closeSync } from "node:fs";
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
import { compare } from "../stream/compare.ts";
import type { CandidateSearch } from "./candidates.ts";

/** `appended`: it has more after the stream's end. `unreadable`: opening it reports why. */
type Content = "unchanged" | "overwritten" | "appended" | "changing" | "unreadable";

/** The time of the last complete search can stay the same for many searches, and an archive can take minutes to decompress. */
const compared = new WeakMap<Checkpoint, { readonly stamp: FileStamp; readonly content: Content }>();

/** Postpones the log of an overwritten archive. The next search takes that file for an unknown one. */
export async function findOverwrittenArchives(search: CandidateSearch): Promise<void> {
  const { findings, options } = search;
  for (const checkpoint of search.places.keys()) {
    const hasArchive = checkpoint.archiveKey !== undefined || checkpoint.isCompressed === true;
    if (!hasArchive || isSelectedArchive(checkpoint)) continue;
    const archive = await archiveOf(checkpoint, search);
    if (archive === undefined || msOf(archive.stats.mtimeNs) < options.searchedAtMs) continue;
    const content = await contentOf(archive, checkpoint, search);
    // A script that renames its log appends files that the agent follows by other means.
    if (content === "appended" && checkpoint.truncatedBy !== undefined)
      findings.appendedArchives.add(archive.path);
    if (content === "overwritten") findings.withoutArchive.add(checkpoint);
    if (content === "overwritten" || content === "changing") findings.racedPaths.add(checkpoint.path);
  }
}

async function archiveOf(
  checkpoint: Checkpoint,
  { places, view }: CandidateSearch,
): Promise<NamedFile | undefined> {
  const { archiveKey } = checkpoint;
  const place = places.get(checkpoint);
  if (place?.kind === "compressed") return place;
  if (place?.kind === "gone" || place?.kind === "taken") return undefined;
  if (archiveKey === undefined && isDetached(checkpoint)) return undefined;
  const found = await view.locate(
    checkpoint,
    archiveKey === undefined ? checkpoint : parseStableKey(archiveKey),
  );
  return typeof found === "string" ? undefined : found;
}

async function contentOf(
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
    if (content !== undefined) compared.set(checkpoint, { stamp: stats, content });
    const isGrowing = () =>
      whyUnreadable(fd) === "compressed, and damaged" && mayBeGrowing(stats, context.deps.clock.wallMs());
    return content ?? (isGrowing() ? "changing" : "unreadable");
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
