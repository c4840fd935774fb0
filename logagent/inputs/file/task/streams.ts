import { dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { matchesAny } from "../../../../base/patterns/glob.ts";
import { possibleFormerPaths } from "../../../../base/patterns/rotated-names.ts";
import { containerFormat } from "../../../../conf/collect/containers.ts";
import { statOf } from "../../../files/stat.ts";
import { fileKeyOf, msOf } from "../../../files/times.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import { type Checkpoint, type FileIdentity, NO_BYTES } from "../../../state/checkpoints/checkpoint.ts";
import { isTemporaryName, NameLog, type PathRules } from "../discovery/name-log.ts";
import { commit, reportLoss } from "../registry/commit.ts";
import { type NewlyOpen, OpenFile } from "../registry/open-file.ts";
import { PollSchedule } from "../registry/poll-schedule.ts";
import { AckTracker, type AckTrackerOptions } from "../stream/acks.ts";
import { UNKNOWN_AGE } from "../stream/age.ts";
import { isFuture, wasAtPath } from "../stream/blind-window.ts";
import { isIdle, SAVE_IDLE_MS } from "../stream/idle-rule.ts";
import { Cursor, LogPath, type PendingSearch, Stream } from "../stream/stream.ts";
import type { Location, StreamEvent } from "../stream/transitions.ts";
import type { SourceContext } from "./context.ts";
import { HeldArchives } from "./held-archives.ts";
import { Neighbors } from "./neighbors.ts";
import { QuietFiles, WIDE_FILES_MIN } from "./quiet-files.ts";
import { Series } from "./series.ts";
import { type TaskWatches, WatchList } from "./watch-list.ts";

/** An entry decompresses at most this many files at a time. Each takes disk space until it is shipped. */
export const DECOMPRESSED_MAX = 64;
/** A stream waits at most this long for the search for older ones. */
const SEARCH_WAIT_MAX_MS = 60_000;

/** The streams of one task, and their open files. */
export class Streams {
  readonly context: SourceContext;
  readonly polls = new PollSchedule<OpenFile>();
  readonly quiet: QuietFiles;
  /** Undefined if the task has no scheduler with inotify. */
  readonly watches: TaskWatches | undefined;
  readonly watched: WatchList;
  readonly names: NameLog;
  readonly neighbors: Neighbors = new Neighbors(this);
  readonly series = new Series();
  readonly archives: HeldArchives;
  readonly #all = new Set<Stream>();
  readonly #unlinked = new Set<Stream>();
  readonly #byCheckpoint = new Map<Checkpoint, Stream>();
  /** By file key: the streams that are open, or have no checkpoint. */
  readonly #byFile = new Map<string, Stream>();
  readonly #paths = new Map<string, LogPath>();
  readonly #files = new Map<Stream, OpenFile>();
  /** Closed streams that still have bytes in flight. One that is reopened keeps its cursor. */
  readonly #draining = new Set<Stream>();
  readonly #ackOptions: AckTrackerOptions;
  /** The numbers of open files that are read from the data directory. */
  readonly #slots = { decompressed: 0, buffered: 0 };
  #changes = 0;

  constructor(context: SourceContext, watches?: TaskWatches) {
    const { deps, totals, refusedLines } = context;
    this.context = context;
    this.archives = new HeldArchives(context);
    this.watches = watches;
    const rules: PathRules = {
      isLog: (path) => isLogPath(path, context),
      isContainerLog: (path) => containerFormat(context.entry.container, path) !== "none",
      mayBeRotated: (path) => possibleFormerPaths(path).some((log) => deps.checkpoints.hasPath(log)),
    };
    this.names = watches?.inherited?.names ?? new NameLog(rules, context.deps.clock.wallMs());
    this.names.rules = rules;
    this.watched = new WatchList(context, watches);
    this.quiet = new QuietFiles(deps.clock, this.watched, context.pacing.everyMs);
    this.#ackOptions = {
      ip: deps.ip,
      partitionBy: deps.partitionBy,
      totals,
      dispatch: (checkpoint, event) => this.dispatch(checkpoint, event),
      onDelivered: (segment) => deps.deliveries?.add(segment, context.entry),
      onRejected: (checkpoint, refused) => refusedLines.add(checkpoint, refused),
      beforeRejected: (checkpoint, refused) => {
        refusedLines.recordGap(checkpoint, refused);
        deps.checkpoints.writeBeforeCommit();
      },
      watchResent: deps.watchResent,
    };
  }

  get all(): IteratorObject<Stream> {
    return this.#all.values();
  }

  /** The number of streams, except those of deleted files. */
  get linkedCount(): number {
    return this.#all.size - this.#unlinked.size;
  }

  get files(): ReadonlyMap<Stream, OpenFile> {
    return this.#files;
  }

  get draining(): ReadonlySet<Stream> {
    return this.#draining;
  }

  /** Incremented whenever a file is opened or closed. */
  get changes(): number {
    return this.#changes;
  }

  get isWide(): boolean {
    return this.isWideWith(this.#files.size);
  }

  isWideWith(files: number): boolean {
    return files >= (this.context.deps.wideFilesMin ?? WIDE_FILES_MIN);
  }

  /**
   * Whether a stream may be opened from an archive, which takes disk space, or from the disk buffer, which must leave
   * descriptors for the logs. It always may if a newer stream of its path has a slot, because that one waits for it.
   */
  hasSlotFor(stream: Stream, slot: "decompressed" | "buffered"): boolean {
    const slotsMax =
      slot === "buffered" ? this.context.deps.registry.descriptors.limit / 2 : DECOMPRESSED_MAX;
    if (this.#slots[slot] < slotsMax) return true;
    const newer = stream.path.streams.slice(stream.path.streams.indexOf(stream) + 1);
    return newer.some((one) => this.#files.get(one)?.isDecompressed === true);
  }

  has(stream: Stream): boolean {
    return this.#all.has(stream);
  }

  of(checkpoint: Checkpoint): Stream | undefined {
    return this.#byCheckpoint.get(checkpoint);
  }

  /** The stream of a scan result. An open file knows best, because it may have been truncated since the scan. */
  find(key: string, checkpoint: Checkpoint | undefined): Stream | undefined {
    const stream = this.#byFile.get(key);
    return stream?.isOpen === true || checkpoint === undefined ? stream : this.of(checkpoint);
  }

  /** The stream of the open file with this key. */
  openAs(key: string): Stream | undefined {
    const stream = this.#byFile.get(key);
    return stream?.isOpen === true ? stream : undefined;
  }

  path(name: string): LogPath | undefined {
    return this.#paths.get(name);
  }

  /** The open files of a path, oldest first. */
  filesAt(name: string): readonly OpenFile[] {
    return this.#paths.get(name)?.streams.flatMap((stream) => this.#files.get(stream) ?? []) ?? [];
  }

  isInFlight(checkpoint: Checkpoint): boolean {
    return this.of(checkpoint)?.isInFlight === true;
  }

  sentTo(checkpoint: Checkpoint): number {
    return this.of(checkpoint)?.sentTo ?? checkpoint.offset;
  }

  /** Applies an event to a checkpoint, and to its stream if the task has one. */
  dispatch(checkpoint: Checkpoint, event: StreamEvent): void {
    const { checkpoints, registry } = this.context.deps;
    const stream = this.of(checkpoint);
    const state = stream === undefined ? { checkpoint } : { checkpoint, location: stream.location };
    const { location, isRemoved, losses } = commit(checkpoints, state, event);
    if (isRemoved) registry.buffer.ends.delete(checkpoint.id);
    for (const loss of losses) reportLoss(loss, this.context);
    // The idle rule spares an alarm, but must not expose the rest of a secret whose start may be lost.
    const mayLackEnd = event.kind === "searchEnded" && event.wasIdle === true;
    if (mayLackEnd || (losses.length > 0 && event.kind !== "rewritten"))
      for (const next of this.#successorsOf(checkpoint)) this.dispatch(next, { kind: "predecessorLost" });
    // A missed file is reported on the stream before it. If none is known, it is on the file at the path. A file that
    // shrank may have been emptied, and written again.
    if (
      losses.length > 0 &&
      !isRemoved &&
      (event.kind === "streamsMissed" ? isAtItsPath(checkpoint) : event.kind === "shrank")
    )
      this.dispatch(checkpoint, { kind: "predecessorLost" });
    if (stream === undefined) return;
    if (location !== stream.location) this.#move(stream, location);
    if (event.kind === "searched" && checkpoint.writes === "expected" && isIdle(checkpoint, event.atMs))
      checkpoints.refreshAfter(SAVE_IDLE_MS);
    if (event.kind === "observed") this.#order(stream);
    // A rotated file often ships in one burst, which a crash should not repeat.
    const hasCaughtUp =
      event.kind === "acknowledged" && !stream.isActive && checkpoint.offset >= checkpoint.seen;
    if (hasCaughtUp && !stream.hasCaughtUp) checkpoints.writeSoon();
    stream.hasCaughtUp ||= hasCaughtUp;
    if (isRemoved && !stream.isInFlight) this.remove(stream);
  }

  /** Ends a stream whose bytes are in no file, and reports what may be lost. */
  writeOff(checkpoint: Checkpoint): void {
    const { metadata, deps } = this.context;
    const { offset, seen, doubted = seen } = checkpoint;
    // Its container had exited, or the entry doesn't select its pod.
    const owesNoMore =
      metadata?.finalSizeOf?.(checkpoint) === offset ||
      metadata?.selectionOf?.(checkpoint.path, { mayWait: false }) === "excluded";
    const wasIdle =
      (owesNoMore && Math.max(seen, doubted) <= offset) || isIdle(checkpoint, deps.clock.wallMs());
    this.dispatch(checkpoint, { kind: "searchEnded", sentTo: this.sentTo(checkpoint), wasIdle });
  }

  /** Keeps the number of the first inotify event of a stream's file, which orders it among the missed files and those of its kernel tick. */
  noteArrival(checkpoint: Checkpoint | undefined, firstEvent: number | undefined): void {
    if (checkpoint !== undefined && firstEvent !== undefined)
      this.names.firstEvents.getOrInsert(checkpoint, firstEvent);
  }

  /** A file of this path is gone unread. A later stream that has not started may follow it, or one that is yet to come. */
  noteMissedFile(name: string, missedEvent: number): void {
    const eventOf = (one: Checkpoint) => this.names.firstEvents.get(one) ?? missedEvent;
    const known = [...this.context.deps.checkpoints.ofPath(name)];
    const unsent = known.filter((one) => this.sentTo(one) === 0);
    const later = unsent.filter((one) => eventOf(one) >= missedEvent);
    // If a file with lines lies in between, its last position says whether the next file's first line must be masked.
    const isShielded = (one: Checkpoint) =>
      later.some((other) => other.seen > 0 && missedEvent < eventOf(other) && eventOf(other) < eventOf(one));
    for (const one of later) if (!isShielded(one)) this.dispatch(one, { kind: "predecessorLost" });
    // An empty file has no place in the order, so any of them may be the last before the missed one.
    for (const one of unsent)
      if (one.seen === 0 && eventOf(one) < missedEvent) this.dispatch(one, { kind: "successorMissed" });
    const [last] = known.sort(
      (a, b) => (b.startedAtMs ?? b.foundAtMs ?? 0) - (a.startedAtMs ?? a.foundAtMs ?? 0),
    );
    if (last !== undefined && !later.some(isAtItsPath)) this.dispatch(last, { kind: "successorMissed" });
  }

  /** The next stream of its path, and the stream that has replaced it in its file. */
  #successorsOf(checkpoint: Checkpoint): readonly Checkpoint[] {
    const ofPath = this.of(checkpoint)?.path.streams.map((stream) => stream.checkpoint) ?? [];
    const inFile = this.context.deps.checkpoints.find(checkpoint).filter((other) => other !== checkpoint);
    // A file that was empty when last seen has no place in the order.
    const { startedAtMs, foundAtMs = 0 } = checkpoint;
    const mayBeLater = (other: Checkpoint | undefined) =>
      startedAtMs !== undefined || (other?.foundAtMs ?? Number.POSITIVE_INFINITY) > foundAtMs;
    return inFile.concat(ofPath.slice(ofPath.indexOf(checkpoint) + 1).find(mayBeLater) ?? []);
  }

  /** Lines that are no longer at their path may be in no file after a crash, so they don't wait for the flush interval. */
  #move(stream: Stream, location: Location): void {
    const { deps, flush } = this.context;
    if (stream.isActive && flush.intervalMs > 0) {
      this.#files.get(stream)?.pollAt(0);
      if (stream.cursor?.acks.isSettled === false) flush.hurry();
    }
    this.#locate(stream, location, deps.clock.monotonicMs());
  }

  #locate(stream: Stream, location: Location, atMs: number): void {
    stream.moveTo(location, atMs);
    if (location === "unlinked") this.#unlinked.add(stream);
    else this.#unlinked.delete(stream);
  }

  /** Stores the place of a stream in its path, once it has bytes. Until then, a copy may still turn out to be older. */
  #order(stream: Stream): void {
    const { checkpoint, path, age } = stream;
    if (checkpoint === undefined || checkpoint.startedAtMs !== undefined || checkpoint.seen === 0) return;
    const file = this.#files.get(stream);
    // The file may have got its first bytes after the last stat.
    const stamp = file?.isDecompressed === false ? unlessSystemError(() => file.stamp()) : undefined;
    const lastKnownMs = file?.mtimeMs ?? Math.max(age.writtenMs, checkpoint.writtenAtMs ?? 0);
    const [mtimeMs, nowMs] = [stamp ? msOf(stamp.mtimeNs) : lastKnownMs, this.context.deps.clock.wallMs()];
    // Only its mtime has placed a file that was never seen at its path, and it may have been written since.
    if (!stream.isActive && stamp !== undefined && !wasAtPath(checkpoint)) {
      stream.age = { ...age, writtenMs: mtimeMs };
      path.insert(stream);
    }
    const startedAtMs = path.startTimeFor(stream, isFuture(mtimeMs, nowMs) ? nowMs : mtimeMs);
    this.dispatch(checkpoint, { kind: "ordered", startedAtMs });
  }

  /** Adds a stream. The caller must insert it into its path. */
  add({ checkpoint, key, logPath }: Pick<Stream, "checkpoint" | "key" | "logPath">): Stream {
    const path = this.#paths.getOrInsertComputed(logPath, () => new LogPath(logPath));
    const stream = new Stream({ checkpoint, path, key }, this.context.deps.clock.monotonicMs());
    this.#all.add(stream);
    if (checkpoint === undefined) this.#byFile.set(key, stream);
    else this.#byCheckpoint.set(checkpoint, stream);
    return stream;
  }

  /** The stream of a checkpoint whose bytes were found in the file of `before`. It takes the place after that stream. */
  successorOf(before: Stream, checkpoint: Checkpoint): Stream {
    const known = this.of(checkpoint);
    if (known === before || known?.isInFlight === true) return known;
    if (known !== undefined) this.remove(known);
    const stream = this.add({ checkpoint, key: before.key, logPath: before.logPath });
    const { isMatched, age, isLeaving } = before;
    const pendingSearch = before.pendingSearch && { ...before.pendingSearch, formerHead: NO_BYTES };
    Object.assign(stream, { isMatched, age, isLeaving, pendingSearch });
    this.#locate(stream, before.location, before.movedAtMs ?? 0);
    before.path.insertAfter(before, stream);
    if (before.checkpoint === undefined) this.remove(before);
    else {
      Object.assign(before, { key: before.checkpoint.id, isMatched: false, age: UNKNOWN_AGE });
      before.pendingSearch = undefined;
      before.lastClose = undefined;
      if (!before.isOpen) before.become("pending", this.context.deps.clock.monotonicMs());
    }
    return stream;
  }

  /** Drops a stream that is not in flight from memory. Its checkpoint stays. */
  remove(stream: Stream): void {
    const { checkpoint, key, path } = stream;
    if (!this.#all.delete(stream)) return;
    this.#unlinked.delete(stream);
    if (checkpoint !== undefined) this.#byCheckpoint.delete(checkpoint);
    if (this.#byFile.get(key) === stream) this.#byFile.delete(key);
    path.remove(stream);
    this.archives.release(stream);
    if (!path.streams.some((other) => other.key === key))
      this.context.deps.registry.descriptors.withdraw(key);
    if (path.streams.length === 0) this.#paths.delete(path.name);
  }

  /** Takes over a descriptor. */
  open(stream: Stream, opened: NewlyOpen): OpenFile {
    const { entry, deps } = this.context;
    const nowMs = deps.clock.monotonicMs();
    const file = new OpenFile(opened, stream, nowMs);
    // An unfinished line has also waited while its file was closed.
    if (stream.lastClose?.stamp.size === BigInt(file.size)) file.grownAtMs = stream.lastClose.grownAtMs;
    stream.lastClose = undefined;
    this.#attach(file, stream);
    file.cursor.setBuffered(file.isBuffered);
    this.#countSlot(file, 1);
    this.archives.release(stream);
    this.#changes += 1;
    this.series.add(file, topicOfFile(entry, file.checkpoint.path));
    deps.held?.opened(file.key);
    deps.registry.add(file, this.context);
    deps.registry.descriptors.assign(file, this);
    file.schedule = this.polls;
    // Other files may be waiting for its descriptor.
    file.pollAt(deps.registry.descriptors.hasRoomFor(1) ? this.context.pacing.opened(file, nowMs) : 0);
    return file;
  }

  /** Continues an open file with the stream that has replaced its content. */
  switchTo(file: OpenFile, checkpoint: Checkpoint): void {
    const before = file.stream;
    const wasLingering = before.state === "lingering";
    this.#byFile.delete(before.key);
    const stream = this.successorOf(before, checkpoint);
    this.#detach(before);
    this.#attach(file, stream);
    const nowMs = this.context.deps.clock.monotonicMs();
    if (wasLingering && file.usage === "overwritten") stream.become("lingering", nowMs);
    Object.assign(file, { size: checkpoint.seen, grownAtMs: nowMs });
    this.series.startedOver(file);
    file.pollAt(0);
  }

  /** Stops reading a file that has no shipment. The caller releases the descriptor, or leaves it in the registry. */
  close(file: OpenFile): void {
    this.noteDirectory(file.checkpoint, file.path);
    this.#countSlot(file, -1);
    this.#changes += 1;
    this.quiet.delete(file);
    this.watched.unwatch(file);
    this.series.remove(file);
    this.polls.delete(file);
    file.schedule = undefined;
    this.context.deps.registry.remove(file);
    this.#byFile.delete(file.key);
    this.#detach(file.stream);
  }

  /** The kernel has given an open file another identity. */
  renumber(file: OpenFile, identity: FileIdentity): void {
    const { registry } = this.context.deps;
    const { stream } = file;
    const key = fileKeyOf(identity);
    const twin = this.#byFile.get(key);
    if (twin !== undefined) this.remove(twin);
    registry.remove(file);
    this.#byFile.delete(stream.key);
    stream.key = key;
    this.#byFile.set(key, stream);
    this.dispatch(file.checkpoint, { kind: "renumbered", identity });
    registry.add(file, this.context);
  }

  /** A poll could not compare the file with its stream, so its size may be that of another. */
  pollFailed(file: OpenFile): void {
    file.pollFailed();
    this.dispatch(file.checkpoint, { kind: "unreadable", size: file.size });
  }

  /** Stores the directory that a file is in, so that later searches look there. `real` has its symlinks resolved. */
  noteDirectory(checkpoint: Checkpoint, real: string | undefined): void {
    const { volumes } = this.context.deps;
    // A volume is found only through its link, so that nothing opens its files once the link is gone.
    const path =
      volumes === undefined || real === undefined ? real : volumes.resolve(real, checkpoint.path)?.linked;
    if (path === undefined) return;
    const folder = dirname(path) === dirname(checkpoint.path) ? undefined : dirname(path);
    if (folder !== checkpoint.folder) this.dispatch(checkpoint, { kind: "moved", folder });
  }

  /** Makes the next search cover a stream's path. With `waits`, the stream is not read until then. */
  awaitSearch(
    stream: Stream,
    { waits, formerHead, fromScan }: { readonly waits: boolean } & Partial<PendingSearch>,
  ): void {
    const { timing, deps } = this.context;
    const before = stream.pendingSearch;
    const waitsUntilMs = waits ? deps.clock.monotonicMs() + SEARCH_WAIT_MAX_MS : before?.waitsUntilMs;
    stream.pendingSearch = {
      fromScan: fromScan ?? timing.scans + 1,
      waitsUntilMs,
      formerHead: before?.formerHead ?? formerHead,
    };
    if (waitsUntilMs !== undefined) timing.searchSoon();
  }

  /** Other tasks have a stream of each of these paths open, and of no other. */
  awaitHandovers(names: ReadonlySet<string>, nowMs: number): void {
    for (const [name, path] of this.#paths)
      path.handoverSinceMs = names.has(name) ? (path.handoverSinceMs ?? nowMs) : undefined;
  }

  /** Ends the wait of each closed stream whose bytes are all acknowledged. */
  settle(): void {
    for (const stream of this.#draining) this.#settleIfAcked(stream);
  }

  /** Call this when the task has closed its files. Later acknowledgments move no checkpoint. */
  clear(): void {
    for (const stream of this.#draining) this.#endFlight(stream);
    for (const stream of this.#all) this.remove(stream);
  }

  #countSlot({ isDecompressed, isBuffered }: OpenFile, change: number): void {
    if (isDecompressed) this.#slots[isBuffered ? "buffered" : "decompressed"] += change;
  }

  #attach(file: OpenFile, stream: Stream): void {
    file.stream = stream;
    if (this.#draining.delete(stream)) stream.cursor?.continueIn(file.size);
    stream.cursor ??= new Cursor(new AckTracker(file.checkpoint, this.#ackOptions));
    stream.become("reading", this.context.deps.clock.monotonicMs());
    this.#files.set(stream, file);
    this.#byFile.set(stream.key, stream);
    this.#order(stream);
  }

  #detach(stream: Stream): void {
    const { clock, registry } = this.context.deps;
    this.#files.delete(stream);
    stream.become("closed", clock.monotonicMs());
    this.#draining.add(stream);
    if (stream.checkpoint !== undefined) registry.addInFlight(stream.checkpoint, this.context);
    this.#settleIfAcked(stream);
  }

  #settleIfAcked(stream: Stream): void {
    const { cursor, shipment, checkpoint, location } = stream;
    if (shipment !== undefined || cursor?.acks.isSettled !== true) return;
    this.#endFlight(stream);
    // The checkpoint of a truncated stream without a copy was kept only for these acknowledgments.
    if (location === "done" && checkpoint?.truncatedBy !== undefined)
      this.dispatch(checkpoint, { kind: "searchEnded", sentTo: checkpoint.offset });
  }

  #endFlight(stream: Stream): void {
    const { cursor, checkpoint } = stream;
    cursor?.acks.detach();
    stream.cursor = undefined;
    this.#draining.delete(stream);
    if (checkpoint !== undefined) this.context.deps.registry.removeInFlight(checkpoint, this.context);
  }
}

function isAtItsPath({ path, ino }: Checkpoint): boolean {
  return statOf(path)?.ino === ino;
}

/** The glob comes first, so that unrelated names don't fill the cache of owners. */
function isLogPath(path: string, context: SourceContext): boolean {
  const glob = context.patterns.path;
  if (!matchesAny(context.deps.owners.globsOf(glob), path)) return false;
  return (!isTemporaryName(path) || isTemporaryName(glob)) && context.matches(path);
}
