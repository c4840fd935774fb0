import { type BigIntStats, closeSync, linkSync, openSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ignoreMissing, isMissing, unlessSystemError } from "../../../../base/errors.ts";
import { withFile } from "../../../../base/fs/atomic-file.ts";
import type { Disk, DiskFile } from "../../../../base/fs/disk.ts";
import { statFile } from "../../../../base/fs/file-stats.ts";
import { type Digest, digestOfFile } from "../../../files/digest.ts";
import { TAIL_BYTES } from "../../../files/hash.ts";
import { lastLineStart, Probe } from "../../../files/probe.ts";
import { copyRanges } from "../../../files/sparse-copy.ts";
import type { NamedFile } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { readError } from "../../../state/checkpoints/checkpoint-file.ts";
import { streamIdOf } from "../../../state/checkpoints/stream-ids.ts";
import { extendChecksums } from "./buffer-checksums.ts";
import { BufferedCopy } from "./buffered-copy.ts";
import type { NewlyOpen, OpenFile } from "./open-file.ts";

/** A copy has this much of the start of its stream, for the fingerprint and the encoding. */
export const HEAD_BYTES = 4096;
/** The head, and both ends of the copied range, may each take up a block. */
const OVERHEAD_BYTES = 3 * 4096;

export interface Copy {
  /** The offset in the stream at which it ends. */
  readonly size: number;
  readonly diskBytes: number;
  readonly stats: BigIntStats;
  /** When it was last written, in milliseconds since the Unix epoch. */
  readonly changedAtMs: number;
}

/** A stream's first bytes, and those from an offset to its end. */
export interface HeadAndRest {
  readonly head: Buffer;
  readonly from: number;
  readonly rest: Buffer;
  readonly mtimeMs: number;
}

interface CopyOptions {
  readonly disk: Disk;
  /** The durable offset of the stream. */
  readonly offset: number;
  /** Disk space, in bytes. */
  readonly room: number;
}

type Stream = Pick<Checkpoint, "id" | "streamId">;

/**
 * The files of the disk buffer. Each stream has one sparse file that is named after its stream ID, and has the stream's bytes at
 * their own offsets. It is just one more copy of the stream: its name and the checkpoint identify it, so it needs no index.
 * A file of the same name in a second folder has its checksums.
 */
export class BufferFolder {
  readonly path: string;
  readonly checksumsPath: string;
  #listed: Map<string, Copy> | undefined;

  constructor(path: string) {
    this.path = path;
    this.checksumsPath = `${path}-checksums`;
  }

  /**
   * Call this before the agent's first scan, which would record the streams of unlisted copies as lost. Later errors never
   * remove a copy from the listing. Throws CodedError "EUNREADABLE".
   */
  load(): void {
    const copies = this.#copies;
    // A crash or a downgrade leaves checksums without a copy.
    for (const name of unlessSystemError(() => readdirSync(this.checksumsPath)) ?? [])
      if (!copies.has(name)) unlessSystemError(() => rmSync(join(this.checksumsPath, name)));
  }

  /** By name. A copy with several names is listed under each. */
  get all(): ReadonlyMap<string, Copy> {
    return this.#copies;
  }

