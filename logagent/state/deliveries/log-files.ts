/** The file operations of the delivery log. They throw disk errors. */
import { ignoreMissing } from "../../../base/errors.ts";
import { readWholeFile, withFile } from "../../../base/fs/atomic-file.ts";
import type { Disk, DiskFile } from "../../../base/fs/disk.ts";

const CHUNK_BYTES = 64 * 1024;
const NEWLINE = 10;

/** Returns the file's new size. */
export function appendText(
  disk: Disk,
  { path, text, isSynced }: { readonly path: string; readonly text: string; readonly isSynced: boolean },
): Promise<number> {
  return withFile(disk, { path, create: true }, async (file) => {
    const bytes = Buffer.from(text);
    const size = await file.size();
    await file.write([bytes], size);
    if (isSynced) await file.sync();
    return size + bytes.length;
  });
}

/** Empty if the file is missing. */
export async function readText(disk: Disk, path: string): Promise<string> {
  return (await readWholeFile(disk, path).catch(ignoreMissing))?.toString() ?? "";
}

/** The lines in a file's first `bytes` bytes. */
export async function* readLines(disk: Disk, path: string, bytes: number): AsyncGenerator<string> {
  const file = await disk.open(path, { create: false, isReadOnly: true });
  try {
    let rest = Buffer.alloc(0);
    for (let position = 0; position < bytes; position += CHUNK_BYTES) {
      const chunk = await readRange(file, { position, length: Math.min(CHUNK_BYTES, bytes - position) });
      if (chunk.length === 0) break;
      const text = Buffer.concat([rest, chunk]);
      const end = text.lastIndexOf(NEWLINE) + 1;
      yield* text.toString("utf8", 0, end).split("\n").slice(0, -1);
      rest = text.subarray(end);
    }
    yield rest.toString();
  } finally {
    await file.close();
  }
}

export async function readRange(
  file: DiskFile,
  { position, length }: { readonly position: number; readonly length: number },
): Promise<Buffer> {
  const buffer = Buffer.alloc(length);
  return buffer.subarray(0, await file.read(buffer, position));
}
