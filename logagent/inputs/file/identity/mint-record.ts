import { dirname } from "node:path";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import {
  type Checkpoint,
  type FileIdentity,
  hasEndedInPlace,
  identityOf,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import type { SourceContext } from "../context/source-context.ts";
import { bytesAt, type FileBytes, type Probe } from "../disk/probe.ts";
import { neverAtPathMs } from "../lanes/gap.ts";
import type { NamedFile } from "../lanes/scan-result.ts";
import { hashBefore, hashHead } from "./file-hash.ts";
import { firstSize } from "./first-size.ts";
import { writtenSize } from "./written-end.ts";

/** `from: end` searches this many bytes back for the start of an unfinished line. */
const UNFINISHED_LINE_BYTES_MAX = 64 * 1024;

interface SeenFile {
  readonly path: string;
  readonly probe: Probe;
  readonly identity: FileIdentity;
}

/** The fields of a new record that a look at its file gives. */
export type FirstLook = FileIdentity &
  Pick<Checkpoint, "path" | "fingerprint" | "offset" | "tail" | "seen" | "seenAtMs">;

/** Looks at a new content, which is read from `offset`. An unreadable file gets an empty fingerprint. */
export function firstLook(
  { path, probe, identity }: SeenFile,
  {
    offset,
    nowMs,
    isReadable = true,
  }: { readonly offset: number; readonly nowMs: number; readonly isReadable?: boolean },
): FirstLook {
  const fingerprint = isReadable ? hashHead(probe) : NO_BYTES;
  return {
    ...identityOf(identity),
    path,
    fingerprint,
    offset,
    tail: hashBefore(probe, offset),
    seen: Math.max(firstSize(probe, fingerprint, writtenSize(probe, probe.size)), offset),
    seenAtMs: nowMs,
  };
}

/** Creates the record of a new content, as {@link firstLook} sees it. */
export function mintRecord(
  file: SeenFile,
  {
    offset,
    isReadable = true,
    hasComeRound = false,
  }: { readonly offset: number; readonly isReadable?: boolean; readonly hasComeRound?: boolean },
  context: SourceContext,
): Checkpoint {
  const { checkpoints, claims, clock } = context.deps;
  const { path } = file;
  const entry = context.entry.path;
  const { mtimeMs } = file.probe;
  const record = checkpoints.create({
    ...firstLook(file, { offset, isReadable, nowMs: clock.wallMs() }),
    // A new config may have given the path to another entry.
    entry: claims.heirOf({ path, entry }) ?? entry,
    topic: topicOfFile(context.entry, path),
    ...(hasComeRound && { cameRoundAtMs: Math.ceil(mtimeMs) }),
  });
  checkpoints.apply(record, { kind: "written", mtimeMs });
  return record;
}

/** Creates the record of a content that has replaced another one in the same file. */
export function mintSuccessor(
  before: Checkpoint,
  file: { readonly probe: Probe; readonly identity: FileIdentity },
  context: SourceContext,
): Checkpoint {
  const record = mintRecord(
    { path: before.path, ...file },
    { offset: 0, hasComeRound: hasEndedInPlace(before) },
    context,
  );
  // The new content inherits the times at the path, so an open gap stays open.
  const { checkpoints } = context.deps;
  checkpoints.apply(record, { kind: "seen", atMs: before.seenAtMs });
  if (before.leftAtMs !== undefined)
    checkpoints.apply(record, { kind: "gap opened", sinceMs: before.leftAtMs });
  return record;
}

/** Creates the record of a closed, rotated file that was never seen at `lane`. The next search finds the file by this record. */
export function mintUnseen(
  { path, stats, lane }: NamedFile & { readonly lane: string },
  content: Pick<Checkpoint, "fingerprint" | "seen" | "isPacked">,
  { entry, deps }: SourceContext,
): Checkpoint {
  const record = deps.checkpoints.create({
    ...identityOf(stats),
    path: lane,
    entry: entry.path,
    topic: topicOfFile(entry, lane),
    offset: 0,
    tail: NO_BYTES,
    seenAtMs: deps.clock.wallMs(),
    leftAtMs: neverAtPathMs(stats),
    ...content,
  });
  deps.checkpoints.setFolder(record, dirname(path));
  return record;
}

/** Returns the offset after the last newline, so that an unfinished line is shipped whole. Returns the end if no newline is near. */
export function lastLineStart(file: FileBytes, size: number): number {
  const from = Math.max(0, size - UNFINISHED_LINE_BYTES_MAX);
  const bytes = bytesAt(file, from, size - from);
  const newline = bytes.lastIndexOf(10);
  if (newline === -1) return from === 0 ? 0 : from + bytes.byteLength;
  return from + newline + 1;
}
