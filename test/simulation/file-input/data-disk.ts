import { constants } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { Disk, DiskFile } from "../../../base/fs/disk.ts";
import type { Random } from "../../../base/random.ts";
import { dataPath } from "../../../logagent/state/data-files.ts";
import type { MemoryDisk } from "../../support/fakes/memory-disk.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import { quickDisk } from "./data-folder.ts";
import type { StatePart } from "./scenario.ts";
import { type PathCall, readUnwatched, real } from "./watched-fs.ts";

/**
 * The disk of a data directory. A power cut reaches all of it. The files are in memory, except for the disk buffer's, because the
 * agent reads those as it reads logs.
 */
export class DataDisk {
  readonly memory: MemoryDisk;
  readonly dataDir: string;
  /** The agent ID that the file IDs were made for. */
  owner: string | undefined;
  /** What can't be listed or opened. */
  denied: StatePart | undefined;
  readonly #copies: RealFolder;
  readonly #checksums: RealFolder;
  #powerCuts = 0;

  constructor(dataDir: string, memory = quickDisk()) {
    this.dataDir = dataDir;
    this.memory = memory;
    this.#copies = new RealFolder(dataPath(dataDir, "diskBuffer"));
    this.#checksums = new RealFolder(dataPath(dataDir, "diskBufferChecksums"));
  }

  /** One process's view of the disk. */
  forProcess(): Disk {
    const memory = this.memory.forProcess();
    const realAt = (path: string) => [this.#copies, this.#checksums].find((one) => one.path === path);
    return {
      ...memory,
      open: async (path, options) => {
        this.checkAccess(path, "open");
        return realAt(dirname(path))?.open(path) ?? memory.open(path, options);
      },
      makeFolder: async (path) => {
        if (realAt(path) !== undefined) real.mkdirSync(path, { recursive: true });
        await memory.makeFolder(path);
      },
      syncFolder: async (path) => {
        realAt(path)?.syncNames();
        await memory.syncFolder(path);
      },
    };
  }

  /** Throws EACCES for a path that is denied. */
  checkAccess(path: string, call: PathCall): void {
    if (this.#isDenied(path, call))
      throw Object.assign(new Error(`EACCES: permission denied, ${call}`), { code: "EACCES" });
  }

  cutPower(random: Random): void {
    this.memory.crash({ random });
    this.#copies.cutPower(random);
    // Fixed seeds depend on the number of draws from `random`.
    this.#checksums.cutPower(seededRandom(++this.#powerCuts));
  }

  #isDenied(path: string, call: PathCall): boolean {
    switch (this.denied) {
      case undefined:
        return false;
      case "data directory":
        // A failed probe for the state of another feature would load that feature, which is not simulated.
        return path.startsWith(call === "open" ? this.dataDir : this.#copies.path);
      case "disk buffer":
        return path === this.#copies.path || dirname(path) === this.#copies.path;
      case "copies":
        return call === "open" && dirname(path) === this.#copies.path;
      case "checksums":
        return path.startsWith(this.#checksums.path);
    }
  }
}

/** A folder of the disk buffer. */
class RealFolder {
  readonly path: string;
  /** By inode number: the bytes of each buffer file at its last sync. */
  #synced = new Map<number, Buffer>();
  /** The buffer's files at the last sync of its folder, by name. */
  #names = new Map<string, Buffer>();

  constructor(path: string) {
    this.path = path;
  }

  /** An unsynced name is kept or dropped. So is the end of an unsynced buffer file, as with ext4's `data=ordered`. */
  cutPower(random: Random): void {
    const live = this.#liveNames();
    const survivors = new Map<string, Buffer>();
    for (const name of new Set([...this.#names.keys(), ...live])) {
      const path = join(this.path, name);
      const synced = this.#names.get(name);
      const isChanged = live.includes(name) !== (synced !== undefined);
      const exists = live.includes(name) !== (isChanged && random.next() < 0.5);
      if (exists)
        survivors.set(name, live.includes(name) ? this.#afterPowerCut(path, random) : (synced as Buffer));
      else real.rmSync(path, { force: true });
    }
    for (const [name, bytes] of survivors) {
      const path = join(this.path, name);
      if (!live.includes(name)) writeAt(path, [bytes], 0);
      else if (bytes.length < real.statSync(path).size)
        withFd(path, (fd) => real.ftruncateSync(fd, bytes.length));
      this.#synced.set(real.statSync(path).ino, bytes);
    }
    this.syncNames();
  }

  /** A copy only grows. */
  #afterPowerCut(path: string, random: Random): Buffer {
    const bytes = readUnwatched(path);
    const syncedBytes = this.#synced.get(real.statSync(path).ino)?.length ?? 0;
    if (syncedBytes >= bytes.length) return bytes;
    const share = [0, random.next(), 1][Math.floor(random.next() * 3)] as number;
    return bytes.subarray(0, syncedBytes + Math.floor(share * (bytes.length - syncedBytes)));
  }

  #liveNames(): string[] {
    return real.existsSync(this.path) ? real.readdirSync(this.path).sort() : [];
  }

  syncNames(): void {
    const syncedBytes = (name: string) => this.#synced.get(real.statSync(join(this.path, name)).ino);
    this.#names = new Map(this.#liveNames().map((name) => [name, syncedBytes(name) ?? Buffer.alloc(0)]));
  }

  /** It holds no descriptor, which a killed agent would leak. */
  open(path: string): DiskFile {
    const isNew = !real.existsSync(path);
    const { ino } = withFd(path, (fd) => real.fstatSync(fd));
    if (isNew) this.#synced.delete(ino);
    return {
      size: async () => real.statSync(path).size,
      read: async (target, position) => readUnwatched(path).subarray(position).copy(target),
      write: async (buffers, position) => writeAt(path, buffers, position),
      truncate: async (length) => withFd(path, (fd) => real.ftruncateSync(fd, length)),
      setMtime: async (mtimeMs) => real.utimesSync(path, mtimeMs / 1000, mtimeMs / 1000),
      sync: async () => {
        const bytes = readUnwatched(path);
        this.#synced.set(ino, bytes);
        if (this.#names.has(basename(path))) this.#names.set(basename(path), bytes);
      },
      close: async () => undefined,
    };
  }
}

function writeAt(path: string, buffers: readonly Uint8Array[], position: number): void {
  withFd(path, (fd) => real.writevSync(fd, buffers, position));
}

function withFd<Result>(path: string, use: (fd: number) => Result): Result {
  const fd = real.openSync(path, constants.O_WRONLY | constants.O_CREAT);
  try {
    return use(fd);
  } finally {
    real.closeSync(fd);
  }
}
