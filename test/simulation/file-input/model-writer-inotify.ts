import type { Added, Cause, InotifyEvent, WriterInotify } from "../../../logagent/files/inotify.ts";
import type { Inode } from "./inode.ts";
import { real } from "./watched-fs.ts";
import type { DiskChange, World } from "./world.ts";

/** An agent's further inotify instances: for its closed rotated files, and for logs that a job may overwrite. */
export class ModelWriterInotify implements WriterInotify {
  readonly #world: World;
  readonly #watches = new Map<Inode, number>();
  readonly #queue: InotifyEvent[] = [];
  #onReadable: (() => void) | undefined;
  #lastWatch = 0;

  constructor(world: World) {
    this.#world = world;
    world.listeners.add(this.#onChange);
    world.useListeners.add(this.#push);
  }

  watchWriters(path: string): Added {
    const fd = /^\/proc\/self\/fd\/(\d+)$/.exec(path)?.[1];
    return fd === undefined ? this.#add(this.#world.at(path)) : this.watchReadersAndWriters(Number(fd));
  }

  watchReadersAndWriters(fd: number): Added {
    return this.#add(this.#world.byRealIno(real.fstatSync(fd, { bigint: true }).ino));
  }

  #add(inode: Inode | undefined): Added {
    if (inode === undefined) return "failed";
    const watch = this.#watches.get(inode) ?? ++this.#lastWatch;
    this.#watches.set(inode, watch);
    return watch;
  }

  remove(watch: number): void {
    for (const [inode, one] of this.#watches) if (one === watch) this.#watches.delete(inode);
  }

  read(): readonly InotifyEvent[] {
    for (const [inode, watch] of this.#watches)
      if (!this.#world.inodes.includes(inode)) this.#queue.push({ kind: "self", watch });
    return this.#queue.splice(0);
  }

  listen(onReadable: (() => void) | undefined): void {
    this.#onReadable = onReadable;
  }

  close(): void {
    this.#world.listeners.delete(this.#onChange);
    this.#world.useListeners.delete(this.#push);
  }

  wake(): void {
    if (this.#queue.length > 0) this.#onReadable?.();
  }

  readonly #onChange = ({ inode, from, to, isAttribute }: DiskChange): void => {
    if (inode !== undefined && (from ?? to ?? isAttribute) === undefined) this.#push(inode, "write");
  };

  readonly #push = (inode: Inode, cause: Cause): void => {
    const watch = this.#watches.get(inode);
    if (watch !== undefined) this.#queue.push({ kind: "self", watch, cause });
  };
}
