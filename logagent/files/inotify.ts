// inotify(7), called through libc. Node's `fs.watch` has no event mask, no rename cookie and no overflow event.
import { constants as fsConstants } from "node:fs";
import { constants } from "node:os";
import { O_CLOEXEC } from "./open.ts";
import { pollReadable } from "./readable.ts";

export type NameChange = "created" | "deleted" | "moved-from" | "moved-to";

/** `close` is that of a writer. */
export type Cause = "open" | "read" | "write" | "close" | "close-read-only";

export type InotifyEvent =
  | {
      readonly kind: "name";
      readonly watch: number;
      readonly change: NameChange;
      readonly name: string;
      readonly isFolder: boolean;
      /** The same for both halves of a rename. */
      readonly cookie: number;
    }
  /** The watched file has changed, or the watched directory has left its path. */
  | { readonly kind: "self"; readonly watch: number; readonly cause?: Cause }
  /** The kernel's queue was full, so events of any watch are missing here. */
  | { readonly kind: "overflow" };

/** A watch descriptor, or why there is none. An inode has the same descriptor under all its paths. */
export type Added = number | "exhausted" | "failed";

export interface Inotify {
  /** Reports each name that is added to or removed from a directory, and no writes. */
  watchNames(folder: string): Added;
  /**
   * Reports when a directory is renamed, besides what an existing watch of it reports. With `isParent`, it also reports the names
   * that are removed or replaced in it: a deleted directory raises no event of its own while one of its files is open.
   */
  watchMove(folder: string, options: { readonly isParent: boolean }): Added;
  /** Reports the next write, truncation or rename of an open file, and then ends. It outlasts a `touch`, a `chmod` and a deletion. */
  watchOnce(fd: number): Added;
  remove(watch: number): void;
  /** Takes all queued events, oldest first. */
  read(): readonly InotifyEvent[];
  /** Sets the function to call while events are queued. Without one, they wait in the kernel. */
  listen(onReadable: (() => void) | undefined): void;
  close(): void;
}

/** Needs an instance of its own, because an inode has only one watch in each. */
export interface WriterInotify extends Pick<Inotify, "remove" | "read" | "listen" | "close"> {
  /** Reports each open, write and close of a file. It outlasts renames, and a deletion until the last program closes the file. */
  watchWriters(path: string): Added;
  /** Reports the same for an open file, and its reads too. */
  watchReadersAndWriters(fd: number): Added;
}

const IN = {
  ACCESS: 0x1,
  MODIFY: 0x2,
  CLOSE_WRITE: 0x8,
  CLOSE_NOWRITE: 0x10,
  OPEN: 0x20,
  MOVED_FROM: 0x40,
  MOVED_TO: 0x80,
  CREATE: 0x100,
  DELETE: 0x200,
  MOVE_SELF: 0x800,
  Q_OVERFLOW: 0x4000,
  ONLYDIR: 0x1000000,
  MASK_ADD: 0x20000000,
  ISDIR: 0x40000000,
  ONESHOT: 0x80000000,
} as const;
const CHANGES: ReadonlyMap<number, NameChange> = new Map([
  [IN.CREATE, "created"],
  [IN.DELETE, "deleted"],
  [IN.MOVED_FROM, "moved-from"],
  [IN.MOVED_TO, "moved-to"],
]);
const CAUSES: ReadonlyMap<number, Cause> = new Map([
  [IN.OPEN, "open"],
  [IN.ACCESS, "read"],
  [IN.MODIFY, "write"],
  [IN.CLOSE_WRITE, "close"],
  [IN.CLOSE_NOWRITE, "close-read-only"],
]);
const WRITERS = IN.OPEN | IN.MODIFY | IN.CLOSE_WRITE | IN.CLOSE_NOWRITE;
const NAMES = IN.CREATE | IN.DELETE | IN.MOVED_FROM | IN.MOVED_TO;

/** `struct inotify_event` without its name. */
const HEADER_BYTES = 16;
const EVENT_BYTES_MAX = HEADER_BYTES + 256;
const BUFFER_BYTES = 16 * 1024;

/** Rejects if `koffi` doesn't load, or the user has no inotify instance left. */
export async function openInotify(): Promise<Inotify & WriterInotify> {
  const { default: koffi } = await import("koffi");
  const libc = koffi.load("libc.so.6");
  const addWatch = libc.func("int inotify_add_watch(int, const char *, uint32_t)");
  const removeWatch = libc.func("int inotify_rm_watch(int, int)");
  // `readSync` would throw for an empty queue, which costs more than the call.
  const read = libc.func("long read(int, void *, size_t)");
  const fd: number = libc.func("int inotify_init1(int)")(fsConstants.O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) throw new Error(`inotify_init1 failed with errno ${koffi.errno()}`);
  const buffer = Buffer.allocUnsafeSlow(BUFFER_BYTES);
  const poll = pollReadable(koffi, fd);

  function add(path: string, mask: number): Added {
    const watch: number = addWatch(fd, path, mask >>> 0);
    if (watch >= 0) return watch;
    return koffi.errno() === constants.errno.ENOSPC ? "exhausted" : "failed";
  }

  return {
    watchNames: (folder) => add(folder, NAMES | IN.MOVE_SELF | IN.ONLYDIR),
    watchMove: (folder, { isParent }) =>
      add(folder, IN.MOVE_SELF | IN.ONLYDIR | IN.MASK_ADD | (isParent ? IN.DELETE | IN.MOVED_TO : 0)),
    watchOnce: (file) => add(`/proc/self/fd/${file}`, IN.MODIFY | IN.MOVE_SELF | IN.ONESHOT),
    watchWriters: (path) => add(path, WRITERS),
    watchReadersAndWriters: (file) => add(`/proc/self/fd/${file}`, WRITERS | IN.ACCESS),
    remove: (watch) => void removeWatch(fd, watch),
    read() {
      const events: InotifyEvent[] = [];
      for (let length = BUFFER_BYTES; length > BUFFER_BYTES - EVENT_BYTES_MAX;) {
        length = read(fd, buffer, BUFFER_BYTES);
        for (let at = 0; at < length; at += HEADER_BYTES + buffer.readUInt32LE(at + 12))
          events.push(eventAt(buffer, at));
      }
      return events;
    },
    listen: poll.listen,
    close() {
      poll.close();
      libc.func("int close(int)")(fd);
    },
  };
}

/** The kernel also ends each watch with an event, as after a deletion or an unmount. That one is `self`. */
function eventAt(bytes: Buffer, at: number): InotifyEvent {
  const watch = bytes.readInt32LE(at);
  const mask = bytes.readUInt32LE(at + 4);
  if ((mask & IN.Q_OVERFLOW) !== 0) return { kind: "overflow" };
  const cause = CAUSES.get(mask);
  if (cause !== undefined) return { kind: "self", watch, cause };
  const change = CHANGES.get(mask & NAMES);
  if (change === undefined) return { kind: "self", watch };
  const name = bytes.toString("utf8", at + HEADER_BYTES, bytes.indexOf(0, at + HEADER_BYTES));
  return {
    kind: "name",
    watch,
    change,
    name,
    isFolder: (mask & IN.ISDIR) !== 0,
    cookie: bytes.readUInt32LE(at + 8),
  };
}
