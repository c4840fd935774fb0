// Which files have had a change that no agent could observe. The agent may report a possible loss for them, and with at-least-once
// delivery it may ship their lines again. Every other history is ordinary, whether an agent runs or not.
import type { Content } from "./content.ts";
import { DEFAULT_LOG } from "./file-operations.ts";
import type { Inode } from "./inode.ts";
import type { FileOperation } from "./scenario.ts";
import { real } from "./watched-fs.ts";
import type { World } from "./world.ts";

/** What logrotate, the kubelet and logging libraries don't do. */
export const UNUSUAL_OPERATIONS: ReadonlySet<string> = new Set<FileOperation["op"]>([
  "truncate",
  "delete",
  "link",
  "rename",
  "move back",
  "append to foreign",
  "fail reads",
]);

/**
 * A change creates, renames, truncates or deletes a file. One change between two polls shows on the disk, and so does any series of
 * ordinary ones. A log's changes are unobserved if:
 *
 * - there are several between two polls, and one is unusual, or the file times can't order them;
 * - there are several, and the last file that an agent saw at the path is deleted, so that nothing shows where they began;
 * - another file gets an unknown name while the path is empty, so that it may have been there;
 * - a file is truncated and refilled at once, or is touched, which looks the same;
 * - one of the log's files is unreadable, which hides what is written to it.
 *
 * They concern the contents that have changed or have been at the log's path since the last poll, and the one that was there then.
 * The log's other files, older and newer, stay ordinary.
 */
export class UnobservedChanges {
  readonly #world: World;
  /** Originals only. */
  readonly #concerned = new Set<Content>();
  /** The logs with an unobserved change since their last poll. */
  readonly #logs = new Set<string>();
  /** By log: the contents that have changed, or have been at its path, since the last poll. */
  readonly #involved = new Map<string, Set<Content>>();
  /** By log: whether each change since the last poll was unusual. */
  readonly #sincePoll = new Map<string, boolean[]>();
  /** By log: the last file that an agent saw at its path. */
  readonly #lastPolled = new Map<string, Inode>();
  /** The last size of each content without preallocated zeros. */
  readonly #sizes = new Map<Content, number>();
  #states: ReadonlyMap<Inode, FileState>;

  constructor(world: World) {
    this.#world = world;
    this.#states = statesOf(world);
  }

  affects({ original }: Content): boolean {
    return this.#concerned.has(original);
  }

  /** Call after each file operation. `hasUsableTimes`: files have creation times, and the clock has not jumped. */
  changed(operation: FileOperation, { hasUsableTimes }: { readonly hasUsableTimes: boolean }): void {
    const world = this.#world;
    const { op } = operation;
    const isRefilled =
      (op === "truncate" && (operation.refill ?? 0) > 0) ||
      ((op === "truncate" || op === "copytruncate") && operation.repeat === true);
    const isUnknownName = op === "rename" || op === "append to foreign";
    const [before, after] = [this.#states, statesOf(world)];
    this.#states = after;
    this.#noteTouches(operation);
    const changed = [...before.keys(), ...after.keys()].filter(
      (one) => before.get(one)?.key !== after.get(one)?.key,
    );
    for (const log of world.logs) {
      // Another program's file could be a rotated file of any log.
      const isOfLog = ({ pastPaths, content }: Inode) => pastPaths.has(log) || content.kind === "foreign";
      const unreadable = world.inodes.filter((one) => one.pastPaths.has(log) && one.badRange !== undefined);
      if (unreadable.length > 0) this.#logs.add(log);
      const involved = this.#involved.getOrInsertComputed(log, () => new Set());
      for (const inode of [...changed.filter(isOfLog), ...unreadable, world.at(log) ?? []].flat()) {
        involved.add(inode.content);
        involved.add(before.get(inode)?.content ?? inode.content);
      }
      const wasLeft = this.#lastPolled.has(log) && world.at(log) === undefined;
      if (isUnknownName && wasLeft && !changed.some(({ pastPaths }) => pastPaths.has(log)))
        this.#logs.add(log);
      if (op === "touch" && log === world.path(operation.log ?? DEFAULT_LOG)) this.#logs.add(log);
      if (!changed.some(isOfLog)) continue;
      const changes = [...(this.#sincePoll.get(log) ?? []), UNUSUAL_OPERATIONS.has(op) || !hasUsableTimes];
      this.#sincePoll.set(log, changes);
      const last = this.#lastPolled.get(log)?.content;
      const isDropped = last !== undefined && !this.#hasCopy(last);
      const isSeries = changes.length > 1 && (changes.includes(true) || isDropped);
      if (isSeries || isRefilled) this.#logs.add(log);
    }
    for (const log of this.#logs)
      for (const { original } of this.#involved.get(log) ?? []) this.#concerned.add(original);
  }

  /** Call after a poll during which no file changed. It counts for a log unless it was too short to find the file at the path. */
  polled(isSeen: (content: Content) => boolean): void {
    for (const log of this.#world.logs) {
      const live = this.#world.at(log);
      if (live !== undefined && !isSeen(live.content)) continue;
      this.#sincePoll.delete(log);
      if (live !== undefined) this.#lastPolled.set(log, live);
      const isUnreadable = this.#world.inodes.some(
        (one) => one.pastPaths.has(log) && one.badRange !== undefined,
      );
      if (isUnreadable) continue;
      this.#logs.delete(log);
      this.#involved.set(log, new Set([this.#lastPolled.get(log)?.content ?? []].flat()));
    }
  }

  /** Removing preallocated zeros is only a touch if the text has not grown since the file last had none. */
  #noteTouches(operation: FileOperation): void {
    const world = this.#world;
    const isTrim = operation.op === "preallocate" && operation.blocks === 0;
    for (const log of world.logs) {
      const content = world.at(log)?.content;
      if (content === undefined || real.statSync(log).size !== content.size) continue;
      const isTrimmed = isTrim && log === world.path(operation.log ?? DEFAULT_LOG);
      if (isTrimmed && this.#sizes.get(content) === content.size) this.#logs.add(log);
      this.#sizes.set(content, content.size);
    }
  }

  /** Whether the content still exists, plain or compressed. */
  #hasCopy(content: Content): boolean {
    return this.#world.contents.some((one) => one.original === content.original && one.exists);
  }
}

interface FileState {
  readonly content: Content;
  /** Differs after a change. */
  readonly key: string;
}

function statesOf({ inodes }: World): ReadonlyMap<Inode, FileState> {
  const named = inodes.filter(({ paths }) => paths.size > 0);
  return new Map(
    named.map((inode) => [
      inode,
      { content: inode.content, key: `${inode.content.number} ${[...inode.paths]}` },
    ]),
  );
}
