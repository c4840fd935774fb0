import { read, readSync } from "node:fs";

/** Reads once, and returns the number of bytes. A quick read runs on this thread, any other in the thread pool. */
export function readBytes(
  fd: number,
  bytes: Buffer,
  { position, isQuick }: { readonly position: number; readonly isQuick: boolean },
): number | Promise<number> {
  if (isQuick) return readSync(fd, bytes, 0, bytes.byteLength, position);
  return new Promise((resolve, reject) => {
    read(fd, bytes, 0, bytes.byteLength, position, (error, got) => (error ? reject(error) : resolve(got)));
  });
}
