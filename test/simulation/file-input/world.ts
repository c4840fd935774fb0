import { constants } from "node:fs";
import { dirname, join } from "node:path";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { Content, type Source } from "./content.ts";
import type { Inode } from "./inode.ts";
import type { Events, LogEvent } from "./records/events.ts";
import { real } from "./watched-fs.ts";

const NS_PER_MS = 1_000_000n;
/** The smallest step that a double of milliseconds since 1970 still resolves. */
const FINE_NS = 1_000n;
const FIRST_INO = 100n;
const DELIVERY_TAKES_NS = 600_000n * NS_PER_MS;

const SHORT_LINE_BYTES = 40;
/** Long lines make files outgrow the 1 KiB that the agent hashes. */
const LONG_LINE_BYTES = 1_500;
const LONG_FROM = 0.8;
const CRLF_FROM = 0.9;

export interface WorldOptions {
  readonly folder: string;
  readonly wallMs: () => number;
  /** The granularity of file times. With 0, no two times are equal. */
  readonly tickMs: number;
  readonly hasBirthTimes: boolean;
  readonly reportsNames?: true;
  readonly inotify?: { readonly isFlat?: boolean; readonly isLarge?: boolean };
  /** The names that programs log to. */
  readonly lanes: readonly string[];
  /** Absent if programs write plain lines. */
  readonly events?: Events | undefined;
}

/** A name was removed, added, or both by a rename. With neither, the file itself has changed. A symlink has no `inode`. */
export interface DiskChange {
  readonly inode?: Inode | undefined;
  readonly from?: string;
  readonly to?: string;
  readonly isFolder?: boolean;
  /** Only the file's times or its link count have changed. */
  readonly isAttribute?: boolean;
}

/** The simulated disk: real files in a temporary folder, with simulated inode numbers and times, and every byte ever written. */
export class World {
  readonly contents: Content[] = [];
  readonly listeners = new Set<(change: DiskChange) => void>();
  /** Called when a writer closes its file, and by `whileOpen`. A log's program has opened it long ago. */
  readonly useListeners = new Set<(inode: Inode, cause: "open" | "close") => void>();
  readonly folder: string;
  /** The paths that programs log to. */
  readonly logs: readonly string[];
  readonly events: Events | undefined;
  /** Symlink → target. */
  readonly links = new Map<string, string>();
  /** A file of the image stays in the lower layer when it is deleted, so its inode number is never reused. */
  imageIno: bigint | undefined;
  readonly #options: WorldOptions;
  #inodes: Inode[] = [];
  #changes = 0n;
  readonly #folderChanges = new Map<string, { readonly serialNs: bigint; readonly atMs: number }>();
  #lines = 0;

  constructor(options: WorldOptions) {
    this.#options = options;
    this.folder = options.folder;
    this.events = options.events;
    this.logs = options.lanes.map((name) => this.path(name));
    // A subdirectory rules out a partial scan.
    for (const name of options.reportsNames || options.inotify?.isFlat ? [""] : ["", "old", "sub", "app"])
      real.mkdirSync(this.path(name), { recursive: true });
    real.mkdirSync(`${this.folder}.c`);
  }

  wallMs(): number {
    return this.#options.wallMs();
  }

  path(name: string): string {
    return name === "" ? this.folder : join(this.folder, name);
  }

  /** The files that have a name or are open. */
  get inodes(): readonly Inode[] {
    return this.#inodes;
  }

  /** Follows symlinks. */
  at(path: string): Inode | undefined {
    const target = this.links.get(path) ?? path;
    return this.#inodes.find((inode) => inode.paths.has(target));
  }

  byRealIno(ino: bigint): Inode | undefined {
    return this.#inodes.find((inode) => inode.realIno === ino);
  }

  get hasLargeFolders(): boolean {
    return this.#options.inotify?.isLarge === true;
  }

  /** A folder's mtime. It changes whenever a name is added or removed. */
  folderMtimeNs(folder: string): bigint {
    const { atMs = 0, serialNs = 0n } = this.#folderChanges.get(folder) ?? {};
    return BigInt(Math.floor(atMs)) * NS_PER_MS + serialNs;
  }

