import { readFile } from "node:fs/promises";
import { CodedError } from "../../../base/errors.ts";
import type { Disk, DiskFile } from "../../../base/fs/disk.ts";

/** Discards all writes, like /dev/null. For runs that must not persist checkpoints. */
export const nullDisk: Disk = {
  open: async (path, { create }) => {
    if (!create) throw new CodedError("ENOENT", `Cannot open ${path}: a dry run stores no files`);
    return fileWith(Buffer.alloc(0));
  },
  list: async () => [],
  makeFolder: async () => undefined,
  rename: async () => undefined,
  remove: async () => undefined,
  syncFolder: async () => undefined,
};

/** Reads the real files and discards writes. For inspecting the data folder of an agent that may be running. */
export const readOnlyDisk: Disk = {
  ...nullDisk,
  open: async (path, { create }) => fileWith(create ? Buffer.alloc(0) : await readFile(path)),
};

function fileWith(bytes: Buffer): DiskFile {
  return {
    size: async () => bytes.byteLength,
    read: async (target, position) => bytes.subarray(position).copy(target),
    write: async () => undefined,
    truncate: async () => undefined,
    sync: async () => undefined,
    close: async () => undefined,
  };
}
