// A task's side of the hand-over. Of the files that a standby or an earlier task has left open for its entry:
//
//   the file is                       result
//   at its path, or renamed and known the scan finds it
//   renamed, without a checkpoint     it gets one, by which the search finds it
//   deleted                           the task takes the descriptor, and ships from the checkpoint or from the start

import { fstatSync } from "node:fs";
import { unlessSystemError } from "../../../../base/errors.ts";
import { statOpenFile } from "../../../../base/fs/file-stats.ts";
import { unambiguousActivePaths } from "../../../../base/patterns/rotated-names.ts";
import { hashHead, holdsBefore } from "../../../files/hash.ts";
import { currentPath } from "../../../files/open.ts";
import { Probe } from "../../../files/probe.ts";
import { statOf } from "../../../files/stat.ts";
import { msOf } from "../../../files/times.ts";
import { type Checkpoint, NO_BYTES, wasChangedOffline } from "../../../state/checkpoints/checkpoint.ts";
import { checkpointOfHeld, type HeldFile, type HeldFiles, isFinished } from "../registry/held-files.ts";
import { holdOpenFile } from "../task/hold-open-file.ts";
import { createUnseen } from "../task/new-checkpoints.ts";
import type { Streams } from "../task/streams.ts";
import { adoptNameless } from "./open.ts";

/** Call this before a scan. */
export function takeHeldFiles(held: HeldFiles, streams: Streams): void {
  const { context } = streams;
  held.handOver(context.entry.path);
  for (const file of heldFor(held, streams)) {
    const path = currentPath(file.fd);
    const known = checkpointOfHeld(file, context.deps.checkpoints);
    if (known !== undefined && (streams.isInFlight(known) || !context.owns(known))) held.release(file);
    else if (statOf(file.logPath)?.ino !== file.stats.ino) {
      context.timing.nextSearchMs = 0;
      const checkpoint = known ?? checkpointOfUnseen(file, streams);
      if (checkpoint === undefined) held.release(file);
      else if (path !== undefined) streams.noteDirectory(checkpoint, path);
      else {
        held.take(file);
        resumeDeleted(file, checkpoint, streams);
        // The events no longer track a known file, so one that they show as deleted is another.
        if (known === undefined && file.hadCheckpoint === "none") explainDeletion(file.logPath, streams);
      }
    }
  }
}

/** Call this after a scan. A file that has left its path before the scan could open it counts as a race, and waits for the next one. */
export function releaseHeldFiles(held: HeldFiles, streams: Streams, racedPaths: Set<string>): void {
  for (const file of heldFor(held, streams)) {
    const checkpoint = checkpointOfHeld(file, streams.context.deps.checkpoints);
    const stream = checkpoint && streams.of(checkpoint);
    const hasLeft =
      checkpoint === undefined
        ? statOf(file.logPath)?.ino !== file.stats.ino
        : fstatSync(file.fd).nlink === 0;
    if (stream?.isOpen === true) held.release(file);
    else if (hasLeft) racedPaths.add(file.logPath);
    else if (stream?.state !== "queued" && !racedPaths.has(file.logPath)) held.release(file);
  }
}

/** Call this before a task closes its files. A file may be deleted before the next task has opened it. */
export function holdForNextTask(held: HeldFiles, { context, files }: Streams): void {
  const { owners, registry, stopGoal } = context.deps;
  if (stopGoal?.() !== undefined) return;
  const wanted = [...files.values()]
    .filter((file) => !file.isNameless && file.eviction === undefined)
    .filter((file) => !held.has(file.checkpoint) && owners.selects(file.stream.logPath))
    .sort((a, b) => b.mtimeMs - a.mtimeMs);
  const { descriptors } = registry;
  const ofStandby = held.all.filter(({ claims }) => claims === undefined).toArray();
  for (const file of wanted.slice(0, Math.max(0, descriptors.free - ofStandby.length))) {
    const { logPath, isActive } = file.stream;
    const hadCheckpoint = isActive && wasChangedOffline(file.checkpoint) ? "provisional" : "regular";
    holdOpenFile(
      file,
      { logPath, owner: context.ownerFor({ path: logPath }), hadCheckpoint },
      { ...context.deps, held },
    );
  }
}

function heldFor(held: HeldFiles, { context }: Streams): readonly HeldFile[] {
  return [...held.all.filter(({ logPath }) => context.matches(logPath))];
}

/** Undefined if the file's lines are not owed, or are those of another stream. */
function checkpointOfUnseen(file: HeldFile, { context }: Streams): Checkpoint | undefined {
  const { fd, logPath, hadCheckpoint } = file;
  const { checkpoints, onFound } = context.deps;
  if (isFinished(file) || context.startsAtEnd) return undefined;
  const stats = statOpenFile(fd);
  // The last agent may have found its archive. Or the file is a copy of a log, and the glob matches copies too.
  // A position may have a known file under an earlier device or inode number.
  const others = [
    ...Array.from(checkpoints.ofPath(logPath)).filter(
      ({ isCompressed }) => hadCheckpoint !== "none" || isCompressed === true,
    ),
    ...unambiguousActivePaths(logPath).flatMap((log) => [...checkpoints.ofPath(log)]),
  ];
  const hasSameBytes = ({ fingerprint }: Checkpoint) =>
    fingerprint.length > 0 && holdsBefore(fd, fingerprint, fingerprint.length);
  if (unlessSystemError(() => others.some(hasSameBytes)) === true) return undefined;
  const fingerprint = unlessSystemError(() => hashHead(fd)) ?? NO_BYTES;
  const checkpoint = createUnseen(
    { path: logPath, logPath, stats },
    { fingerprint, seen: fingerprint.length },
    context,
  );
  onFound?.(checkpoint, Math.floor(msOf(stats.ctimeNs)));
  return checkpoint;
}

function resumeDeleted({ fd, logPath }: HeldFile, checkpoint: Checkpoint, streams: Streams): void {
  const stats = statOpenFile(fd);
  streams.dispatch(checkpoint, { kind: "renumbered", identity: stats });
  // The last agent took the standby for a program that still writes.
  streams.dispatch(checkpoint, { kind: "writerGone" });
  adoptNameless({ checkpoint, logPath, stats }, { probe: new Probe(fd, stats) }, streams);
}

function explainDeletion(logPath: string, streams: Streams): void {
  streams.watches?.drain();
  const tracked = streams.names.files
    .values()
    .find((one) => one.logPath === logPath && one.state === "deleted");
  if (tracked !== undefined) streams.names.remove(tracked);
}
