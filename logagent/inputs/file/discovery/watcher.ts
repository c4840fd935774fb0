import { basename, dirname } from "node:path";
import type { Clock } from "../../../../base/async/clock.ts";
import { errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { type Inotify, type InotifyEvent, openInotify } from "../../../files/inotify.ts";
import { watchMounts } from "../../../files/mount-events.ts";
import type { MountTable } from "../../../files/mounts.ts";
import { mayExist } from "../../../files/stat.ts";
import { Subtrees } from "../../../files/subtrees.ts";
import { FileWatches, type Started } from "./file-watches.ts";
import { HintRelays } from "./hint-relays.ts";
import type { Hint, HintTarget } from "./hints.ts";
import { OWN_FOLDERS_MAX, watchedFoldersMax } from "./watch-limits.ts";

/** After this many wakeups in one second, events wait in the kernel for a pause, and are handled together. */
const FLOOD = { wakeups: 50, pauseMs: 20 } as const;

/** If inotify can't be opened, as when the user has no instance left, it is tried again after this long. */
export const REOPEN_MS = 60_000;

/** An overflow of the kernel's queue is logged at most this often. */
const OVERFLOW_WARNING_MS = 60_000;

/** The kernel queues an event for each watch that is removed, so those of a large tree would overflow the queue. */
const REMOVALS_PER_READ = 1_000;

/** The events of this many concurrent renames may be interleaved. */
const RENAMES_MAX = 16;

interface Folder {
  readonly path: string;
  readonly targets: Set<HintTarget>;
  watch?: number | undefined;
  /** When it last got a watch, in milliseconds since the Unix epoch. */
  watchedAtMs?: number;
  /** The watches of the directories above it. A rename of one takes it from its path. */
  above?: number[] | undefined;
  /** Whether its watch reports every change of the names at its path, as of that version of the mount table. */
  coverage?: { readonly isComplete: boolean; readonly mounts: number } | undefined;
}

/** The directories of one target. */
interface Subscription {
  /** Those that it gets hints for. */
  readonly paths: Set<string>;
  /** The argument of its last `watch()`. */
  wanted: readonly ReadonlySet<string>[];
  /** Those that may lack their watch, or may be unwanted. */
  readonly unchecked: Set<string>;
}

export interface WatcherOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The table that the targets' scans use. Without it, only a full scan notices a mount. */
  readonly mounts?: MountTable;
  /** These replace the limits in tests. */
  readonly watchedFilesMax?: number;
  readonly watchedFoldersMax?: number;
  /** Replaces the kernel in tests. */
  readonly openInotify?: () => Promise<Inotify>;
}

/** Shares one inotify instance among the tasks of a sink: directory watches for names, and file watches for writes. See ADR 16. */
export class Watcher {
  /** How often the kernel's queue has overflowed. */
  overflows = 0;
  readonly files: FileWatches;
  readonly relays: HintRelays = new HintRelays(this);
  readonly #options: WatcherOptions;
  #inotify: Inotify | undefined;
  #mountEvents: Disposable | undefined;
  readonly #folders = new Map<string, Folder>();
  readonly #ofTarget = new Map<HintTarget, Subscription>();
  /** The targets whose directories did not fit into the shared limit. */
  readonly #refused = new WeakSet<HintTarget>();
  /** By watch descriptor. Several paths may lead to one directory. */
  readonly #foldersOf = new Map<number, Set<Folder>>();
  readonly #foldersBelow = new Map<number, Set<Folder>>();
  readonly #filesOf = new Map<number, Set<() => void>>();
  /** The first halves of the latest renames. */
  #renames: readonly { readonly cookie: number; readonly folder: Folder }[] = [];
  #wakeups = { second: 0, count: 0 };
  /** Monotonic. Undefined unless the last `open()` has failed. */
  #reopenAtMs: number | undefined;
  #nextWarningMs = 0;

  constructor(options: WatcherOptions) {
    this.#options = options;
    this.files = new FileWatches({
      clock: options.clock,
      filesMax: options.watchedFilesMax,
      watchOnce: (fd, ended) => this.#watchFile(fd, ended),
    });
  }

