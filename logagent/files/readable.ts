// Waits in Node's event loop for a descriptor that libc has opened.

export interface ReadablePoll {
  /** Sets the function to call while the descriptor is readable. It doesn't keep the process alive. */
  listen(onReadable: (() => void) | undefined): void;
  close(): void;
}

const open = new Set<ReadablePoll>();

export function pollReadable(koffi: typeof import("koffi").default, fd: number): ReadablePoll {
  const handle = koffi.node.poll(fd, { readable: true }, () => undefined);
  handle.stop();
  handle.unref();
  const poll: ReadablePoll = {
    listen(onReadable) {
      if (onReadable === undefined) return handle.stop();
      handle.start({ readable: true }, () => {
        // Node continues promises only after its own callbacks. Without this one, they would wait for the next timer.
        setImmediate(() => undefined);
        onReadable();
      });
    },
    close() {
      handle.close();
      open.delete(poll);
      if (open.size === 0) process.off("exit", stopAll);
    },
  };
  if (open.size === 0) process.on("exit", stopAll);
  open.add(poll);
  return poll;
}

/** Node runs the event loop once more while it exits, and koffi aborts the process if it then has a function to call. */
function stopAll(): void {
  for (const poll of open) poll.listen(undefined);
}
