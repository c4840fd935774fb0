import { basename, dirname } from "node:path";
import type { Added, Inotify, InotifyEvent } from "../../../logagent/files/inotify.ts";
import type { Inode } from "./inode.ts";
import type { RevealedFiles } from "./revealed.ts";
import type { InotifySettings } from "./scenario.ts";
import { real } from "./watched-fs.ts";
import type { DiskChange, World } from "./world.ts";

/** One agent's inotify instance on the simulated disk. As in the kernel, an event is queued at once, and only the wakeup is late. */
export class ModelInotify implements Inotify {
  readonly settings: InotifySettings;
  readonly #world: World;
  readonly #revealed: RevealedFiles;
  /** By directory or file. */
  readonly #watches = new Map<string | Inode, number>();
  readonly #queue: InotifyEvent[] = [];
  #onReadable: (() => void) | undefined;
  #lastWatch = 0;
  #lastCookie = 0;

  constructor(world: World, revealed: RevealedFiles, settings: InotifySettings) {
    this.settings = settings;
    this.#world = world;
    this.#revealed = revealed;
    world.listeners.add(this.#onChange);
  }

  watchNames(folder: string): Added {
    return real.existsSync(folder) ? this.#add(folder) : "failed";
  }

  /** No step renames a directory above the logs. */
  watchMove(): Added {
    return "failed";
  }

  watchOnce(fd: number): Added {
    const inode = this.#world.byRealIno(real.fstatSync(fd, { bigint: true }).ino);
    return inode === undefined ? "failed" : this.#add(inode);
  }

  remove(watch: number): void {
    for (const [watched, one] of this.#watches) if (one === watch) this.#end(watched);
  }

  read(): readonly InotifyEvent[] {
    return this.#queue.splice(0);
  }

  listen(onReadable: (() => void) | undefined): void {
    this.#onReadable = onReadable;
  }

  close(): void {
    this.#world.listeners.delete(this.#onChange);
  }

  /** Returns whether there were events. */
  wake(): boolean {
    const hasEvents = this.#queue.length > 0;
    if (hasEvents) this.#onReadable?.();
    return hasEvents;
  }

  taskEnded(): void {
    this.#revealed.taskEnded();
  }

  readonly #onChange = ({ inode, from, to, isFolder = false, isAttribute }: DiskChange): void => {
    const isRename = from !== undefined && to !== undefined;
    const cookie = isRename ? ++this.#lastCookie : 0;
    const halves = [
      [from, isRename ? "moved-from" : "deleted"],
      [to, isRename ? "moved-to" : "created"],
    ] as const;
    const queued = halves.map(([path, change]) => {
      if (path === undefined) return true;
      const watch = this.#watches.get(dirname(path));
      return (
        watch !== undefined &&
        this.#push({ kind: "name", watch, change, name: basename(path), isFolder, cookie })
      );
    });
    if (isFolder && from !== undefined) this.#end(from);
    if (inode === undefined) return;
    if (to !== undefined)
      this.#revealed.named(inode, { by: this, isRename, isQueued: !queued.includes(false) });
    if (isAttribute !== true) this.#end(inode);
  };

  #add(watched: string | Inode): number {
    const watch = this.#watches.get(watched) ?? ++this.#lastWatch;
    this.#watches.set(watched, watch);
    return watch;
  }

  #end(watched: string | Inode): void {
    const watch = this.#watches.get(watched);
    this.#watches.delete(watched);
    if (watch !== undefined) this.#push({ kind: "self", watch });
  }

  #push(event: InotifyEvent): boolean {
    const hasRoom = this.#queue.length < (this.settings.queueMax ?? Number.POSITIVE_INFINITY);
    if (hasRoom) this.#queue.push(event);
    else if (this.#queue.at(-1)?.kind !== "overflow") {
      this.#queue.push({ kind: "overflow" });
      this.#revealed.interrupted();
    }
    return hasRoom;
  }
}