  /** Never rejects: without inotify, nothing gets a watch, and all tasks are polled. */
  async open(): Promise<void> {
    const { clock, logger, mounts } = this.#options;
    try {
      this.#inotify ??= await (this.#options.openInotify ?? openInotify)();
      this.#inotify.listen(this.#onReadable);
      if (mounts !== undefined)
        this.#mountEvents ??= await watchMounts({ mounts, clock }, (points) =>
          this.#followMounts(points, mounts),
        );
      this.#reopenAtMs = undefined;
    } catch (error) {
      const details = { reason: errorMessage(error) };
      const isFirst = this.#reopenAtMs === undefined;
      this.#reopenAtMs = clock.monotonicMs() + REOPEN_MS;
      if (!isFirst) return;
      if (this.#inotify === undefined) logger.warn(details, "cannot use inotify, falling back to polling");
      else logger.warn(details, "cannot watch the mount table, so only full scans notice a mount");
    }
  }

  get isReopenDue(): boolean {
    return this.#reopenAtMs !== undefined && this.#options.clock.monotonicMs() >= this.#reopenAtMs;
  }

  /** Does nothing while a target is left. */
  close(): void {
    if (this.#ofTarget.size > 0) return;
    this.#endFileWatches();
    this.#inotify?.close();
    this.#inotify = undefined;
    this.#mountEvents?.[Symbol.dispose]();
    this.#mountEvents = undefined;
  }

  /** Sends the hints for everything that has happened until now. */
  drain(): void {
    for (const event of this.#inotify?.read() ?? []) this.#handle(event);
  }

  /** Call this before a scan looks into a directory. That also moves the watch, if another directory has taken the path. */
  enter(target: HintTarget, path: string): void {
    const paths = this.#ofTarget.get(target)?.paths;
    if (paths === undefined) return;
    const mayShare = !this.#refused.has(target) && this.#folders.size < this.#foldersMax;
    if (paths.size < OWN_FOLDERS_MAX || paths.has(path) || mayShare) this.#start(this.#join(target, path));
  }

  /** Call this for a directory that was added to or removed from a set that `watch()` has got. */
  recheck(target: HintTarget, path: string): void {
    this.#ofTarget.get(target)?.unchecked.add(path);
  }

  /** Whether the target may watch all these directories. If not, it must keep to OWN_FOLDERS_MAX, so that another target can fit. */
  admits(target: HintTarget, paths: ReadonlySet<string>): boolean {
    const fits =
      paths.size <= OWN_FOLDERS_MAX ||
      this.#folders.size + paths.difference(this.#folders).size <= this.#foldersMax;
    if (fits) this.#refused.delete(target);
    else this.#refused.add(target);
    return fits;
  }

  /**
   * Sets the directories that `target` gets hints for, and retries those that could not be watched before. A set that the last call
   * had too is not read again, so its changes need `recheck()`.
   */
  watch(target: HintTarget, wanted: readonly ReadonlySet<string>[]): void {
    const subscription = this.#ofTarget.getOrInsertComputed(target, newSubscription);
    const { paths, unchecked, wanted: before } = subscription;
    subscription.wanted = wanted;
    if (wanted !== before)
      for (const set of new Set(before).symmetricDifference(new Set(wanted)))
        for (const path of set) unchecked.add(path);
    if (unchecked.size === 0) return;
    const isWanted = (path: string) => wanted.some((set) => set.has(path));
    const { kept = [], dropped = [] } = Object.groupBy(unchecked, (path) =>
      isWanted(path) ? "kept" : "dropped",
    );
    for (const path of kept) {
      const isNew = !paths.has(path);
      const folder = this.#join(target, path);
      const isMissingEvents = folder.watch === undefined ? this.#start(folder) : isNew;
      if (isMissingEvents) target.hint({ kind: "names", path });
      if (folder.watch !== undefined) unchecked.delete(path);
    }
    for (const [at, path] of dropped.entries()) {
      this.#leave(target, path);
      if ((at + 1) % REMOVALS_PER_READ === 0) this.drain();
    }
  }

  /** Stops the hints about directories to `target`. */
  forget(target: HintTarget): void {
    // A rename that is read meanwhile makes it join another directory.
    const paths = this.#ofTarget.get(target)?.paths ?? new Set();
    while (paths.size > 0) {
      for (const path of paths) this.recheck(target, path);
      this.watch(target, []);
    }
    this.#ofTarget.delete(target);
  }

  /** Gives the directories of one target to another, which must have none. */
  transfer(from: HintTarget, to: HintTarget): void {
    const subscription = this.#ofTarget.get(from) ?? newSubscription();
    this.#ofTarget.delete(from);
    this.#ofTarget.set(to, subscription);
    for (const path of subscription.paths) this.#folders.get(path)?.targets.add(to).delete(from);
  }

  /** Whether the target gets a hint for each change of the names in these directories. */
  covers(target: HintTarget, paths: readonly string[], mounts: MountTable): boolean {
    const { version } = mounts;
    return paths.every((path) => {
      const folder = this.#folders.get(path);
      if (folder?.watch === undefined || !folder.targets.has(target)) return false;
      if (folder.coverage?.mounts !== version)
        folder.coverage = {
          isComplete: mounts.whyUnwatchable(path) === undefined,
          mounts: version,
        };
      return folder.coverage.isComplete;
    });
  }

  get #foldersMax(): number {
    return this.#options.watchedFoldersMax ?? watchedFoldersMax();
  }

  #join(target: HintTarget, path: string): Folder {
    const folder = this.#folders.getOrInsertComputed(path, () => ({ path, targets: new Set<HintTarget>() }));
    folder.targets.add(target);
    const subscription = this.#ofTarget.get(target);
    subscription?.paths.add(path);
    subscription?.unchecked.add(path);
    return folder;
  }

