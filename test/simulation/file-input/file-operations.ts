import { hash } from "node:crypto";
import { basename, dirname, join } from "node:path";
import { seededRandom } from "../../support/simulation/seeded-random.ts";
import type { Content } from "./content.ts";
import { IMAGE_BTIME_NS, type Inode } from "./inode.ts";
import type { FileOperation, Settings, Text } from "./scenario.ts";
import type { World } from "./world.ts";

export const DEFAULT_LOG = "a.log";
export const SYMLINK = "current";

const ROTATED_FILES_MAX = 4;
const CYCLE_LENGTH = 3;
const DAY_MS = 86_400_000;
const FIRST_DATE_MS = Date.UTC(2027, 0, 1);
const BLOCK_BYTES = 4096;
/** The agent identifies a file by its first 1 KiB. A disk fails a whole page, so those bytes fail together. */
const HEAD_BYTES = 1024;
const LOCAL_FAILURE_BYTES = 60;
/** Larger files are not refilled or repeated, to keep runs fast. */
const REWRITE_BYTES_MAX = 5_000;
const DEFAULT_WIDTH = 0.25;

/** What programs and logrotate do to the simulated disk. */
export class FileOperations {
  readonly #world: World;
  readonly #naming: Settings["naming"];
  readonly #unwritten: (() => void)[] = [];
  #rotations = 0;

  constructor(world: World, { naming, otherFiles, hasImage }: Settings) {
    this.#world = world;
    this.#naming = naming;
    if (otherFiles > 0) world.create(world.path("other-0.dat")).content.kind = "foreign";
    // Hard links are much cheaper to create than files.
    for (let i = 1; i < otherFiles; i += 1)
      world.link(world.path("other-0.dat"), world.path(`other-${i}.dat`));
    if (!hasImage) return;
    const inode = world.create(world.path(DEFAULT_LOG));
    this.#append(inode, {});
    world.imageIno = inode.ino;
    if (inode.btimeNs !== 0n) inode.btimeNs = IMAGE_BTIME_NS;
  }

  apply(op: FileOperation): void {
    const world = this.#world;
    const path = world.path(("log" in op ? op.log : undefined) ?? DEFAULT_LOG);
    const live = world.at(path);
    const rotated = this.#rotated(("file" in op ? op.file : undefined) ?? 0);
    switch (op.op) {
      case "create":
        if (live === undefined) this.#create(path, op.targetFolder);
        break;
      case "append":
        this.#append(live ?? this.#create(path), op);
        break;
      case "append out of order": {
        const inode = live ?? this.#create(path);
        const from = inode.content.size;
        this.#append(inode, op);
        this.#unwritten.push(
          world.delayWrite(inode, { from, to: Math.floor((from + inode.content.size) / 2) }),
        );
        break;
      }
      case "begin line":
      case "end line":
        world.appendCutRow(live ?? this.#create(path), op.op === "begin line" ? "P" : "F");
        break;
      case "write back":
        for (const write of this.#unwritten.splice(0)) write();
        break;
      case "append to foreign":
        this.#appendToForeign(world.path(op.name ?? "other.txt"), op);
        break;
      case "fail reads":
        failReads(op.file === undefined ? live : rotated, op);
        break;
      case "delete archives":
        for (const { content, paths } of world.inodes)
          if (content.source?.kind === "compressed") for (const name of [...paths]) world.unlink(name);
        break;
      case "deliver archive": {
        const name = world.path(`${op.name ?? "export"}.gz`);
        if (world.at(name) !== undefined) break;
        const original = world.create(`${name}.source`, name);
        this.#append(original, op);
        const finish = world.deliver(original, name);
        if (op.isPartial === true) this.#unwritten.push(finish);
        else finish();
        break;
      }
      case "heal reads":
        for (const inode of world.inodes) inode.badRange = undefined;
        break;
      case "append to rotated":
      case "delete rotated":
      case "compress":
      case "shred":
      case "move back":
        if (rotated !== undefined) this.#applyToRotated(op, path, rotated);
        break;
      default:
        if (live !== undefined) this.#applyToLive(op, path, live);
    }
  }

  #applyToRotated(op: FileOperation, log: string, inode: Inode): void {
    const world = this.#world;
    const [path] = inode.paths;
    if (op.op === "append to rotated" && !(op.ifOpen && inode.writerFd === undefined))
      this.#append(inode, op);
    if (path === undefined) return;
    if (op.op === "delete rotated") this.#delete(path, op);
    if (op.op === "move back" && world.at(log) === undefined && !isSymlink(log)) {
      inode.wasRelinked = true;
      world.rename(path, log);
    }
    // logrotate compresses and shreds only the files that it has named.
    if (inode.paths.size !== 1 || !/[.-]\d+$|\.\d\.log$/.test(path)) return;
    if (op.op === "compress") world.compress(path, op.zstd === true ? "zst" : "gz", op);
    if (op.op === "shred") this.#shred(inode);
  }

