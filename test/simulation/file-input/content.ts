import type { Inode } from "./inode.ts";
import type { LogEvent } from "./records/events.ts";

const LF = 10;

/** Where the first bytes of a content come from, if no program wrote them there. */
export interface Source {
  readonly kind: "copy" | "compressed" | "shortened";
  readonly content: Content;
  readonly length: number;
}

/** Every byte that a file held from its creation or a truncation to the next truncation. A compressed file has the plain bytes here. */
export class Content {
  /** Counts up in order of creation. */
  readonly number: number;
  readonly inode: Inode;
  /** The path that its lines were logged to. */
  readonly log: string;
  /** `foreign` is another program's file, and `noise` is what `shred` writes. */
  kind: "log" | "foreign" | "noise" = "log";
  source: Source | undefined;
  /** The first content to which a program wrote the same lines. */
  repeats: Content | undefined;
  /** The events that begin in it, in order. Empty if the lines are plain. */
  events: LogEvent[] = [];
  #buffer = Buffer.alloc(256);
  #size = 0;

  constructor(number: number, inode: Inode, log: string) {
    this.number = number;
    this.inode = inode;
    this.log = log;
  }

  get bytes(): Buffer {
    return this.#buffer.subarray(0, this.#size);
  }

  get size(): number {
    return this.#size;
  }

  /** The offset after the last newline. */
  get completeLinesTo(): number {
    return this.bytes.lastIndexOf(LF) + 1;
  }

  /** The part of its last event that is not written yet. */
  get unwritten(): Buffer {
    const last = this.events.at(-1);
    return last?.bytes.subarray(this.#size - last.offset) ?? Buffer.alloc(0);
  }

  get isTruncated(): boolean {
    return this.inode.content !== this;
  }

  /** Whether a path still leads to it. */
  get exists(): boolean {
    return !this.isTruncated && this.inode.paths.size > 0;
  }

  /** The content that it is a plain or compressed copy of. */
  get copyOf(): Content | undefined {
    return this.source?.kind === "shortened" ? undefined : this.source?.content;
  }

  /** The content at the start of its chain of copies, or itself. */
  get original(): Content {
    return this.copyOf?.original ?? this;
  }

  append(bytes: Buffer): void {
    const end = this.#size + bytes.byteLength;
    if (end > this.#buffer.byteLength) this.#buffer = Buffer.concat([this.bytes], 2 * end);
    bytes.copy(this.#buffer, this.#size);
    this.#size = end;
  }

  /** How many leading bytes of `bytes` it has at `offset`. */
  matchLength(bytes: Buffer, offset: number): number {
    const end = Math.min(bytes.byteLength, this.#size - offset);
    if (end > 0 && bytes.compare(this.#buffer, offset, offset + end, 0, end) === 0) return end;
    let length = 0;
    while (length < end && bytes[length] === this.#buffer[offset + length]) length += 1;
    return length;
  }

  has(bytes: Buffer, offset: number): boolean {
    return this.matchLength(bytes, offset) === bytes.byteLength;
  }

  toString(): string {
    const where = this.isTruncated ? "truncated" : [...this.inode.paths].join(" and ") || "deleted";
    const source = this.source === undefined ? "" : `, ${this.source.kind} c${this.source.content.number}`;
    return `c${this.number} of ${this.log} (${this.size} bytes${source}, ${where})`;
  }
}
