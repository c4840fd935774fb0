import type { BigIntStats } from "node:fs";
import { errorCode } from "../../../../base/errors.ts";
import { isCompressedName, unambiguousLivePaths } from "../../../../base/patterns/rotated-names.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { hasEndedInPlace, isDistinct, isDone } from "../../../state/checkpoints/checkpoint.ts";
import { isText } from "../compressed/packing.ts";
import { isCompressed } from "../compressed/unpack.ts";
import type { SourceContext } from "../context/source-context.ts";
import { msOf } from "../disk/kernel-tick.ts";
import { type FileBytes, Probe } from "../disk/probe.ts";
import { makesUpNumbers } from "../disk/renumbering.ts";
import { cut } from "./cut.ts";
import { holdsKnown } from "./file-hash.ts";
import { mayHaveCopy } from "./may-have-copy.ts";
import { lastLineStart, mintRecord, mintSuccessor } from "./mint-record.ts";
import { isNoise } from "./noise.ts";
import { isWrittenSince } from "./same-file.ts";
import { writtenSize } from "./written-end.ts";

/** An open file whose content is to be recognized. */
export interface Candidate {
  readonly probe: Probe;
  readonly stats: BigIntStats;
  /** The name under which it was found. */
  readonly path: string;
  /** The path that a new record gets. Undefined: a content that is not known must not be shipped. */
  readonly lane: string | undefined;
  /** A new content is shipped from its end. */
  readonly startsAtEnd: boolean;
  /** Before the first read of the probe, in milliseconds since the Unix epoch. The file may have another content by any later time. */
  readonly atMs: number;
}

export interface Recognition {
  /** Undefined: the file has no lines to ship. It is compressed, shredded, or a stranger's. */
  readonly record: Checkpoint | undefined;
  /** The record was there before. */
  readonly isKnown: boolean;
  /** False: the file can't be read, so only its identity links it to the record. */
  readonly isCompared: boolean;
}

/**
 * Finds the record of a file's content, or creates one. Earlier contents are cut or written off. An unreadable file gets a record too
 * if its identity is clear, because it may be deleted before it can be read. Otherwise this throws what `read` throws.
 */
export function recognize(file: Candidate, context: SourceContext): Recognition {
  const known = context.deps.checkpoints.find(file.stats);
  try {
    const record = byContent(file, known, context);
    return { record, isKnown: record !== undefined && known.includes(record), isCompared: true };
  } catch (error) {
    const record = errorCode(error) === undefined ? undefined : byIdentity(file, known, context);
    if (record === undefined) throw error;
    return { record, isKnown: known.includes(record), isCompared: !known.includes(record) };
  }
}

/** Does an open file still match its record? */
export function mayGoOn(record: Checkpoint, file: FileBytes, size: number): boolean {
  // After a crash all that was seen may have been sent.
  const least = record.isUnsure ? record.seen : record.offset;
  return least <= size && holdsKnown(file, record);
}

/** Assigns a content to this task, which resumes it. */
export function resume(record: Checkpoint, { entry, deps }: SourceContext): void {
  record.isUnsure = false;
  deps.checkpoints.assign(record, { entry: entry.path, topic: topicOfFile(entry, record.path) });
}

function byContent(
  file: Candidate,
  known: readonly Checkpoint[],
  context: SourceContext,
): Checkpoint | undefined {
  const { probe, stats } = file;
  const plain = known.filter(({ isPacked }) => isPacked !== true);
  const isRotated = () => file.path !== file.lane || unambiguousLivePaths(file.path).length > 0;
  const mayBeLines = isText(probe) || !(isCompressed(probe) || (isRotated() && isNoise(probe)));
  const fits = (one: Checkpoint) =>
    (mayBeLines ? isDistinct(one) : one.fingerprint.length > 0) &&
    mayGoOn(one, probe, probe.size) &&
    !isRecreated(one, stats);
  // A record that knows little fits many contents.
  const found = plain.toSorted((a, b) => b.offset - a.offset).find(fits);
  // All reads come first: one that fails must leave the other records as they are.
  const record = found ?? (mayBeLines ? mintFor(file, plain[0], context) : undefined);
  for (const other of plain)
    if (other !== found && !isElsewhere(other, file, context))
      replace(other, { successor: record, isKnown: found !== undefined }, context);
  return found === undefined ? record : goOnWith(found, file, context);
}

