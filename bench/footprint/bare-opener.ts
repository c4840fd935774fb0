import { closeSync, fstatSync, openSync, readdirSync, readlinkSync, readSync, statSync } from "node:fs";
import { join } from "node:path";

/**
 * The agent's system calls per file for 50,000 new files, as counted by `strace -c`. The repeated calls guard against a
 * concurrent rotation, truncation or link. A file that has to wait for a descriptor is opened twice.
 */
const CALLS_PER_FILE = { open: 1.67, stat: 1.67, fstat: 5.3, readlink: 2.3, read: 4 };

/** Returns the seconds that these system calls alone take from Node, for the files in a folder. */
export function measureBareOpens(folder: string): number {
  const bytes = Buffer.allocUnsafe(4096);
  const beganAtMs = performance.now();
  for (const [file, name] of readdirSync(folder).entries()) {
    const repeat = (each: number, call: () => unknown) => {
      for (let left = Math.floor((file + 1) * each) - Math.floor(file * each); left > 0; left -= 1) call();
    };
    const path = join(folder, name);
    repeat(CALLS_PER_FILE.stat, () => statSync(path, { bigint: true }));
    repeat(CALLS_PER_FILE.open - 1, () => closeSync(openSync(path, "r")));
    const fd = openSync(path, "r");
    repeat(CALLS_PER_FILE.readlink, () => readlinkSync(`/proc/self/fd/${fd}`));
    repeat(CALLS_PER_FILE.fstat, () => fstatSync(fd));
    repeat(CALLS_PER_FILE.read, () => readSync(fd, bytes, 0, bytes.length, 0));
    closeSync(fd);
  }
  return (performance.now() - beganAtMs) / 1000;
}
