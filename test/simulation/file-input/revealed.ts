import type { Content } from "./content.ts";
import type { Inode } from "./inode.ts";

/** An agent that has polled for this long has handled an event, and saved the result. */
const HANDLED_AFTER_MS = 4_000;

interface Revealed {
  /** Both halves of each of its renames were queued too. */
  isFollowed: boolean;
  polledMs: number;
}

/** The logs whose creation inotify has queued for a running task. The oracle excuses none of them as unseen. */
export class RevealedFiles {
  /** The inotify instance of the running agent. A frozen agent has one too. */
  reader: object | undefined;
  readonly #files = new Map<Inode, Revealed>();

  /** No name event shows a truncation. */
  has(content: Content): boolean {
    return this.#files.has(content.inode) && !content.isTruncated;
  }

  /** Whether the events lead to its current name. */
  isFollowed(content: Content): boolean {
    return this.has(content) && this.#files.get(content.inode)?.isFollowed === true;
  }

  named(
    inode: Inode,
    event: { readonly by: object; readonly isRename: boolean; readonly isQueued: boolean },
  ): void {
    if (event.by !== this.reader) return;
    const known = this.#files.get(inode);
    // A copy or the target of a symlink also has its log's path among its past paths.
    const isNewLog = !event.isRename && inode.pastPaths.size === 1;
    if (known !== undefined) known.isFollowed &&= event.isQueued;
    else if (isNewLog && event.isQueued) this.#files.set(inode, { isFollowed: true, polledMs: 0 });
  }

  polled(elapsedMs: number): void {
    for (const file of this.#files.values()) file.polledMs += elapsedMs;
  }

  /** A task that stops must account for its events, but gets no later ones. */
  taskEnded(): void {
    for (const file of this.#files.values()) file.isFollowed = false;
  }

  /** The agent has crashed, or the queue has overflowed. */
  interrupted(): void {
    this.taskEnded();
    for (const [inode, file] of this.#files) if (file.polledMs < HANDLED_AFTER_MS) this.#files.delete(inode);
  }

  /** The agent has lost what it had saved. */
  clear(): void {
    this.#files.clear();
  }
}
