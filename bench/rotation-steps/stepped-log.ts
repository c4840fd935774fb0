import fs from "node:fs";
import { basename, join } from "node:path";
import { gzipSync } from "node:zlib";

/** A program's log directory. Each change is one system call, and is followed by a pause. */
export class SteppedLog {
  readonly folder: string;
  readonly #pause: () => Promise<void>;
  /** The number of lines so far. Each has the directory's name and its own number. */
  lines = 0;
  #fd: number | undefined;
  #isHeld = false;

  constructor(folder: string, pause: () => Promise<void>) {
    this.folder = folder;
    this.#pause = pause;
    fs.mkdirSync(folder, { recursive: true });
  }

  /** Writes a line, unless the log is closed or held. */
  write(): void {
    if (this.#fd === undefined || this.#isHeld) return;
    this.lines += 1;
    fs.writeSync(this.#fd, `${basename(this.folder)} ${this.lines} ${"x".repeat(60)}\n`);
  }

  /** No line is written during these steps. */
  async held(steps: () => Promise<void>): Promise<void> {
    this.#isHeld = true;
    await steps();
    this.#isHeld = false;
  }

  close(): void {
    if (this.#fd !== undefined) fs.closeSync(this.#fd);
    this.#fd = undefined;
  }

  /** Later lines go to this file. */
  open(name: string): Promise<void> {
    this.close();
    this.#fd = fs.openSync(this.#path(name), "a");
    return this.#pause();
  }

  touch(name: string): Promise<void> {
    fs.appendFileSync(this.#path(name), "");
    return this.#pause();
  }

  truncate(name: string): Promise<void> {
    fs.truncateSync(this.#path(name));
    return this.#pause();
  }

  mkdir(name: string): Promise<void> {
    fs.mkdirSync(this.#path(name), { recursive: true });
    return this.#pause();
  }

  symlink(target: string, name: string): Promise<void> {
    fs.symlinkSync(target, this.#path(name));
    return this.#pause();
  }

  link(from: string, to: string): Promise<void> {
    fs.linkSync(this.#path(from), this.#path(to));
    return this.#pause();
  }

  /** This and the following methods do nothing if the file is missing, as at the first rotations. */
  async rename(from: string, to: string): Promise<void> {
    if (!this.#has(from)) return;
    fs.renameSync(this.#path(from), this.#path(to));
    await this.#pause();
  }

  async remove(name: string): Promise<void> {
    if (!this.#has(name)) return;
    fs.rmSync(this.#path(name), { recursive: true });
    await this.#pause();
  }

  /** Creates the copy, and writes it in two halves. */
  async copy(from: string, to: string, encode = (bytes: Buffer) => bytes): Promise<void> {
    if (!this.#has(from)) return;
    await this.touch(to);
    const bytes = encode(fs.readFileSync(this.#path(from)));
    for (const half of [bytes.subarray(0, bytes.length >> 1), bytes.subarray(bytes.length >> 1)]) {
      fs.appendFileSync(this.#path(to), half);
      await this.#pause();
    }
  }

  /** Replaces a file with its archive. */
  async gzip(from: string, { to = `${from}.gz`, keepsMtime = false } = {}): Promise<void> {
    if (!this.#has(from)) return;
    await this.copy(from, to, (bytes) => gzipSync(bytes));
    if (keepsMtime) {
      const { atimeMs, mtimeMs } = fs.statSync(this.#path(from));
      fs.utimesSync(this.#path(to), atimeMs / 1_000, mtimeMs / 1_000);
      await this.#pause();
    }
    await this.remove(from);
  }

  #has(name: string): boolean {
    return fs.lstatSync(this.#path(name), { throwIfNoEntry: false }) !== undefined;
  }

  #path(name: string): string {
    return join(this.folder, name);
  }
}