  #applyToLive(op: FileOperation, path: string, inode: Inode): void {
    const world = this.#world;
    const old = inode.content;
    switch (op.op) {
      case "rotate":
        if (!isSymlink(path)) this.#rotate(path, inode, op.by);
        if (op.noCreate !== true) this.#create(path);
        if (op.repeat === true) this.#repeat(old, world.at(path));
        break;
      case "copytruncate":
        if (old.size === 0) break;
        world.copy(inode, this.#freeRotatedName((op.ofTarget && world.links.get(path)) || path));
        if (op.gap === true) this.#append(inode, {});
        world.whileOpen(inode, () => world.truncate(inode, 0));
        if (op.repeat === true) this.#repeat(old, inode);
        break;
      case "truncate":
        world.whileOpen(inode, () => {
          this.#truncate(inode, op);
          if (op.repeat === true) this.#repeat(old, inode);
        });
        break;
      case "delete":
        this.#delete(path, op);
        if (op.withFolder === true) world.removeFolder(dirname(path));
        break;
      case "delete symlink":
        if (isSymlink(path)) world.removeLink(path);
        break;
      case "open reader":
        world.openReader(path, inode);
        break;
      case "link":
      case "rename": {
        const to = world.path(op.to ?? "moved");
        if (isSymlink(path) || world.at(to) !== undefined) break;
        inode.wasRelinked ||= op.op === "link" || world.logs.includes(to);
        world[op.op](path, to);
        break;
      }
      case "touch":
        world.touch(inode);
        break;
      case "preallocate":
        world.preallocate(inode, (op.blocks ?? 1) * BLOCK_BYTES);
        break;
      case "copy up":
        if (inode.btimeNs !== IMAGE_BTIME_NS || old !== world.contents.find(({ kind }) => kind === "log"))
          break;
        world.copyUp(inode, { keepsIno: op.keepsIno === true });
        this.#append(inode, {});
    }
  }

