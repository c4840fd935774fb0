/** A file that is still busy after this time gives its descriptor to the file that has waited longest. */
export const TURN_MS = 2_000;
/** With thousands of open files, a turn lasts this long per file. Otherwise files would be closed before their first read. */
export const TURN_PER_FILE_MS = 2;
/** At most this many files are asked to close at once. Idle files do not count, because closing them costs nothing. */
export const LEAVING_AT_ONCE_MAX = 256;
/** The minimum time between two searches for open files that can be closed. */
export const ROOM_INTERVAL_MS = 250;
/** A waiting file asks again at each scan. If it has not asked for this long, it is skipped but keeps its place. */
export const ASKED_AGAIN_MS = 30_000;
/** The limit stays lower for this long after the kernel has run out of descriptors. */
export const EXHAUSTED_MS = 10_000;
/** This fraction of the open files is then closed, to leave descriptors for sockets, checkpoints and directories. */
const SPARE_FRACTION = 0.1;
/** This fraction of the limit is set aside for small tasks while files take turns. Their short-lived logs can't wait behind thousands. */
const SET_ASIDE_FRACTION = 1 / 16;
/** With under this fraction of the limit left, deleted files don't stay open for their whole minute. */
const NEAR_LIMIT_FRACTION = 1 / 16;
/** They stay open for at least this long after their last write. */
const SILENT_MS = 10_000;

/** The cost of closing an open file. Times are monotonic milliseconds. */
export type CloseCost =
  /** Closing loses nothing: the file is at its path, fully read and acknowledged. `sinceMs`: when it last grew. */
  | { readonly kind: "idle"; readonly sinceMs: number }
  /** The file is rotated and drained. Only a search would find late writes. `sinceMs`: when it was last drained. */
  | { readonly kind: "lingering"; readonly sinceMs: number }
  /** Closing loses the read position. The file is at its path, so it is found again. `sinceMs`: when it was opened. */
  | { readonly kind: "busy"; readonly sinceMs: number }
  /** Closing may lose bytes, because the file may not be found again. */
  | { readonly kind: "bound" };

const CLOSE_ORDER = { idle: 0, lingering: 1, busy: 2 } as const;

/** A file that takes up a descriptor. */
export interface DescriptorHolder {
  /** Unique among all files. */
  readonly key: string;
  readonly closeCost: CloseCost;
  readonly isDeleted?: boolean;
  /** Set when the file must be closed as soon as possible. Its task closes it. */
  givesWaySinceMs: number | undefined;
}

interface Task {
  readonly linkedCount: number;
}

interface Waiter {
  askedAtMs: number;
  /** When a descriptor was reserved for it. */
  grantedAtMs: number | undefined;
}

/**
 * Decides which files of an agent are open when not all can be. Closed files with data to ship wait in one queue for all
 * tasks, and open files are closed to make room for them. This class only decides: each task closes its own files.
 */
export class DescriptorLimit {
  /** The configured limit. */
  readonly limitMax: number;
  readonly #isShared: () => boolean;
  readonly #open = new Set<DescriptorHolder>();
  /** The open files that use the descriptors which are set aside. They take no turns. */
  readonly #ofSmallTasks = new Map<DescriptorHolder, Task>();
  /** By file key, in order of arrival. */
  readonly #queue = new Map<string, Waiter>();
  #limit: number;
  #loweredAtMs: number | undefined;
  #roomAtMs = Number.NEGATIVE_INFINITY;
  #granted = 0;
  /** The files that were opened without a turn since the last `makeRoom`, and left few descriptors. */
  #openedNearLimit = 0;
  /** Every waiter has a reserved descriptor, so a new request can skip the queue. */
  #areAllServed = true;
  #hasWarned = false;

  /** Nothing is set aside unless `isShared` says that there are several tasks. */
  constructor(limit: number, isShared: () => boolean = () => false) {
    this.#isShared = isShared;
    this.limitMax = limit;
    this.#limit = limit;
  }

  /** Files that may be open now. */
  get limit(): number {
    return this.#limit;
  }

  get inUse(): number {
    return this.#open.size;
  }

  /** Descriptors that are not in use, granted or set aside. */
  get free(): number {
    return this.#limit - this.#open.size - this.#granted - this.#keptFree;
  }

