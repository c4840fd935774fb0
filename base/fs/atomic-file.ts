import { dirname } from "node:path";
import type { Disk, DiskFile, OpenOptions } from "./disk.ts";

/**
 * Replaces a file atomically: writes a temporary file, fsyncs it, renames it and fsyncs the folder. The content is
 * durable once the promise resolves. On failure, the temporary file is removed if possible.
 */
export async function writeFileAtomically(
  disk: Disk,
  path: string,
  content: Uint8Array | readonly Uint8Array[],
): Promise<void> {
  const temporary = `${path}.tmp`;
  try {
    await writeWhole(disk, temporary, content instanceof Uint8Array ? [content] : content);
    await disk.rename(temporary, path);
  } catch (error) {
    // Report the write error, not the cleanup error. The next write replaces any leftover file.
    await disk.remove(temporary).catch(() => undefined);
    throw error;
  }
  await disk.syncFolder(dirname(path));
}

function writeWhole(disk: Disk, path: string, content: readonly Uint8Array[]): Promise<void> {
  return withFile(disk, { path, create: true }, async (file) => {
    await file.truncate(0);
    await file.write(content, 0);
    await file.sync();
  });
}

/** Throws ENOENT if the file does not exist. */
export function readWholeFile(disk: Disk, path: string): Promise<Buffer> {
  return withFile(disk, { path, create: false, isReadOnly: true }, async (file) => {
    const content = Buffer.alloc(await file.size());
    const bytes = await file.read(content, 0);
    return content.subarray(0, bytes);
  });
}

/** Opens a file for the duration of `use`. */
export async function withFile<Result>(
  disk: Disk,
  { path, ...options }: OpenOptions & { readonly path: string },
  use: (file: DiskFile) => Promise<Result>,
): Promise<Result> {
  const file = await disk.open(path, options);
  try {
    return await use(file);
  } finally {
    await file.close();
  }
}
