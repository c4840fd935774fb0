import type { Disk, DiskFile } from "../../../base/fs/disk.ts";

/** Wraps a disk, overriding `write` or `sync` for each file that it opens. */
export function wrappedDisk(
  disk: Disk,
  wrap: (file: DiskFile) => Partial<Pick<DiskFile, "write" | "sync">>,
): Disk {
  return {
    open: async (path, options) => {
      const file = await disk.open(path, options);
      return {
        size: () => file.size(),
        read: (target, position) => file.read(target, position),
        write: (buffers, position) => file.write(buffers, position),
        truncate: (length) => file.truncate(length),
        sync: () => file.sync(),
        close: () => file.close(),
        ...wrap(file),
      };
    },
    list: (folder) => disk.list(folder),
    makeFolder: (folder) => disk.makeFolder(folder),
    rename: (from, to) => disk.rename(from, to),
    remove: (path) => disk.remove(path),
    syncFolder: (folder) => disk.syncFolder(folder),
  };
}