  /** Each copy once. */
  get distinct(): readonly Copy[] {
    return [...new Map(this.#copies.values().map((copy) => [copy.stats.ino, copy])).values()];
  }

  get diskBytes(): number {
    return this.distinct.reduce((sum, { diskBytes }) => sum + diskBytes, 0);
  }

  diskBytesOf(stream: Stream): number {
    return this.#copies.get(this.#nameOf(stream))?.diskBytes ?? 0;
  }

  /** The offset at which a stream's copy ends. 0 if it has none. */
  endOf(stream: Stream): number {
    return this.#copies.get(this.#nameOf(stream))?.size ?? 0;
  }

  pathOf(stream: Stream): string {
    return join(this.path, this.#nameOf(stream));
  }

  /** Undefined unless the stream has a copy with unshipped bytes. */
  copyOf(checkpoint: Checkpoint): NamedFile | undefined {
    if (this.endOf(checkpoint) <= checkpoint.offset) return undefined;
    const id = this.#nameOf(checkpoint);
    const stats = this.#current(id)?.stats;
    return stats && { path: join(this.path, id), stats };
  }

  /** Opens a stream's copy. Undefined if it ends before `sentTo`, or has other bytes. Throws disk errors. */
  open(
    checkpoint: Checkpoint,
    sentTo: number,
  ): (NewlyOpen & { readonly end: Digest; readonly hasUnknownEnd: boolean }) | undefined {
    const fd = openSync(this.pathOf(checkpoint), "r");
    let copy: ReturnType<BufferFolder["open"]>;
    try {
      const probe = new Probe(fd);
      const end = digestOfFile(fd, probe.size);
      const buffered = new BufferedCopy(
        { fd, checksumsPath: this.#checksumsOf(checkpoint) },
        end.size,
        checkpoint,
      );
      if (end.size >= sentTo && buffered.isOf(checkpoint, probe.size))
        copy = {
          probe,
          archiveMtimeMs: probe.mtimeMs,
          buffered,
          end,
          hasUnknownEnd: buffered.hasUnknownEnd(),
        };
      return copy;
    } finally {
      if (copy === undefined) closeSync(fd);
    }
  }

  /**
   * Adds as many whole lines to a file's copy as fit into `room` bytes. A new copy starts at `offset`, and its name is
   * durable only after the folders are synced. Throws disk errors.
   */
  async append(file: OpenFile, { disk, offset, room }: CopyOptions): Promise<void> {
    const { checkpoint, size, fd } = file;
    const end = this.endOf(checkpoint);
    const from = end > 0 ? end : Math.max(0, offset - TAIL_BYTES);
    const last = from + room - OVERHEAD_BYTES;
    if (last <= from) return;
    const to = size <= last ? size : lastLineStart(fd, last);
    if (to <= Math.max(offset, end)) return;
    const ranges = [
      { from: 0, to: end > 0 ? 0 : Math.min(HEAD_BYTES, from) },
      { from, to },
    ];
    const mtimeMs = file.archiveMtimeMs ?? file.mtimeMs;
    file.retain();
    try {
      await this.#write(checkpoint, { disk, offset, mtimeMs }, (copy) => copyRanges(fd, copy, ranges));
    } finally {
      file.release();
    }
  }

  /** Makes the copy of a stream that has none from bytes in memory, if they fit. See {@link append}. */
  async create(
    stream: Stream,
    { head, from, rest, mtimeMs }: HeadAndRest,
    options: CopyOptions,
  ): Promise<void> {
    if (!fitsIn(options.room, rest)) return;
    await this.#write(stream, { ...options, mtimeMs }, async (copy) => {
      if (head.length > 0) await copy.write([head], 0);
      await copy.write([rest], from);
    });
  }

  async #write(
    stream: Stream,
    { disk, offset, mtimeMs }: Omit<CopyOptions, "room"> & { readonly mtimeMs: number },
    addBytes: (copy: DiskFile) => Promise<void>,
  ): Promise<void> {
    const isNew = this.endOf(stream) === 0;
    if (isNew) rmSync(this.#checksumsOf(stream), { force: true });
    try {
      const options = { create: true, noFollow: true };
      // Both files exist before the first byte, which tells an interrupted copy from one that 0.4.0 wrote.
      await withFile(disk, { ...options, path: this.pathOf(stream) }, (copy) =>
        withFile(disk, { ...options, path: this.#checksumsOf(stream) }, async (checksums) => {
          await addBytes(copy);
          await copy.setMtime?.(mtimeMs);
          await copy.sync();
          await extendChecksums({ copy, checksums }, [0, HEAD_BYTES]);
          await extendChecksums({ copy, checksums }, [Math.max(0, offset - TAIL_BYTES), await copy.size()]);
          await checksums.sync();
        }),
      );
    } catch (error) {
      // Without its checksums, a part of a copy has no line that can be shipped.
      if (isNew) this.remove(stream);
      throw error;
    } finally {
      this.measure(stream);
    }
  }

  /** Shares a stream's copy with another id, which has turned out to be the same stream. False if that fails. */
  share(from: Stream, to: Stream): boolean {
    unlessSystemError(() => {
      linkSync(this.pathOf(from), this.pathOf(to));
      linkSync(this.#checksumsOf(from), this.#checksumsOf(to));
    });
    this.measure(to);
    return this.endOf(to) >= this.endOf(from);
  }

  /** 0.4.0 looks for a copy only under the file ID, so a downgrade needs a hard link. Returns true if the folder needs a sync. */
  linkFileId(stream: Stream): boolean {
    const { id } = stream;
    return !this.#copies.has(id) && this.endOf(stream) > 0 && this.share(stream, { id });
  }

  /** A file that can't be removed is tried again at the next start. */
  remove(stream: Stream): void {
    for (const name of namesOf(stream)) {
      this.#copies.delete(name);
      unlessSystemError(() => {
        for (const folder of [this.path, this.checksumsPath]) rmSync(join(folder, name), { force: true });
      });
    }
  }

  /** Updates what is known about a copy from the disk. */
  measure(stream: Stream): void {
    for (const name of namesOf(stream)) {
      const copy = this.#current(name);
      if (copy === undefined) this.#copies.delete(name);
      else this.#copies.set(name, copy);
    }
  }

  /** A copy that is unreadable is taken to be unchanged. Opening it reports the error. */
  #current(name: string): Copy | undefined {
    try {
      return statCopy(join(this.path, name));
    } catch {
      return this.#copies.get(name);
    }
  }

  #checksumsOf(stream: Stream): string {
    return join(this.checksumsPath, this.#nameOf(stream));
  }

  /** The stream ID, unless 0.4.0 has made a later copy under the file ID after a downgrade. */
  #nameOf(stream: Stream): string {
    const sizeOf = (name: string) => this.#copies.get(name)?.size ?? 0;
    return sizeOf(stream.id) > sizeOf(streamIdOf(stream)) ? stream.id : streamIdOf(stream);
  }

  /** Listed on first use. Most agents never have the folder. Throws CodedError "EUNREADABLE". */
  get #copies(): Map<string, Copy> {
    this.#listed ??= listCopies(this.path);
    return this.#listed;
  }
}

function listCopies(folder: string): Map<string, Copy> {
  const copies = new Map<string, Copy>();
  try {
    for (const name of readdirSync(folder)) {
      const copy = statCopy(join(folder, name));
      if (copy !== undefined) copies.set(name, copy);
    }
  } catch (error) {
    if (!isMissing(error)) throw readError("disk buffer", folder, error);
  }
  return copies;
}

/** Undefined if there is no such file. Throws other disk errors. */
function statCopy(path: string): Copy | undefined {
  try {
    const stats = statFile(path);
    if (stats?.isFile() !== true) return undefined;
    return {
      size: Number(stats.size),
      diskBytes: Number(stats.blocks) * 512,
      stats,
      changedAtMs: Number(stats.ctimeMs),
    };
  } catch (error) {
    return ignoreMissing(error);
  }
}

function namesOf(stream: Stream): ReadonlySet<string> {
  return new Set([streamIdOf(stream), stream.id]);
}

/** Whether a new copy of these bytes needs no more than `room` on disk. */
export function fitsIn(room: number, bytes: Buffer): boolean {
  return bytes.length + OVERHEAD_BYTES <= room;
}