  get waiting(): number {
    return this.#queue.size;
  }

  /** Whether this many files can be opened without waiting. */
  hasRoomFor(files: number): boolean {
    return this.#open.size + files <= this.#limit && this.#queue.size === 0;
  }

  /** Whether a file may be opened without a turn. Its task is about to open `wanted` files, including this one. */
  admits(task: Task, wanted: number): boolean {
    if (this.#mayUseAside(task)) return this.#open.size + this.#granted < this.#limit;
    const allFit = this.hasRoomFor(wanted);
    return allFit || this.hasRoomFor(this.#unusedAside + 1);
  }

  /** Call this before a task opens files. One that has grown gives back what is set aside. */
  review(task: Task): void {
    if (task.linkedCount <= this.#aside) return;
    for (const [file, owner] of this.#ofSmallTasks) if (owner === task) this.#ofSmallTasks.delete(file);
  }

  /** Returns true only once: the first time that files have to wait. */
  takeFirstWait(): boolean {
    if (this.#hasWarned || this.#queue.size === 0) return false;
    this.#hasWarned = true;
    return true;
  }

  /** Whether the file may be opened now. It keeps its place in the queue until it is opened or withdrawn. */
  mayOpen(key: string, nowMs: number): boolean {
    const waiter = this.#queue.get(key) ?? { askedAtMs: nowMs, grantedAtMs: undefined };
    waiter.askedAtMs = nowMs;
    this.#queue.set(key, waiter);
    if (waiter.grantedAtMs === undefined)
      this.#grant(this.#areAllServed ? [waiter] : this.#queue.values(), nowMs);
    return waiter.grantedAtMs !== undefined;
  }

  /** Removes a file from the queue. */
  withdraw(key: string): void {
    if (this.#queue.get(key)?.grantedAtMs !== undefined) this.#granted -= 1;
    this.#queue.delete(key);
  }

  /** Call this when a file was opened. */
  add(file: DescriptorHolder): void {
    this.withdraw(file.key);
    this.#open.add(file);
  }

  /** Counts a descriptor that can't give way, until the result is disposed. */
  claim(): Disposable {
    const holder = { key: "", closeCost: { kind: "bound" }, givesWaySinceMs: undefined } as const;
    this.#open.add(holder);
    return { [Symbol.dispose]: () => this.delete(holder) };
  }

  /** Call this after `add`, when a task has opened the file. The file of a small task takes no turns. */
  assign(file: DescriptorHolder, task: Task): void {
    if (this.#mayUseAside(task)) this.#ofSmallTasks.set(file, task);
    if (this.#queue.size === 0 && this.free < Math.floor(this.#limit * NEAR_LIMIT_FRACTION))
      this.#openedNearLimit += 1;
  }

  /** Call this when a file was closed. */
  delete(file: DescriptorHolder): void {
    this.#open.delete(file);
    this.#ofSmallTasks.delete(file);
  }

  /** Call this on EMFILE or ENFILE. It lowers the limit below the number of open files. */
  exhausted(nowMs: number): void {
    if (this.#loweredAtMs !== undefined && nowMs - this.#loweredAtMs < ROOM_INTERVAL_MS) return;
    this.#loweredAtMs = nowMs;
    this.#limit = Math.max(1, Math.floor(this.#open.size * (1 - SPARE_FRACTION)));
  }

  /** Asks open files to close for those that wait. Call it often. */
  makeRoom(nowMs: number): void {
    if (nowMs - this.#roomAtMs < ROOM_INTERVAL_MS) return;
    this.#roomAtMs = nowMs;
    if (this.#loweredAtMs !== undefined && nowMs - this.#loweredAtMs >= EXHAUSTED_MS) {
      this.#loweredAtMs = undefined;
      this.#limit = this.limitMax;
    }
    for (const file of this.#ofSmallTasks.keys()) if (file.isDeleted) this.#ofSmallTasks.delete(file);
    this.#closeAhead(this.#openedNearLimit, nowMs);
    this.#openedNearLimit = 0;
    if (this.#queue.size === 0 && this.#open.size <= this.#limit) return;
    this.#revokeStaleGrants(nowMs);
    if (this.#ofSmallTasks.size > this.#aside) this.#ofSmallTasks.clear();
    let count = this.#open.size + this.#keptFree - this.#limit;
    for (const waiter of this.#queue.values()) if (isAsking(waiter, nowMs)) count += 1;
    // A file that was told to close no longer counts if it takes too long.
    for (const { givesWaySinceMs } of this.#open) {
      if (givesWaySinceMs !== undefined && nowMs - givesWaySinceMs < TURN_MS) count -= 1;
    }
    const turnMs = Math.max(TURN_MS, this.#open.size * TURN_PER_FILE_MS);
    let others = 0;
    for (const file of filesToClose(this.#staying, { count, nowMs, turnMs })) {
      if (file.closeCost.kind !== "idle") others += 1;
      if (others > LEAVING_AT_ONCE_MAX) return;
      file.givesWaySinceMs = nowMs;
    }
  }

  /**
   * A new file may not outlive a wait for its turn. So each one that opens near the limit makes room for the next: a silent deleted
   * file closes, or an idle one if files have had to take turns before.
   */
  #closeAhead(count: number, nowMs: number): void {
    if (count === 0) return;
    const mayClose = ({ closeCost, isDeleted }: DescriptorHolder) =>
      closeCost.kind === "lingering"
        ? isDeleted === true && nowMs - closeCost.sinceMs >= SILENT_MS
        : closeCost.kind === "idle" && this.#hasWarned;
    for (const file of filesToClose(this.#staying.filter(mayClose), { count, nowMs }))
      file.givesWaySinceMs = nowMs;
  }

  /** The open files that can be asked to close. */
  get #staying(): readonly DescriptorHolder[] {
    return [...this.#open].filter(
      (file) => file.givesWaySinceMs === undefined && !this.#ofSmallTasks.has(file),
    );
  }

  get #aside(): number {
    return this.#isShared() ? Math.floor(this.#limit * SET_ASIDE_FRACTION) : 0;
  }

  get #unusedAside(): number {
    return Math.max(0, this.#aside - this.#ofSmallTasks.size);
  }

  /** While all files fit, any task may use all descriptors. */
  get #keptFree(): number {
    return this.#queue.size === 0 ? 0 : this.#unusedAside;
  }

  #mayUseAside({ linkedCount }: Task): boolean {
    return linkedCount <= this.#aside && this.#unusedAside > 0;
  }

  #grant(waiters: Iterable<Waiter>, nowMs: number): void {
    this.#areAllServed = false;
    // Check before iterating: even the first step of a Map iterator skips over all deleted entries.
    if (this.free <= 0) return;
    for (const waiter of waiters) {
      if (this.free <= 0) return;
      if (waiter.grantedAtMs !== undefined || !isAsking(waiter, nowMs)) continue;
      waiter.grantedAtMs = nowMs;
      this.#granted += 1;
    }
    this.#areAllServed = true;
  }

  /** Frees the descriptors that are reserved for files that have stopped asking. */
  #revokeStaleGrants(nowMs: number): void {
    for (const waiter of this.#queue.values()) {
      if (waiter.grantedAtMs === undefined || isAsking(waiter, nowMs)) continue;
      waiter.grantedAtMs = undefined;
      this.#granted -= 1;
    }
  }
}

/**
 * Picks the files to close: idle files first, then lingering rotated files, then busy files that have had their turn.
 * Within each group, the file that has been in that state longest comes first.
 */
export function filesToClose<File extends Pick<DescriptorHolder, "closeCost">>(
  files: Iterable<File>,
  {
    count,
    nowMs,
    turnMs = TURN_MS,
  }: { readonly count: number; readonly turnMs?: number; readonly nowMs: number },
): File[] {
  if (count <= 0) return [];
  const leaving = [...files].flatMap((file) => {
    const { closeCost } = file;
    if (closeCost.kind === "bound" || (closeCost.kind === "busy" && closeCost.sinceMs > nowMs - turnMs))
      return [];
    return [{ file, rank: CLOSE_ORDER[closeCost.kind], sinceMs: closeCost.sinceMs }];
  });
  leaving.sort((a, b) => a.rank - b.rank || a.sinceMs - b.sinceMs);
  return leaving.slice(0, count).map(({ file }) => file);
}

function isAsking({ askedAtMs }: Waiter, nowMs: number): boolean {
  return nowMs - askedAtMs <= ASKED_AGAIN_MS;
}
