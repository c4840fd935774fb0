import { closeSync, linkSync, openSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { withFile } from "../../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../../base/fs/disk.ts";
import { type Digest, digestOfFile } from "../../../files/digest.ts";
import { contentOf, TAIL_BYTES } from "../../../files/hash.ts";
import { lastLineStart, Probe } from "../../../files/probe.ts";
import { copyRanges } from "../../../files/sparse-copy.ts";
import { statOf } from "../../../files/stat.ts";
import type { NamedFile } from "../../../files/times.ts";
import type { Checkpoint } from "../../../state/checkpoints/checkpoint.ts";
import { streamIdOf } from "../../../state/checkpoints/stream-ids.ts";
import { compare } from "../stream/compare.ts";
import type { NewlyOpen, OpenFile } from "./open-file.ts";

/** A copy has this much of the start of its stream, for the fingerprint and the encoding. */
const HEAD_BYTES = 4096;
/** The head, and both ends of the copied range, may each take up a block. */
const OVERHEAD_BYTES = 3 * 4096;

export interface Copy {
  /** The offset in the stream at which it ends. */
  readonly size: number;
  readonly diskBytes: number;
  /** The same for all names of a copy. */
  readonly ino: bigint;
  /** When it was last written, in milliseconds since the Unix epoch. */
  readonly changedAtMs: number;
}

type Stream = Pick<Checkpoint, "id" | "streamId">;

/**
 * The files of the disk buffer. Each stream has one sparse file that is named after its stream ID, and has the stream's bytes at
 * their own offsets. It is just one more copy of the stream: the checkpoint's hashes verify it, so it needs no index.
 */
export class BufferFolder {
  readonly path: string;
  #listed: Map<string, Copy> | undefined;

  constructor(path: string) {
    this.path = path;
  }

  /** By name. A copy with several names is listed under each. */
  get all(): ReadonlyMap<string, Copy> {
    return this.#copies;
  }

  /** Each copy once. */
  get distinct(): readonly Copy[] {
    return [...new Map(this.#copies.values().map((copy) => [copy.ino, copy])).values()];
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
    const path = this.pathOf(checkpoint);
    const stats = this.endOf(checkpoint) > checkpoint.offset ? statOf(path) : undefined;
    return stats && { path, stats };
  }

  /** Opens a stream's copy. Undefined if it ends before `sentTo`, or fails the checkpoint's hashes. Throws disk errors. */
  open(checkpoint: Checkpoint, sentTo: number): (NewlyOpen & { readonly end: Digest }) | undefined {
    const fd = openSync(this.pathOf(checkpoint), "r");
    let copy: ReturnType<BufferFolder["open"]>;
    try {
      const probe = new Probe(fd);
      if (probe.size >= sentTo && compare(checkpoint, contentOf(fd, probe.size)) !== "different")
        copy = { probe, archiveMtimeMs: probe.mtimeMs, isBuffered: true, end: digestOfFile(fd, probe.size) };
      return copy;
    } finally {
      if (copy === undefined) closeSync(fd);
    }
  }

  /**
   * Adds as many whole lines to a file's copy as fit into `room` bytes. A new copy starts at `offset`, and its name is
   * durable only after the folder is synced. Throws disk errors.
   */
  async append(
    file: OpenFile,
    { disk, offset, room }: { readonly disk: Disk; readonly offset: number; readonly room: number },
  ): Promise<void> {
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
    file.retain();
    try {
      await withFile(disk, { path: this.pathOf(checkpoint), create: true, noFollow: true }, async (copy) => {
        await copyRanges(fd, copy, ranges);
        await copy.setMtime?.(file.archiveMtimeMs ?? file.mtimeMs);
        await copy.sync();
      });
    } finally {
      file.release();
      this.measure(checkpoint);
    }
  }

  /** Shares a stream's copy with another id, which has turned out to be the same stream. False if that fails. */
  share(from: Stream, to: Stream): boolean {
    unlessSystemError(() => linkSync(this.pathOf(from), this.pathOf(to)));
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
      unlessSystemError(() => rmSync(join(this.path, name)));
    }
  }

  /** Updates what is known about a copy from the disk. */
  measure(stream: Stream): void {
    for (const name of namesOf(stream)) {
      const stats = statOf(join(this.path, name));
      if (stats?.isFile() !== true) this.#copies.delete(name);
      else {
        const [size, diskBytes] = [Number(stats.size), Number(stats.blocks) * 512];
        this.#copies.set(name, { size, diskBytes, ino: stats.ino, changedAtMs: Number(stats.ctimeMs) });
      }
    }
  }

  /** The stream ID, unless 0.4.0 has made a later copy under the file ID after a downgrade. */
  #nameOf(stream: Stream): string {
    const sizeOf = (name: string) => this.#copies.get(name)?.size ?? 0;
    return sizeOf(stream.id) > sizeOf(streamIdOf(stream)) ? stream.id : streamIdOf(stream);
  }

  /** Listed on first use. Most agents never have the folder. */
  get #copies(): Map<string, Copy> {
    if (this.#listed !== undefined) return this.#listed;
    this.#listed = new Map();
    for (const id of unlessSystemError(() => readdirSync(this.path)) ?? []) this.measure({ id });
    return this.#listed;
  }
}

function namesOf(stream: Stream): ReadonlySet<string> {
  return new Set([streamIdOf(stream), stream.id]);
}