function byIdentity(
  file: Candidate,
  [only, ...others]: readonly Checkpoint[],
  context: SourceContext,
): Checkpoint | undefined {
  const { probe, stats, lane } = file;
  if (others.length > 0) return undefined;
  // Without births another file may have the number by now.
  if (only !== undefined && isDistinct(only))
    return stats.birthtimeNs === 0n || only.isPacked === true ? undefined : goOnWith(only, file, context);
  if (lane === undefined || file.startsAtEnd || isCompressedName(file.path)) return undefined;
  const record = mintRecord(
    { path: lane, probe, identity: stats },
    { offset: 0, isReadable: false },
    context,
  );
  if (only !== undefined && !isElsewhere(only, file, context))
    replace(only, { successor: record, isKnown: false }, context);
  return record;
}

/** Without births a new file may have the number of the last one, and a job may print the same each night. */
function isRecreated(record: Checkpoint, stats: BigIntStats): boolean {
  return stats.birthtimeNs === 0n && Number(stats.size) === record.seen && isWrittenSince(record, stats);
}

/** A record with the same number may be about a file on another device, or at another path of a mount that makes up its numbers. */
function isElsewhere(other: Checkpoint, { path, stats }: Candidate, { deps }: SourceContext): boolean {
  if (other.dev !== stats.dev) return true;
  if (stats.birthtimeNs !== 0n || other.path === path) return false;
  const mount = deps.scans.mounts.mountOf(path);
  return mount !== undefined && makesUpNumbers(mount);
}

/** The content of a record is no longer in its file. `isKnown`: an earlier run saw the successor, and found no copy then. */
function replace(
  record: Checkpoint,
  { successor, isKnown }: { readonly successor: Checkpoint | undefined; readonly isKnown: boolean },
  context: SourceContext,
): void {
  const { settling } = context;
  const reason = settling.ledgers.has(record) ? "rewritten in place" : "replaced while the agent was down";
  // New lines in the same file show that it was in use after all.
  if (successor !== undefined && record.birthtimeNs !== 0n && !hasEndedInPlace(record))
    context.deps.checkpoints.apply(record, { kind: "in use" });
  if (!isKnown && isDistinct(record) && mayHaveCopy(record, context)) {
    cut(record, { reason, successor }, context);
    return;
  }
  // A record that knew nothing of its file is replaced without a loss.
  const isRenewed =
    !isDistinct(record) && (record.doubted ?? record.seen) <= record.offset && successor !== undefined;
  if (!isDone(record) && !isRenewed) context.lostRest(record, settling.sentTo(record), reason);
  settling.retire(record);
}

function mintFor(
  { probe, stats, lane, startsAtEnd }: Candidate,
  before: Checkpoint | undefined,
  context: SourceContext,
): Checkpoint | undefined {
  if (lane === undefined) return undefined;
  if (before !== undefined && stats.birthtimeNs !== 0n)
    // The file may have been truncated during the comparison, and the probe has kept its old head.
    return mintSuccessor(before, { probe: new Probe(probe.fd), identity: stats }, context);
  const offset = startsAtEnd ? lastLineStart(probe, writtenSize(probe, probe.size)) : 0;
  return mintRecord({ path: lane, probe, identity: stats }, { offset }, context);
}

function goOnWith(record: Checkpoint, { path, stats, atMs }: Candidate, context: SourceContext): Checkpoint {
  const { checkpoints } = context.deps;
  const isBack = path === record.path && !hasEndedInPlace(record);
  resume(record, context);
  record.dev = stats.dev;
  checkpoints.apply(record, { kind: "found" });
  checkpoints.apply(record, { kind: "written", mtimeMs: msOf(stats.mtimeNs) });
  if (path === record.path) checkpoints.apply(record, { kind: "seen", atMs });
  if (isBack || Number(stats.size) !== record.offset) checkpoints.apply(record, { kind: "in use" });
  return record;
}
