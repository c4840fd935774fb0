import { open } from "node:fs/promises";
import { CodedError, errorCode, errorMessage } from "../../base/errors.ts";
import { damaged } from "./content.ts";

export interface ReadOnlyFile {
  readonly path: string;
  readonly bytes: number;
  /** Reads exactly `length` bytes into a buffer that the caller owns. */
  read(position: number, length: number): Promise<Buffer>;
}

export interface OpenedFile extends ReadOnlyFile, AsyncDisposable {
  readonly fd: number;
}

/** Unlike `Disk`, needs no write access, so a backup may be on read-only media. Throws CodedError with the errno code. */
export async function openReadOnly(path: string): Promise<OpenedFile> {
  const failed = (error: unknown): never => {
    throw new CodedError(errorCode(error) ?? "EIO", `Cannot read ${path}: ${errorMessage(error)}`, {
      cause: error,
    });
  };
  const handle = await open(path, "r").catch(failed);
  const { size } = await handle.stat();
  return {
    path,
    bytes: size,
    fd: handle.fd,
    read: async (position, length) => {
      const target = Buffer.allocUnsafe(length);
      for (let done = 0; done < length;) {
        const { bytesRead } = await handle.read(target, done, length - done, position + done).catch(failed);
        if (bytesRead === 0) {
          throw damaged(path, `it ends at byte ${position + done}, expected ${position + length} or more`);
        }
        done += bytesRead;
      }
      return target;
    },
    [Symbol.asyncDispose]: () => handle.close(),
  };
}
