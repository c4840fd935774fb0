import type { BigIntStats, Stats } from "node:fs";
import { CodedError } from "../../../base/errors.ts";
import type { Content } from "./content.ts";
import type { Facts } from "./facts.ts";
import type { Inode } from "./inode.ts";
import { showAsWorld } from "./shown-stats.ts";
import { type FsWatcher, real } from "./watched-fs.ts";

/** What the agent sees of files, call by call, and what happens between two of its calls. */
export class Looks implements FsWatcher {
  /** Calls so far. */
  calls = 0;
  readonly #facts: Facts;
  readonly #letGo: (content: Content) => void;
  readonly #fds = new Map<number, Inode>();
  /** Open since before the last poll. */
  #heldFds = new Set<number>();
  /** Shipped, rotated and closed files that this poll has found larger, but has not opened yet; with what was seen before. */
  readonly #grownClosed = new Map<Content, number>();
  #amid: { calls: number; act: () => void } | undefined;

  constructor(facts: Facts, options: { readonly letGo: (content: Content) => void }) {
    this.#facts = facts;
    this.#letGo = options.letGo;
  }

  get openFiles(): number {
    return this.#fds.size;
  }

  /** `act` happens before the call after so many, unless they do not come to that. */
  interruptAfter(calls: number, act: () => void): void {
    this.#amid = { calls, act };
  }

  interruptNoMore(): void {
    this.#amid = undefined;
  }

  /** The open files are those of a frozen agent from now on. Returns the function that makes them the living one's again. */
  setAside(): () => void {
    const fds = [...this.#fds];
    for (const [, inode] of fds) Object.assign(inode, { agentFds: 0, isHeldByZombie: true });
    this.#fds.clear();
    this.polled();
    return () => {
      for (const [fd, inode] of fds) {
        this.#fds.set(fd, inode);
        Object.assign(inode, { agentFds: inode.agentFds + 1, isHeldByZombie: false });
      }
    };
  }

  /** What is open now is held. */
  polled(): void {
    this.#heldFds = new Set(this.#fds.keys());
    this.#grownClosed.clear();
  }

  beforeCall(): void {
    this.calls += 1;
    const amid = this.#amid;
    if (amid === undefined || --amid.calls >= 0) return;
    this.#amid = undefined;
    amid.act();
    // `shred -u` also makes such a file larger and deletes it. A size alone can't tell that from a late line.
    for (const [content, seen] of this.#grownClosed) if (content.inode.paths.size === 0) content.seen = seen;
  }

  looked(stats: BigIntStats | Stats, path: string | undefined): void {
    const { world, ids, knownIds } = this.#facts;
    const inode = showAsWorld(stats, path, world);
    if (inode === undefined) return;
    const { content } = inode;
    // The agent asks who is at a name, and not about this file: it closes another one, or has lost track of this one.
    const isInPassing = this.#facts.isEnding || content.missed;
    // A file that has no id yet is being opened, and a name alone binds to nothing.
    const isKnown =
      path === undefined ? ids.isMintedFor(content, knownIds) : content.seen > 0 && !isInPassing;
    if (content.isLate && inode.agentFds === 0 && content.settled.prefix >= content.seen)
      this.#grownClosed.set(content, content.seen);
    if (isKnown) content.seen = Math.max(content.seen, Number(stats.size) > content.size ? 0 : content.size);
  }

  opened(fd: number): void {
    const inode = this.#facts.world.byRealIno(real.fstatSync(fd, { bigint: true }).ino);
    if (inode === undefined) return;
    this.#fds.set(fd, inode);
    inode.agentFds += 1;
    this.#grownClosed.delete(inode.content);
  }

  closes(fd: number): void {
    const inode = this.#fds.get(fd);
    if (inode === undefined) return;
    this.#fds.delete(fd);
    inode.agentFds -= 1;
    const isLetGo = this.#heldFds.delete(fd) && inode.agentFds === 0;
    if (isLetGo && !this.#facts.isEnding) this.#facts.watch(() => this.#letGo(inode.content));
    this.#facts.world.forgetGone();
  }

  readable(fd: number, position: number, bytes: number): number {
    const { bad, content } = this.#fds.get(fd) ?? {};
    if (bad === undefined || content === undefined) return bytes;
    // At the end of a file the disk is not asked.
    const isBad = position < Math.min(bad.to, content.size) && position + bytes > bad.from;
    if (!isBad) return bytes;
    if (position < bad.from) return bad.from - position;
    // What is compared are hashes of many bytes: of those before it nothing is known either.
    content.unreadFrom = 0;
    content.wasUnreadable = true;
    throw new CodedError("EIO", "EIO: i/o error, read");
  }

  read(fd: number, position: number, bytes: number): void {
    const { ids, knownIds } = this.#facts;
    const content = this.#fds.get(fd)?.content;
    if (content === undefined || bytes === 0) return;
    // What is held against others, to tell which of them it is, is nobody's yet.
    const isKnown = content.seen > 0 || ids.isMintedFor(content, knownIds);
    if (isKnown)
      content.seen = Math.max(content.seen, position + bytes > content.size ? 0 : position + bytes);
    content.noteRead(position, position + bytes);
  }
}