  #rotate(path: string, inode: Inode, by: "link" | "copy" | undefined): void {
    const world = this.#world;
    const to = this.#freeRotatedName(path);
    if (by === "copy") {
      world.copy(inode, to);
      world.closeWriter(inode);
    } else world[by ?? "rename"](path, to);
    if (by !== undefined) world.unlink(path);
  }

  /** The uncompressed log files that are not at a log's path, including deleted ones that are still open. */
  #rotated(index: number): Inode | undefined {
    const world = this.#world;
    const live = world.logs.map((path) => world.at(path));
    const rotated = world.inodes.filter(
      (inode) =>
        inode.content.kind === "log" && inode.content.source?.kind !== "compressed" && !live.includes(inode),
    );
    return rotated.at(-1 - (index % rotated.length));
  }

  #create(path: string, targetFolder = "app"): Inode {
    const world = this.#world;
    if (!isSymlink(path)) return world.create(path);
    const target = world.path(`${targetFolder}/${world.contents.length}.txt`);
    const inode = world.create(target, path);
    world.switchLink(path, target);
    return inode;
  }

  #append(inode: Inode, { text, lines = 1, width = DEFAULT_WIDTH, part = 1 }: Partial<Text>): void {
    if (text === undefined && this.#world.events !== undefined) {
      this.#world.appendEvents(inode, { lines, width }, (length) => Math.ceil(part * length));
      return;
    }
    const bytes =
      text === undefined
        ? Buffer.concat(Array.from({ length: lines }, () => this.#world.line(inode.content, width)))
        : Buffer.from(text);
    this.#world.append(inode, bytes.subarray(0, Math.ceil(part * bytes.byteLength)));
  }

  #appendToForeign(path: string, text: Partial<Text>): void {
    if (this.#world.at(path) === undefined) this.#world.create(path).content.kind = "foreign";
    const inode = this.#world.at(path);
    if (inode?.content.kind === "foreign") this.#append(inode, text);
  }

  #repeat(old: Content, inode: Inode | undefined): void {
    if (inode?.content.size !== 0 || old.completeLinesTo === 0 || old.size > REWRITE_BYTES_MAX) return;
    this.#world.append(inode, old.bytes);
    inode.content.events = [...old.events];
    inode.content.repeats = old.repeats ?? old;
  }

  #truncate(inode: Inode, { keep = 0, refill = 0 }: { keep?: number; refill?: number }): void {
    const { size } = inode.content;
    if (size === 0) return;
    const length = Math.floor(keep * size);
    // The next write would restore the rest of an event that is cut.
    this.#world.truncate(
      inode,
      inode.content.events.findLast(({ offset }) => offset <= length)?.offset ?? length,
    );
    const missing = size > REWRITE_BYTES_MAX ? 0 : Math.floor(refill * size) - inode.content.size;
    if (missing <= 0) return;
    if (this.#world.events !== undefined) {
      const cut = (length: number) => (refill === 1 ? missing : length);
      this.#world.appendEvents(inode, { bytes: missing, width: DEFAULT_WIDTH }, cut);
      return;
    }
    let text = "";
    while (text.length < missing) text += this.#world.line(inode.content, DEFAULT_WIDTH);
    this.#append(inode, { text: refill === 1 ? `${text.slice(0, missing - 1)}\n` : text });
  }

  #shred(inode: Inode): void {
    const random = seededRandom(this.#world.contents.length);
    const length = Math.ceil((inode.content.size + 1) / BLOCK_BYTES) * BLOCK_BYTES;
    this.#world.truncate(inode, 0);
    this.#world.append(inode, Buffer.from(Array.from({ length }, () => 1 + Math.floor(random.next() * 255))));
    inode.content.kind = "noise";
  }

  #delete(path: string, { staysOpen = false }: { staysOpen?: boolean } = {}): void {
    const inode = this.#world.at(path);
    if (inode === undefined) return;
    if (!staysOpen) this.#world.closeWriter(inode);
    this.#world.unlink(this.#world.links.get(path) ?? path);
  }

  /** Returns the name for the next rotated file, after moving or deleting the files that are in the way. */
  #freeRotatedName(path: string): string {
    const rotation = this.#rotations++;
    switch (this.#naming) {
      case "numbered":
        return this.#shift((number) => `${path}.${number}`);
      case "infix":
        return this.#shift((number) => path.replace(/(?:\.log)?$/, (ending) => `.${number - 1}${ending}`));
      case "reused":
        return `${path}.1`;
      case "weekday":
        return `${path}.${WEEKDAYS[rotation % WEEKDAYS.length]}`;
      case "subfolder":
        return this.#shift((number) => join(dirname(path), "old", `${basename(path)}.${number}`));
      case "dated":
        return `${path}-${dateOf(rotation).replaceAll("-", "")}`;
      case "random":
        return `${path.replace(/\.log$/, "")}-f${hash("sha256", `${rotation}`).slice(0, 12)}e.txt`;
      case "cyclic": {
        const name = `${path}.${1 + (rotation % CYCLE_LENGTH)}`;
        for (const ending of ENDINGS) this.#delete(name + ending);
        return name;
      }
    }
  }

  /** name.1 → name.2 → … */
  #shift(nameOf: (number: number) => string): string {
    for (const ending of ENDINGS) {
      this.#delete(nameOf(ROTATED_FILES_MAX) + ending);
      for (let i = ROTATED_FILES_MAX - 1; i >= 1; i -= 1)
        this.#world.rename(nameOf(i) + ending, nameOf(i + 1) + ending);
    }
    return nameOf(1);
  }
}

const WEEKDAYS = ["Mon", "Tue", "Wed"];
const ENDINGS = ["", ".gz", ".zst"];

/** `2027-01-01` for day 0. */
export function dateOf(day: number): string {
  return new Date(FIRST_DATE_MS + day * DAY_MS).toISOString().slice(0, 10);
}

function isSymlink(path: string): boolean {
  return basename(path) === SYMLINK;
}

function failReads(inode: Inode | undefined, { at = 0, isLocal = false }): void {
  if (inode === undefined) return;
  const offset = Math.floor(at * inode.content.size);
  inode.badRange = {
    from: offset < HEAD_BYTES ? 0 : offset,
    to: isLocal ? Math.max(offset, HEAD_BYTES) + LOCAL_FAILURE_BYTES : Number.POSITIVE_INFINITY,
  };
}
