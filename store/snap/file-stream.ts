import { CodedError } from "../../base/errors.ts";
import type { Disk, DiskFile } from "../../base/fs/disk.ts";

/** The read size, which is also the size of the chunks sent. */
const READ_BYTES = 256 * 1024;
/** Chunks are buffered up to this size before a write. */
const WRITE_BYTES = 1024 * 1024;
/** Sync in small batches, so that a WAL sync never queues behind a whole snapshot. */
const SYNC_EVERY_BYTES = 2 * 1024 * 1024;

/** Streams the first `bytes` of a file. The caller owns the chunks. Throws CodedError ESNAPSHOT if it is shorter. */
export async function* readFileStream(disk: Disk, path: string, bytes: number): AsyncGenerator<Uint8Array> {
  const file = await disk.open(path, { create: false });
  try {
    for (let at = 0; at < bytes;) {
      const chunk = Buffer.allocUnsafeSlow(Math.min(READ_BYTES, bytes - at));
      const read = await file.read(chunk, at);
      if (read < chunk.length) {
        throw new CodedError(
          "ESNAPSHOT",
          `Cannot read snapshot ${path}: it ends after ${at + read} bytes, expected ${bytes}`,
        );
      }
      yield chunk;
      at += read;
    }
  } finally {
    await file.close();
  }
}

/** Writes a stream to a new file, syncs it, and returns its length. Takes ownership of the chunks. */
export async function writeFileStream(
  disk: Disk,
  path: string,
  body: AsyncIterable<Uint8Array>,
): Promise<number> {
  const file = await disk.open(path, { create: true });
  try {
    await file.truncate(0);
    const writer = new BufferedWriter(file);
    for await (const chunk of body) await writer.add(chunk);
    await writer.flush();
    await file.sync();
    return writer.bytes;
  } finally {
    await file.close();
  }
}

/** Coalesces small chunks into vectored writes. */
class BufferedWriter {
  readonly #file: DiskFile;
  #buffered: Uint8Array[] = [];
  #bufferedBytes = 0;
  #writtenBytes = 0;
  #syncedBytes = 0;

  constructor(file: DiskFile) {
    this.#file = file;
  }

  /** Total bytes added, including buffered ones. */
  get bytes(): number {
    return this.#writtenBytes + this.#bufferedBytes;
  }

  async add(chunk: Uint8Array): Promise<void> {
    this.#buffered.push(chunk);
    this.#bufferedBytes += chunk.byteLength;
    if (this.#bufferedBytes >= WRITE_BYTES) await this.flush();
  }

  async flush(): Promise<void> {
    const chunks = this.#buffered;
    const bytes = this.#bufferedBytes;
    this.#buffered = [];
    this.#bufferedBytes = 0;
    await this.#file.write(chunks, this.#writtenBytes);
    this.#writtenBytes += bytes;
    if (this.#writtenBytes - this.#syncedBytes < SYNC_EVERY_BYTES) return;
    this.#syncedBytes = this.#writtenBytes;
    await this.#file.sync();
  }
}
