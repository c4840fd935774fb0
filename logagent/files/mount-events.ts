// inotify has no event for a mount. The kernel wakes those who poll the mount table instead: see proc_pid_mounts(5).
import { closeSync, openSync } from "node:fs";
import type { Clock } from "../../base/async/clock.ts";
import { changedMountPoints, MOUNT_INFO, type MountTable } from "./mounts.ts";
import { O_CLOEXEC } from "./open.ts";
import { pollReadable } from "./readable.ts";

/** A Kubernetes node has many mounts, and changes several for each pod. So the table is reread at most this often. */
const PAUSE_MS = 100;

/** koffi polls only for readability, and the table is always readable. So an edge-triggered epoll instance stands in between. */
const EPOLL = { CTL_ADD: 1, IN: 0x1, ET: 0x80000000 } as const;
/** `struct epoll_event` starts with its mask, and is no larger on x64 or arm64. */
const EVENT_BYTES = 16;

/**
 * Rereads `mounts` after each mount and unmount, and passes the changed mount points to `onChange`. Rejects if `koffi` doesn't load,
 * or the table can't be polled.
 */
export async function watchMounts(
  { mounts, clock }: { readonly mounts: MountTable; readonly clock: Clock },
  onChange: (points: readonly string[]) => void,
): Promise<Disposable> {
  const { default: koffi } = await import("koffi");
  const libc = koffi.load("libc.so.6");
  const wait = libc.func("int epoll_wait(int, void *, int, int)");
  using opened = new DisposableStack();
  const table = opened.adopt(openSync(MOUNT_INFO, "r"), closeSync);
  const epoll: number = libc.func("int epoll_create1(int)")(O_CLOEXEC);
  if (epoll < 0) throw new Error(`epoll_create1 failed with errno ${koffi.errno()}`);
  opened.defer(() => libc.func("int close(int)")(epoll));
  const event = Buffer.alloc(EVENT_BYTES);
  event.writeUInt32LE(EPOLL.IN + EPOLL.ET);
  if (libc.func("int epoll_ctl(int, int, int, void *)")(epoll, EPOLL.CTL_ADD, table, event) < 0)
    throw new Error(`epoll_ctl failed with errno ${koffi.errno()}`);
  // The table is readable from the start, which counts as an edge.
  wait(epoll, event, 1, 0);
  let text = mounts.reread();
  const poll = pollReadable(koffi, epoll);
  opened.defer(() => poll.close());
  poll.listen(onReadable);
  const resources = opened.move();

  /** It is async, because koffi would swallow an exception. */
  async function onReadable(): Promise<void> {
    poll.listen(undefined);
    wait(epoll, event, 1, 0);
    const before = text;
    text = mounts.reread();
    onChange(changedMountPoints(before, text));
    await clock.sleep(PAUSE_MS);
    if (!resources.disposed) poll.listen(onReadable);
  }

  return resources;
}