  #leave(target: HintTarget, path: string): void {
    const folder = this.#folders.get(path);
    const subscription = this.#ofTarget.get(target);
    subscription?.paths.delete(path);
    subscription?.unchecked.delete(path);
    if (folder?.targets.delete(target) !== true || folder.targets.size > 0) return;
    this.#stop(folder);
    this.#folders.delete(path);
  }

  /** Returns whether the directory has got a new watch. */
  #start(folder: Folder): boolean {
    const watch = this.#inotify?.watchNames(folder.path) ?? "failed";
    if (watch === folder.watch) {
      this.#watchAbove(folder);
      return false;
    }
    // The queue may still have events of the directory that was at the path.
    if (folder.watch !== undefined) this.drain();
    if (folder.watch !== undefined) this.#leftPath(folder);
    if (watch === "exhausted") this.files.makeRoom();
    if (typeof watch === "string") return false;
    folder.watch = watch;
    folder.watchedAtMs = this.#options.clock.wallMs();
    this.#foldersOf.getOrInsertComputed(watch, () => new Set()).add(folder);
    this.#watchAbove(folder);
    if (folder.targets.size > 1) notify(folder, { kind: "names", path: folder.path });
    return true;
  }

  /** Not needed if its targets get the hints about its parent. */
  #watchAbove(folder: Folder): void {
    if (folder.above !== undefined) return;
    if (this.#folders.get(dirname(folder.path))?.targets.isSupersetOf(folder.targets) === true) return;
    folder.above = [];
    for (let path = dirname(folder.path); path !== dirname(path); path = dirname(path)) {
      const watch = this.#inotify?.watchMove(path, { isParent: path === dirname(folder.path) });
      if (typeof watch !== "number") continue;
      folder.above.push(watch);
      this.#foldersBelow.getOrInsertComputed(watch, () => new Set()).add(folder);
    }
  }

  #stop(folder: Folder): void {
    for (const watch of folder.above ?? []) this.#release(this.#foldersBelow, watch, folder);
    folder.above = undefined;
    if (folder.watch !== undefined) this.#release(this.#foldersOf, folder.watch, folder);
    folder.watch = undefined;
    folder.coverage = undefined;
    for (const target of folder.targets) this.#ofTarget.get(target)?.unchecked.add(folder.path);
  }

  #watchFile(fd: number, ended: () => void): Started {
    const watch = this.#inotify?.watchOnce(fd) ?? "failed";
    if (typeof watch === "string") return watch;
    this.#filesOf.getOrInsertComputed(watch, () => new Set()).add(ended);
    return { close: () => this.#release(this.#filesOf, watch, ended) };
  }

  #release<User>(usersOf: Map<number, Set<User>>, watch: number, user: User): void {
    const users = usersOf.get(watch);
    if (users?.delete(user) !== true || users.size > 0) return;
    usersOf.delete(watch);
    if (!this.#foldersOf.has(watch) && !this.#foldersBelow.has(watch)) this.#inotify?.remove(watch);
  }

  readonly #onReadable = (): void => {
    const { clock } = this.#options;
    try {
      this.drain();
    } catch (error) {
      // koffi would swallow the exception, and never call this function again.
      queueMicrotask(() => {
        throw error;
      });
    }
    const second = Math.floor(clock.monotonicMs() / 1_000);
    if (second !== this.#wakeups.second) this.#wakeups = { second, count: 0 };
    if (++this.#wakeups.count <= FLOOD.wakeups) return;
    this.#inotify?.listen(undefined);
    void clock.sleep(FLOOD.pauseMs).then(() => this.#inotify?.listen(this.#onReadable));
  };

  /** A watch stays on its inode, which a mount or an unmount may take from its path. A mount point may also be a log. */
  #followMounts(points: readonly string[], mounts: MountTable): void {
    this.drain();
    const below = new Subtrees(points);
    const parents = new Set(points.map(dirname));
    for (const folder of this.#folders.values()) {
      const { path, watch } = folder;
      if (below.has(path)) {
        if (mounts.refusalBehind(path) === undefined) this.#start(folder);
        else this.#stop(folder);
      }
      if (folder.watch !== watch || parents.has(path)) notify(folder, { kind: "names", path });
    }
  }

  #handle(event: InotifyEvent): void {
    if (event.kind === "overflow") {
      this.overflows += 1;
      this.#warnOfOverflow();
      this.#endFileWatches();
      for (const target of this.#ofTarget.keys()) target.hint(event);
      return;
    }
    for (const folder of this.#foldersOf.get(event.watch) ?? []) {
      if (event.kind === "name") {
        const { change, isFolder, cookie, name } = event;
        const path = `${folder.path === "/" ? "" : folder.path}/${name}`;
        this.#followRename(folder, event);
        notify(folder, { kind: "name", path, change, isFolder, cookie });
        if (!isFolder && change !== "created") this.#unlinked(path);
      } else this.#leftPath(folder, { wasMoved: true });
    }
    if (event.kind === "name" && !event.isFolder) return;
    for (const folder of this.#foldersBelow.get(event.watch) ?? [])
      if (event.kind === "self" || removes(event, folder)) this.#leftPath(folder, { wasMoved: true });
    if (event.kind === "self") this.#endFileWatch(event.watch);
  }

  #warnOfOverflow(): void {
    const { clock, logger } = this.#options;
    if (clock.monotonicMs() < this.#nextWarningMs) return;
    this.#nextWarningMs = clock.monotonicMs() + OVERFLOW_WARNING_MS;
    logger.warn(
      { setting: "fs.inotify.max_queued_events" },
      "inotify queue overflowed, scanning all files; a short-lived file may have been missed",
    );
  }

  #leftPath(folder: Folder, { wasMoved = false } = {}): void {
    this.#stop(folder);
    notify(folder, {
      kind: "names",
      path: folder.path,
      watchedAtMs: wasMoved ? folder.watchedAtMs : undefined,
    });
  }

  /** A symlink's directory gets no event when the link goes, and its names would still be reported under the link's path. */
  #unlinked(path: string): void {
    const folder = this.#folders.get(path);
    // A new link may lead to the same directory, whose queued events must then still count.
    if (folder?.watch !== undefined && !mayExist(path)) this.#leftPath(folder);
  }

  /** The targets of a file's old directory join its new one, until their next `watch()`. */
  #followRename(folder: Folder, { change, cookie }: Extract<InotifyEvent, { kind: "name" }>): void {
    if (change === "moved-from") this.#renames = [{ cookie, folder }, ...this.#renames].slice(0, RENAMES_MAX);
    if (change !== "moved-to") return;
    for (const { cookie: first, folder: from } of this.#renames)
      if (first === cookie && from.watch !== folder.watch)
        for (const target of from.targets) this.#join(target, folder.path);
  }

  /** A watch that the kernel still has is used again by the next request for its file. */
  #endFileWatches(): void {
    for (const watch of this.#filesOf.keys()) this.#endFileWatch(watch);
  }

  #endFileWatch(watch: number): void {
    const listeners = this.#filesOf.get(watch);
    this.#filesOf.delete(watch);
    for (const ended of listeners ?? []) ended();
  }
}

function newSubscription(): Subscription {
  return { paths: new Set(), wanted: [], unchecked: new Set() };
}

/** Whether an event about a subdirectory of its parent shows that a directory was deleted or replaced. */
function removes({ change, name }: Extract<InotifyEvent, { kind: "name" }>, { path }: Folder): boolean {
  return (change === "deleted" || change === "moved-to") && name === basename(path);
}

function notify({ targets }: Folder, hint: Hint): void {
  for (const target of targets) target.hint(hint);
}
