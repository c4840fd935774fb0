import { type BigIntStats, closeSync, type Stats } from "node:fs";
import { basename, dirname, join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { CodedError } from "../../../base/errors.ts";
import { compileGlob, matchesAny } from "../../../base/patterns/glob.ts";
import type { Content } from "./content.ts";
import type { Inode } from "./inode.ts";
import { RevealedFiles } from "./revealed.ts";
import type { Settings } from "./scenario.ts";
import { showAsWorld } from "./shown-stats.ts";
import { UnobservedChanges } from "./unobserved.ts";
import { type FsWatcher, readUnwatched, real } from "./watched-fs.ts";
import type { World } from "./world.ts";

/** The agent writes checkpoints about once a second. What it saw this long before a crash, it must remember. */
const DURABLE_AFTER_MS = 2_000;
/** The agent is idle after this many turns of the event loop without a call. */
const QUIET_TURNS = 8;
const SCAN_MS = 1_000;
const HOUR_MS = 3_600_000;
const LAST_BYTES = 64;

/** What the disk has shown an agent of one content. */
interface View {
  /** The largest size. */
  readonly size: number;
  /** The end of the furthest read. */
  readonly readTo: number;
}

/** What happened to one content. Times are counts of operations (`at`) or of completed polls (`poll`). */
export interface Trace {
  readonly createdAt: number;
  readonly createdPoll: number;
  /** File times: of its creation, and of the last write while it was at a log's path. */
  readonly createdNs: bigint;
  writtenNs: bigint;
  /** When it was truncated, or left its log's path. */
  leftPoll?: number;
  leftAt?: number;
  /** The same by the wall clock. */
  leftMs?: number;
  /** The end of its furthest line that was acknowledged, or that `from: end` may skip. */
  ackedTo?: number;
  /** The last `stat` that showed it at its log's path with an mtime of at least an hour ago. */
  idle?: { readonly size: number; readonly atMs: number };
  /** Its size when it was last at a log's path. Later bytes were written to a rotated file. */
  liveSize: number;
  /** What the agent has seen since it opened the content, and must remember. Undefined: nothing. */
  seen?: View | undefined;
  /** The largest size that was seen since the last crash. */
  seenSinceCrash: number;
  /** Its size at the first `stat` by any agent. */
  firstSize?: number;
  /** The largest size that `stat` has shown, which includes preallocated zeros. */
  largestSize: number;
  /** The end of the furthest read by any agent. */
  everReadTo: number;
  /** Whether an agent that still counts has called `stat` on it. */
  wasStatted: boolean;
  firstSeenPoll?: number | undefined;
  firstSeenAt?: number;
  /** The first poll that began after it had left its path, and was long enough for a scan. */
  missedAt?: number;
  /** For how long the glob matched it while an agent was polling. */
  polledMs: number;
  /** For how long it has been matched and polled without being open. */
  closedMs?: number;
  /** When it first was where the docs don't promise that it is found. See {@link History.isReachable}. */
  unreachableAt?: number;
  hadReadError: boolean;
  /** Its size when its last name was removed, if the agent had it open then, and has not crashed since. */
  heldSize?: number | undefined;
  isDeleted?: true;
  /** What the agent had seen of the deleted file when it stopped cleanly with it open, or closed it for a copy in its data directory. */
  keptTo?: number | undefined;
}

/**
 * The facts that the oracle may use: what happened on the simulated disk, which calls the disk served, and when an agent polled or
 * crashed. Nothing here comes from the agent's state or from its checkpoints.
 */
export class History implements FsWatcher {
  /** By log: the number of contents at its last loss record for a file that may have come and gone. */
  readonly contentsAtMissedFile = new Map<string, number>();
  readonly world: World;
  readonly settings: Settings;
  readonly unobserved: UnobservedChanges;
  readonly revealed = new RevealedFiles();
  /** The number of the current operation. */
  now = 0;
  /** File system calls so far. */
  calls = 0;
  /** A task or the agent is stopping. */
  isEnding = false;
  /** The running agent has been replaced, and does not know it yet. What it sees is lost, as in a crash. */
  isFenced = false;
  hasClockJumped = false;
  /** A replay or a verification is running. What it reads, the agent's task has not seen. */
  isQuerying = false;
  /** Called when a running task closes the last descriptor of a file that it had open before this poll. */
  onRelease: (content: Content) => void = () => undefined;
  readonly #glob;
  readonly #matchedPaths = new Map<string, boolean>();
  readonly #traces = new Map<Content, Trace>();
  #polls = 0;
  #hasLostData = false;
  /** The first poll of the entry that the agent must remember. */
  #entryPoll: number | undefined;
  #fds = new Map<number, Inode>();
  readonly #standbyFds = new Map<number, Inode>();
  #fdsBeforePoll = new Set<number>();
  /** The results of `fstat` and `read` in the current poll. */
  #served: (View & { readonly fd: number; readonly content: Content })[] = [];
  /** What the agent knew after each recent poll, oldest first. The first one is what survives a crash. */
  #memories: Memory[] = [NO_MEMORY];
  /** What the committed positions prove that an agent has seen. */
  readonly #committed = new Map<Content, View>();
  #interruption: { callsLeft: number; readonly act: () => void } | undefined;

  constructor(world: World, settings: Settings) {
    this.world = world;
    this.settings = settings;
    this.unobserved = new UnobservedChanges(world);
    this.#glob = compileGlob(world.path(settings.glob));
  }

  get openFiles(): number {
    return this.#fds.size;
  }

  /** After a crash, the agent must remember what it knew before this operation. */
  get durableAt(): number {
    return this.#memories[0]?.at ?? 0;
  }

  /** Whether no poll of the entry is remembered. The next one decides where `from: end` starts. */
  get isEntryNew(): boolean {
    return this.#entryPoll === undefined;
  }

  of(content: Content): Trace {
    const trace = this.#traces.get(content) ?? {
      ...{ createdAt: this.now, createdPoll: this.#polls, liveSize: content.size },
      ...{ createdNs: content.inode.ctimeNs, writtenNs: content.inode.mtimeNs },
      ...{
        seenSinceCrash: 0,
        largestSize: 0,
        everReadTo: 0,
        polledMs: 0,
        hadReadError: false,
        wasStatted: false,
      },
    };
    this.#traces.set(content, trace);
    return trace;
  }

  /** Whether it has lines that the entry is meant to ship. */
  isLog({ kind, log }: Content): boolean {
    return kind !== "noise" && this.#matches(log);
  }

  isMatched(content: Content): boolean {
    if (content.isTruncated || (content.source?.kind === "compressed" && !this.settings.archives))
      return false;
    const links = [...this.world.links].filter(([, target]) => content.inode.paths.has(target));
    return [...content.inode.paths, ...links.map(([link]) => link)].some((path) => this.#matches(path));
  }

  isOpen(content: Content): boolean {
    const isOfTask = (fd: number) => !this.isQuerying || this.#fdsBeforePoll.has(fd);
    return (
      !content.isTruncated &&
      this.#fds.entries().some(([fd, inode]) => inode === content.inode && isOfTask(fd))
    );
  }

  /** Whether it has a name in the directory of its log, or in an immediate subdirectory. The agent searches nowhere else. */
  isNearItsLog({ inode, exists }: Content): boolean {
    const homes = this.world.logs.filter((log) => inode.pastPaths.has(log)).map(dirname);
    const isNear = (folder: string) => homes.every((home) => folder === home || dirname(folder) === home);
    return exists && [...inode.paths].map(dirname).some(isNear);
  }

  /** Whether the agent saw it while it was at its log's path, and still knows that. */
  wasSeenAtPath(content: Content): boolean {
    const { seen, firstSeenPoll = 0, leftPoll = Number.POSITIVE_INFINITY } = this.of(content);
    return seen !== undefined && firstSeenPoll < leftPoll;
  }

  /** Its plain and compressed copies, their original, and itself. */
  copiesOf({ original }: Content): Content[] {
    return this.world.contents.filter((content) => content.original === original);
  }

  /** The older contents of its log that the agent had seen when this one was created, and still knows. */
  knownPredecessors(content: Content): Content[] {
    return this.world.contents.slice(0, content.number).filter((older) => {
      const { seen, firstSeenPoll = Number.POSITIVE_INFINITY } = this.of(older);
      return older.log === content.log && seen !== undefined && firstSeenPoll < this.of(content).createdPoll;
    });
  }

  /** Whether logagent/inputs/file/rotation/README.md promises that the agent finds the content where it is now. */
  isReachable(content: Content): boolean {
    if (this.isMatched(content)) return true;
    if (this.isOpen(content)) return content.inode.wasRelinked !== true || !this.#isRewrite(content);
    if (content.exists && content.inode.btimeNs !== 0n && this.revealed.isFollowed(content)) return true;
    return content.exists && (this.#isKnownAndRenamed(content) || this.#isRecognizedAsRotated(content));
  }

  #matches(path: string): boolean {
    const matches = this.#matchedPaths.get(path) ?? matchesAny(this.#glob, path);
    this.#matchedPaths.set(path, matches);
    return matches;
  }

  /** "Renamed files": a file that the agent can identify, in the log's directory or an immediate subdirectory. */
  #isKnownAndRenamed(content: Content): boolean {
    const { inode, copyOf } = content;
    const { seen } = this.of(content);
    if (seen === undefined || copyOf !== undefined || inode.wasCopiedUp === true) return false;
    if (inode.btimeNs === 0n && seen.readTo === 0) return false;
    return this.isNearItsLog(content);
  }

  /** "Files rotated before the agent saw them", which includes copies and compressed files. */
  #isRecognizedAsRotated(content: Content): boolean {
    const { inode, log, original, source } = content;
    const hasUsableTimes = inode.btimeNs !== 0n && !this.hasClockJumped;
    if (!hasUsableTimes || original.inode.wasRelinked === true || inode.wasRelinked === true) return false;
    const target = this.world.links.get(log) ?? log;
    if (![...inode.paths].some((path) => isRotatedName(path, log) || isRotatedName(path, target)))
      return false;
    if (this.#isRewrite(content)) return false;
    // A compressed file is found if its original would have been.
    const { createdAt } = this.of(content);
    if (source?.kind === "compressed" && (this.of(source.content).unreachableAt ?? createdAt) < createdAt)
      return false;
    const live = this.world.at(log);
    if (live?.wasRelinked === true) return false;
    if (this.knownPredecessors(content).length > 0) return true;
    // At an empty path, only a rename shows that the newest file was rotated.
    const isNewest = this.world.contents.findLast((one) => one.log === log) === content;
    const hasLog = live !== undefined || (isNewest && inode.ctimeNs > inode.mtimeNs && target === log);
    return hasLog && (this.#entryPoll ?? this.#polls) < this.of(original).createdPoll;
  }

  /** "Overwritten rotated files": new content in a file that has left its path may be the work of a redaction job. */
  #isRewrite({ inode, number }: Content): boolean {
    return this.world.contents.some((older) => older.inode === inode && older.number < number);
  }

  /** Call after a file has changed. */
  update(): void {
    const live = this.world.logs.map((path) => this.world.at(path)?.content);
    for (const content of this.world.contents) {
      const trace = this.of(content);
      if (live.includes(content) || trace.leftPoll === undefined) trace.liveSize = content.size;
      if (live.includes(content)) trace.writtenNs = content.inode.mtimeNs;
      else {
        trace.leftPoll ??= this.#polls;
        trace.leftAt ??= this.now;
        trace.leftMs ??= this.world.wallMs();
      }
      if (!content.exists && !this.isOpen(content)) trace.unreachableAt ??= this.now;
      if (content.inode.paths.size > 0 || trace.isDeleted) continue;
      trace.isDeleted = true;
      const isHeld = [...this.#fdsBeforePoll].some((fd) => this.#fds.get(fd)?.content === content);
      if (isHeld && !this.isFenced) trace.heldSize = content.size;
    }
  }

  /** Call whenever an agent may search the disk. */
  noteUnreachable(): void {
    this.update();
    for (const content of this.world.contents)
      if (this.of(content).unreachableAt === undefined && !this.isReachable(content))
        this.of(content).unreachableAt = this.now;
  }

  /** Runs `act` between two calls of the agent. Returns a function that cancels it, and tells whether it has run. */
  interrupt(afterCalls: number, act: () => void): () => boolean {
    this.#interruption = { callsLeft: afterCalls, act };
    return () => {
      const hasRun = this.#interruption === undefined;
      this.#interruption = undefined;
      return hasRun;
    };
  }

  // The schedule.

  /** A running task has finished a poll, `elapsedMs` after the previous one. */
  polled({ nowMs, elapsedMs, canWrite }: { nowMs: number; elapsedMs: number; canWrite: boolean }): void {
    this.rested();
    for (const content of this.world.contents) {
      const trace = this.of(content);
      if (elapsedMs >= SCAN_MS && (trace.leftAt ?? this.now) < this.now) trace.missedAt ??= this.now;
      if (!this.isMatched(content) || trace.createdPoll >= this.#polls) continue;
      trace.polledMs += elapsedMs;
      trace.closedMs = this.isOpen(content) ? 0 : (trace.closedMs ?? 0) + elapsedMs;
    }
    if (canWrite) this.revealed.polled(elapsedMs);
    this.#entryPoll ??= this.#polls;
    this.#polls += 1;
    if (!canWrite) this.#memories.length = 1;
    else this.#memories.push(this.#memory(nowMs));
    while ((this.#memories[1]?.atMs ?? nowMs) <= nowMs - DURABLE_AFTER_MS) this.#memories.shift();
  }

  /**
   * The agent is idle. It has seen what the disk served through the descriptors that it keeps open between polls. A search also opens
   * files, but only to compare them. A content that was replaced while the poll ran does not count.
   */
  rested(): void {
    for (const { content, ...view } of this.#served) {
      const trace = this.of(content);
      if (this.isFenced || (!content.exists && !this.isOpen(content))) continue;
      if (trace.seen === undefined) trace.firstSeenAt = this.now;
      trace.seen = merge(trace.seen, view);
      trace.seenSinceCrash = Math.max(trace.seenSinceCrash, view.size);
      trace.firstSeenPoll ??= this.#polls;
    }
    this.#served = [];
    this.#fdsBeforePoll = new Set(this.#fds.keys());
    this.noteUnreachable();
  }

  /** The agent is about to shut down cleanly. */
  stopping(): void {
    for (const [content, trace] of this.#traces)
      if (trace.isDeleted && this.isOpen(content) && !this.isFenced) trace.keptTo = trace.seenSinceCrash;
  }

  /** Whether a file in the data directory ends as the content does, at the same offset. */
  isInDataDirectory(content: Content): boolean {
    const size = this.of(content).seenSinceCrash;
    const end = content.bytes.subarray(0, size).subarray(-LAST_BYTES);
    return real
      .readdirSync(`${this.world.folder}.c`, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .some(({ parentPath, name }) =>
        readUnwatched(join(parentPath, name))
          .subarray(size - end.length)
          .equals(end),
      );
  }

  /** The agent has shut down cleanly, so it remembers everything. */
  stopped(): void {
    this.rested();
    this.#memories = [this.#memory(0)];
  }

  /** The agent has died, or could not write its last checkpoints. */
  crashed(): void {
    this.revealed.interrupted();
    this.#restore(this.#memories[0] ?? NO_MEMORY);
  }

  /** The next agent has only the committed positions. */
  lostData(): void {
    this.#hasLostData = true;
    this.revealed.clear();
    for (const trace of this.#traces.values()) trace.keptTo = undefined;
    this.#restore({ ...NO_MEMORY, views: new Map(this.#committed), entryPoll: undefined });
  }

  committed(content: Content, to: number): void {
    this.#committed.set(content, merge(this.#committed.get(content), { size: to, readTo: to }));
  }

  lostPositions(): void {
    this.#committed.clear();
    // What the agent knows may have come from the positions only.
    if (this.#hasLostData) this.#restore(NO_MEMORY);
  }

  /** The kernel closes the files that a killed agent was still copying. */
  closeDescriptors(): void {
    for (const fd of [...this.#fds.keys()]) closeSync(fd);
  }

  /** The open files now belong to a frozen agent. Returns a function that makes it the running agent again. */
  freezeDescriptors(): () => void {
    const fds = this.#fds;
    this.#fds = new Map();
    return () => {
      this.#fds = fds;
    };
  }

  /** What a standby opens and sees, the running agent does not. */
  async asStandby(work: () => Promise<void>): Promise<void> {
    const thaw = this.freezeDescriptors();
    this.#fds = this.#standbyFds;
    this.isQuerying = true;
    await work();
    this.isQuerying = false;
    thaw();
  }

  /** The standby is the running agent now. */
  inheritDescriptors(): void {
    for (const [fd, inode] of this.#standbyFds) this.#fds.set(fd, inode);
    this.#standbyFds.clear();
  }

  #memory(atMs: number): Memory {
    const views = new Map([...this.#traces].map(([content, { seen }]) => [content, seen]));
    return { at: this.now, atMs, views, entryPoll: this.#entryPoll };
  }

  #restore(memory: Memory): void {
    this.#served = [];
    for (const [content, trace] of this.#traces) {
      trace.seen = trace.seen && memory.views.get(content);
      if (trace.seen === undefined) Object.assign(trace, { firstSeenPoll: undefined, wasStatted: false });
      trace.seenSinceCrash = 0;
      trace.polledMs = 0;
      trace.heldSize = undefined;
    }
    this.#entryPoll = memory.entryPoll;
    this.#memories = [this.#memory(0)];
  }

  // The calls that the disk serves.

  beforeCall(path?: string): void {
    // Whether the agent probes for btime support depends on the runs before this one.
    if (path?.startsWith("/proc/") === true) return;
    this.calls += 1;
    const interruption = this.#interruption;
    if (interruption === undefined || --interruption.callsLeft >= 0) return;
    this.#interruption = undefined;
    interruption.act();
    this.noteUnreachable();
  }

  looked(stats: BigIntStats | Stats, path: string | undefined, fd?: number): void {
    const content = showAsWorld(stats, path, this.world)?.content;
    if (content === undefined || this.isQuerying) return;
    const trace = this.of(content);
    trace.firstSize ??= content.size;
    trace.largestSize = Math.max(trace.largestSize, Number(stats.size));
    trace.wasStatted ||= !this.isFenced;
    const atMs = this.world.wallMs();
    if (trace.leftAt === undefined && atMs - Number(content.inode.mtimeNs / 1_000_000n) >= HOUR_MS)
      trace.idle = { size: content.size, atMs };
    // The size of a compressed or preallocated file does not show how much text it has.
    const size = Number(stats.size) === content.size ? content.size : 0;
    if (fd !== undefined) this.#served.push({ fd, content, size, readTo: 0 });
  }

  /** Decompression runs in the thread pool. Everything else finishes first, so that a seed replays. */
  async beforeStream(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet += 1) {
      const { calls } = this;
      await nextTurn();
      if (this.calls !== calls) quiet = 0;
    }
  }

  opened(fd: number): void {
    const inode = this.world.byRealIno(real.fstatSync(fd, { bigint: true }).ino);
    if (inode === undefined) return;
    this.#fds.set(fd, inode);
    inode.agentFds += 1;
  }

  closes(fd: number): void {
    const inode = this.#fds.get(fd);
    if (inode === undefined) return;
    this.#fds.delete(fd);
    inode.agentFds -= 1;
    if (!this.#fdsBeforePoll.delete(fd)) this.#served = this.#served.filter((call) => call.fd !== fd);
    else if (!this.isOpen(inode.content) && !this.isEnding) this.onRelease(inode.content);
    this.world.forgetGone();
  }

  readable(fd: number, position: number, bytes: number): number {
    const { badRange, content } = this.#fds.get(fd) ?? {};
    if (badRange === undefined || content === undefined) return bytes;
    if (position >= Math.min(badRange.to, content.size) || position + bytes <= badRange.from) return bytes;
    if (position < badRange.from) return badRange.from - position;
    this.of(content).hadReadError = true;
    throw new CodedError("EIO", "EIO: i/o error, read");
  }

  read(fd: number, position: number, bytes: number): void {
    const content = this.#fds.get(fd)?.content;
    if (content === undefined || content.source?.kind === "compressed" || position >= content.size) return;
    if (this.isQuerying) return;
    const to = Math.min(position + bytes, content.size);
    this.of(content).everReadTo = Math.max(this.of(content).everReadTo, to);
    this.#served.push({ fd, content, size: to, readTo: to });
  }
}

interface Memory {
  /** The number of the operation. */
  readonly at: number;
  readonly atMs: number;
  readonly views: ReadonlyMap<Content, View | undefined>;
  readonly entryPoll: number | undefined;
}

const NO_MEMORY: Memory = { at: 0, atMs: 0, views: new Map(), entryPoll: undefined };

function merge(a: View | undefined, b: View): View {
  return { size: Math.max(a?.size ?? 0, b.size), readTo: Math.max(a?.readTo ?? 0, b.readTo) };
}

/** The log's name plus a number or date, in its directory or in `old/`. */
function isRotatedName(path: string, log: string): boolean {
  const isNear = [dirname(log), `${dirname(log)}/old`].includes(dirname(path));
  return isNear && basename(path).replace(/[.-]\d+(\.gz|\.zst)?$/, "") === basename(log);
}
