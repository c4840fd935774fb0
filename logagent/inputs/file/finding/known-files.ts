import { TimeSlice } from "../../../../base/async/slice.ts";
import { isCompressedName, isNamedAfter } from "../../../../base/patterns/rotated-names.ts";
import type { Checkpoint, FileIdentity } from "../../../state/checkpoints/checkpoint.ts";
import { isDetached, isDone, stableKeyOf } from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import type { Whereabouts } from "../copies/made-of.ts";
import type { HeldFiles } from "../held/held-files.ts";
import type { Generation } from "../lanes/generation.ts";
import { fileKeyOf, type Place, type ScanResult } from "../lanes/scan-result.ts";
import type { Present } from "../matching/pattern-files.ts";
import type { Findings } from "./findings.ts";
import type { FolderView } from "./folder-view.ts";

/** The scan result of a file that the pattern matches. Its lane follows from its history, and not from the name that matched. */
export function sightMatch(
  key: string,
  { paths, stats }: Present,
  { lanes, context }: HeldFiles,
): ScanResult {
  const generation = lanes.get(key);
  const [first = ""] = paths;
  const record = generation?.isHeld === true ? generation.record : recordOfFile(stats, context);
  const lane =
    generation?.isHeld === true ? generation.lane : laneOfClosed({ paths, record, generation }, context);
  const place: Place = paths.includes(lane)
    ? { kind: "live", path: lane, stats }
    : { kind: "moved", path: first, stats };
  return { key, lane, record, place, isMatched: true, formerHead: generation?.awaitedSearch?.formerHead };
}

/** Finds where the content of each record is, and adds a scan result for those that are neither open nor matched. */
export async function locateRecords(
  findings: Findings,
  held: HeldFiles,
  view: FolderView,
  options: { readonly signal: AbortSignal },
): Promise<ReadonlyMap<Checkpoint, Whereabouts>> {
  const { context } = held;
  const { checkpoints, claims, clock } = context.deps;
  const slice = new TimeSlice(clock);
  const places = new Map<Checkpoint, Whereabouts>();
  const matched = new Map<string, Place>();
  for (const { place } of findings.scanResults.values())
    if ("stats" in place) matched.set(stableKeyOf(place.stats), place);
  const writtenOff = new Set<Checkpoint>();
  for (const { key, fd, record, recordOnDisk, replacement } of held.files.values()) {
    const place = findings.scanResults.get(key)?.place;
    places.set(recordOnDisk, place?.kind === "live" ? place : { kind: "open", fd });
    if (replacement?.lostBy !== undefined) writtenOff.add(record);
  }
  for (const record of [...checkpoints.ofEntry(context.entry.path)]) {
    if (slice.isOver) await slice.yieldTurn(options);
    if (places.has(record) || writtenOff.has(record) || context.settling.isRetired(record)) continue;
    const isTaken = claims.isContentHeldByOther(record, context);
    const hasPlainFile = !isTaken && record.isPacked !== true && !isDetached(record);
    const match = hasPlainFile ? matched.get(stableKeyOf(record)) : undefined;
    const place = match ?? (isTaken ? { kind: "taken" } : await placeOf(record, view, findings));
    places.set(record, place);
    if (match !== undefined) continue;
    const key = place.kind === "moved" ? fileKeyOf(place.stats) : record.id;
    // After a crash a file may have several records. Only opening it tells which one goes on.
    findings.scanResults.set(key, {
      key,
      lane: record.path,
      record: findings.scanResults.has(key) ? undefined : record,
      place,
      isMatched: false,
    });
  }
  return places;
}

/** Without birth times, a compressed file may have the inode number of a deleted log. */
export function mayReuseInode(path: string, { birthtimeNs }: FileIdentity): boolean {
  return birthtimeNs === 0n && isCompressedName(path);
}

async function placeOf(record: Checkpoint, view: FolderView, { unsureLanes }: Findings): Promise<Place> {
  const there = isDetached(record) ? "gone" : await view.locate(record);
  const isReused = typeof there !== "string" && record.isPacked !== true && mayReuseInode(there.path, record);
  const own = isReused ? "gone" : there;
  const [ino, birthtimeNs] = record.packedAs?.split(":").map(BigInt) ?? [];
  const isInCopy = own === "gone" && ino !== undefined && birthtimeNs !== undefined;
  const found = isInCopy ? await view.locate(record, { ino, birthtimeNs }) : own;
  if (found === "moving") unsureLanes.add(record.path);
  if (typeof found === "string") return { kind: found === "gone" ? "gone" : "unknown" };
  return { kind: isInCopy || record.isPacked === true ? "compressed" : "moved", ...found };
}

/** A file may have had several contents. The last one may still be in it. */
function recordOfFile(file: FileIdentity, { deps }: SourceContext): Checkpoint | undefined {
  const records = deps.checkpoints.find(file).filter(({ isPacked }) => isPacked !== true);
  return records.findLast(({ dev }) => dev === file.dev) ?? records.at(-1);
}

function laneOfClosed(
  file: {
    readonly paths: readonly string[];
    readonly record: Checkpoint | undefined;
    readonly generation: Generation | undefined;
  },
  { entry, deps }: SourceContext,
): string {
  const { paths, record, generation } = file;
  const [first = ""] = paths;
  if (record === undefined) return first;
  const known = generation?.lane ?? record.path;
  if (deps.claims.ownerOf(known) !== entry.path) return first;
  // A file that was renamed to the name of another log is that log's live file, once it is done in its old lane.
  return isDone(record) && !paths.includes(known) && !isNamedAfter(first, { log: known }) ? first : known;
}