  /** Everything that an agent could find out about the disk now. */
  snapshot(): object {
    const relative = (path: string) => path.slice(this.folder.length);
    const files = this.#inodes
      .filter(({ paths, agentFds }) => paths.size > 0 || agentFds > 0)
      .map(({ paths, ino, btimeNs, mtimeNs, ctimeNs, content, badRange }) => ({
        ...{ paths: [...paths].map(relative).sort(), ino, btimeNs, mtimeNs, ctimeNs, badRange },
        size: content.size,
        bytes: Buffer.concat([
          content.bytes.subarray(0, badRange?.from),
          content.bytes.subarray(badRange?.to ?? content.size),
        ]),
      }));
    return {
      nowMs: this.#options.wallMs(),
      files: files.sort((a, b) => Number(a.ino - b.ino)),
      links: [...this.links].map((link) => link.map(relative)),
      folders: new Map([...this.#folderChanges].map(([path, { atMs }]) => [relative(path), atMs])),
    };
  }

  /** A line that no other line equals. `width` is in [0, 1), and selects its length and its line ending. */
  line(content: Content, width: number): Buffer {
    this.#lines += 1;
    const bytes = Math.floor(width * (width > LONG_FROM ? LONG_LINE_BYTES : SHORT_LINE_BYTES));
    const padding = "".padEnd(bytes, `${this.#lines}x`);
    return Buffer.from(
      `c${content.number} line ${this.#lines} ${padding}${width > CRLF_FROM ? "\r\n" : "\n"}`,
    );
  }

  /**
   * Finishes the file's last event, and adds at least `lines` events and `bytes` bytes. `cut` chooses how many of all those
   * bytes are written.
   */
  appendEvents(
    inode: Inode,
    { lines = 0, bytes = 0, width }: { lines?: number; bytes?: number; width: number },
    cut: (length: number) => number,
  ): void {
    const { content } = inode;
    const rest = content.unwritten;
    const added: LogEvent[] = [];
    let offset = content.size + rest.length;
    while (this.events !== undefined && (added.length < lines || offset - content.size < bytes)) {
      const message = `${this.line(content, width)}`.replace(/\r?\n$/, "");
      const event = this.events.add({ number: this.#lines, message, offset, atMs: this.#options.wallMs() });
      added.push(event);
      offset += event.bytes.length;
    }
    const all = Buffer.concat([rest, ...added.map((event) => event.bytes)]);
    const length = cut(all.length);
    // After a whole partial row, a runtime would continue the line in the next file. Only `appendCutRow` models that.
    const endsAtPartialRow = / stdout P [^\n]*\n$/.test(all.toString("latin1", 0, length));
    this.append(inode, all.subarray(0, endsAtPartialRow ? length - 1 : length));
    content.events.push(...added.filter((event) => event.offset < content.size));
  }

  appendCutRow(inode: Inode, tag: "P" | "F"): void {
    const row = this.events?.cutRow(tag, this.#options.wallMs());
    if (row !== undefined) this.append(inode, Buffer.concat([inode.content.unwritten, row]));
  }

  create(path: string, log: string = path): Inode {
    this.#makeFolder(dirname(path));
    const writerFd = real.openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL);
    this.#namesChanged(path);
    const nowNs = this.#nowNs();
    const inode = {
      realIno: real.fstatSync(writerFd, { bigint: true }).ino,
      ino: this.#freeIno(),
      btimeNs: this.#options.hasBirthTimes ? nowNs : 0n,
      mtimeNs: nowNs,
      ctimeNs: nowNs,
      paths: new Set([path]),
      pastPaths: new Set([path, log]),
      writerFd,
      agentFds: 0,
    } as Inode;
    this.#newContent(inode, log);
    this.#inodes.push(inode);
    this.#notify({ inode, to: path });
    return inode;
  }

  append(inode: Inode, bytes: Buffer): void {
    if (this.#write(inode, bytes)) inode.content.append(bytes);
  }

  /** Makes a range of the content read as zeros, until the returned function is called. */
  delayWrite(inode: Inode, { from, to }: { from: number; to: number }): () => void {
    const { content } = inode;
    this.#write(inode, Buffer.alloc(to - from), from);
    return () => {
      if (inode.content === content) this.#write(inode, content.bytes.subarray(from, to), from);
    };
  }

  /** Like `utimensat`. */
  setWriteTime(inode: Inode, mtimeNs: bigint): void {
    this.#notify({ inode });
    inode.mtimeNs = mtimeNs;
    inode.ctimeNs = this.#nowNs();
  }

  touch(inode: Inode): void {
    this.#notify({ inode, isAttribute: true });
    inode.atimeNs = inode.mtimeNs = inode.ctimeNs = this.#nowNs();
  }

  /** Like `cp`, which writes into a file that is already at the path. */
  copy(inode: Inode, path: string): void {
    this.#copy(inode, path, "copy", inode.content.bytes);
  }

  /** Like `gzip` and `zstd --rm`: the compressed file keeps the mtime, and the original is deleted. */
  compress(path: string, format: "gz" | "zst", { newMtime = false, overwrites = false } = {}): void {
    const inode = this.at(path);
    if (inode === undefined || (this.at(`${path}.${format}`) !== undefined && !overwrites)) return;
    const bytes = (format === "gz" ? gzipSync : zstdCompressSync)(inode.content.bytes);
    const archive = this.#copy(inode, `${path}.${format}`, "compressed", bytes);
    if (!newMtime && !overwrites) archive.mtimeNs = inode.mtimeNs;
    this.closeWriter(inode);
    this.unlink(path);
  }

  /** Replaces a file with the first half of its archive. The returned function writes the rest, and sets an old mtime. */
  deliver(original: Inode, path: string): () => void {
    const bytes = gzipSync(original.content.bytes);
    const archive = this.#copy(original, path, "compressed", bytes.subarray(0, bytes.length >> 1));
    this.closeWriter(original);
    for (const name of [...original.paths]) this.unlink(name);
    return () => {
      if (this.#write(archive, bytes, 0)) this.setWriteTime(archive, original.mtimeNs - DELIVERY_TAKES_NS);
      this.closeWriter(archive);
    };
  }

  /** Starts a new content in the file, with the first `length` bytes of the old one. */
  truncate(inode: Inode, length: number): void {
    const old = inode.content;
    const [path] = inode.paths;
    if (path === undefined) return;
    // `truncateSync` would open the file through the watched `fs`.
    const fd = real.openSync(path, constants.O_WRONLY);
    real.ftruncateSync(fd, length);
    real.closeSync(fd);
    this.#notify({ inode });
    const content = this.#newContent(inode, old.log);
    if (length > 0) inherit(content, { kind: "shortened", content: old, length });
    inode.mtimeNs = this.#nowNs();
    inode.ctimeNs = inode.mtimeNs;
  }

  /** Replaces the file at `to`. */
  rename(from: string, to: string): void {
    const [inode, replaced] = [this.at(from), this.at(to)];
    if (inode === undefined || replaced === inode) return;
    this.#makeFolder(dirname(to));
    real.renameSync(from, to);
    inode.paths.delete(from);
    replaced?.paths.delete(to);
    this.#namesChanged(from);
    this.#addName(inode, to);
    this.#notify({ inode, from, to });
    this.#notify({ inode: replaced, isAttribute: true });
    this.forgetGone();
  }

  link(from: string, to: string): void {
    const inode = this.at(from);
    if (inode === undefined) return;
    real.linkSync(from, to);
    this.#addName(inode, to);
    this.#notify({ inode, to, isAttribute: true });
  }

  unlink(path: string): void {
    const inode = this.at(path);
    if (inode === undefined) return;
    real.unlinkSync(path);
    this.#notify({ inode, from: path, isAttribute: true });
    this.#namesChanged(path);
    inode.paths.delete(path);
    inode.ctimeNs = this.#nowNs();
    this.forgetGone();
  }

  removeFolder(folder: string): void {
    real.rmdirSync(folder);
    this.#folderChanges.delete(folder);
    this.#notify({ from: folder, isFolder: true });
    this.#namesChanged(folder);
  }

  /** Creates or replaces a symlink atomically. */
  switchLink(path: string, target: string): void {
    real.symlinkSync(target, `${path}.new`);
    real.renameSync(`${path}.new`, path);
    this.#notify({ to: `${path}.new` });
    this.#notify({ from: `${path}.new`, to: path });
    this.links.set(path, target);
    this.#namesChanged(path);
  }

  removeLink(path: string): void {
    real.unlinkSync(path);
    this.#notify({ from: path });
    this.links.delete(path);
    this.#namesChanged(path);
  }

  /** Sets the number of zeros after the file's text. */
  preallocate(inode: Inode, bytes: number): void {
    this.append(inode, Buffer.alloc(0));
    if (inode.writerFd !== undefined) real.ftruncateSync(inode.writerFd, inode.content.size + bytes);
  }

  /** What overlayfs does at the first write to a file of the image. */
  copyUp(inode: Inode, { keepsIno }: { readonly keepsIno: boolean }): void {
    inode.wasCopiedUp = true;
    if (!keepsIno) inode.ino = this.#freeIno();
    inode.btimeNs = this.#nowNs();
  }

  /** Makes changes as a program that opens the file for them. */
  whileOpen(inode: Inode, change: () => void): void {
    for (const listener of this.useListeners) listener(inode, "open");
    change();
    for (const listener of this.useListeners) listener(inode, "close");
  }

  openReader(path: string, inode: Inode): void {
    inode.readerFd ??= real.openSync(path, constants.O_RDONLY);
    for (const listener of this.useListeners) listener(inode, "open");
  }

  closeWriter(inode: Inode): void {
    if (inode.writerFd === undefined) return;
    real.closeSync(inode.writerFd);
    inode.writerFd = undefined;
    for (const listener of this.useListeners) listener(inode, "close");
    this.forgetGone();
  }

  /** Frees the inode numbers of files that are deleted and closed. */
  forgetGone(): void {
    this.#inodes = this.#inodes.filter(
      ({ paths, writerFd, readerFd, agentFds }) =>
        paths.size > 0 || (writerFd ?? readerFd) !== undefined || agentFds > 0,
    );
  }

  close(): void {
    for (const fd of this.#inodes.flatMap(({ writerFd, readerFd }) => [writerFd, readerFd]))
      if (fd !== undefined) real.closeSync(fd);
  }

  #copy({ content, pastPaths }: Inode, path: string, kind: Source["kind"], bytes: Buffer): Inode {
    const copy = this.at(path) ?? this.create(path, content.log);
    if (copy.content.size > 0) this.truncate(copy, 0);
    for (const past of pastPaths) copy.pastPaths.add(past);
    this.#write(copy, bytes);
    inherit(copy.content, { kind, content, length: content.size });
    this.closeWriter(copy);
    return copy;
  }

  /** Returns false if the file is deleted and its writer has closed it. */
  #write(inode: Inode, bytes: Buffer, position = inode.content.size): boolean {
    if (inode.writerFd === undefined) {
      const [path] = inode.paths;
      if (path === undefined) return false;
      inode.writerFd = real.openSync(path, constants.O_WRONLY);
    }
    real.writeSync(inode.writerFd, bytes, 0, bytes.byteLength, position);
    this.#notify({ inode });
    inode.mtimeNs = this.#nowNs();
    inode.ctimeNs = inode.mtimeNs;
    return true;
  }

  #notify(change: DiskChange): void {
    for (const listener of this.listeners) listener(change);
  }

  #addName(inode: Inode, path: string): void {
    this.#namesChanged(path);
    inode.paths.add(path);
    inode.pastPaths.add(path);
    inode.ctimeNs = this.#nowNs();
  }

  #makeFolder(folder: string): void {
    if (this.#folderChanges.has(folder) || real.existsSync(folder)) return;
    this.#makeFolder(dirname(folder));
    real.mkdirSync(folder);
    this.#notify({ to: folder, isFolder: true });
    this.#namesChanged(folder);
  }

  #namesChanged(path: string): void {
    this.#changes += FINE_NS;
    this.#folderChanges.set(dirname(path), { serialNs: this.#changes, atMs: this.#options.wallMs() });
  }

  #newContent(inode: Inode, log: string): Content {
    inode.content = new Content(this.contents.length, inode, log);
    this.contents.push(inode.content);
    return inode.content;
  }

  /** The lowest free number, as in ext4. */
  #freeIno(): bigint {
    const used = new Set(this.#inodes.map((inode) => inode.ino));
    let ino = FIRST_INO;
    while (used.has(ino) || ino === this.imageIno) ino += 1n;
    return ino;
  }

  #nowNs(): bigint {
    const { tickMs, wallMs } = this.#options;
    const nowMs = Math.floor(wallMs());
    if (tickMs > 0) return BigInt(Math.floor(nowMs / tickMs) * tickMs) * NS_PER_MS;
    this.#changes += FINE_NS;
    return BigInt(nowMs) * NS_PER_MS + this.#changes;
  }
}

function inherit(content: Content, source: Source): void {
  content.source = source;
  content.events = source.content.events.filter(({ offset }) => offset < source.length);
  content.append(source.content.bytes.subarray(0, source.length));
}
