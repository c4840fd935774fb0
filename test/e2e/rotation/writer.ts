import { closeSync, fstatSync, openSync, renameSync, writeFileSync, writeSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { parseArgs } from "node:util";
import { type LogManifest, lineOf, type WriterManifest, type WrittenContent } from "./written-log.ts";

/**
 * A typical logging program: it keeps its files open, appends blocks that may end in the middle of a line, and reopens
 * the files on SIGHUP. On SIGTERM it completes its last lines and writes a manifest of which bytes went where.
 *
 *     node writer.ts --folder F --manifest F --reopened F --log NAME=BYTES_PER_SECOND …
 */
const TICK_MS = 10;
/** Limits the burst after a pause. */
const BLOCK_BYTES_MAX = 512 * 1024;

const { values } = parseArgs({
  options: {
    folder: { type: "string", default: "." },
    manifest: { type: "string", default: "manifest.json" },
    /** A marker file, created after the logs are reopened. */
    reopened: { type: "string", default: "reopened" },
    log: { type: "string", multiple: true, default: [] },
  },
});

class LogFile {
  readonly #name: string;
  readonly #bytesPerMs: number;
  #fd: number;
  #content: { ino: string; birthtimeNs: string; from: number; size: number };
  readonly #done: WrittenContent[] = [];
  #lines = 0;
  /** Generated text that is not written yet. */
  #rest = "";
  #owed = 0;

  constructor(name: string, bytesPerSecond: number) {
    this.#name = name;
    this.#bytesPerMs = bytesPerSecond / 1000;
    this.#fd = this.#open();
    this.#content = this.#begin(0);
  }

  reopen(): void {
    closeSync(this.#fd);
    this.#end();
    this.#fd = this.#open();
    this.#content = this.#begin(this.#written);
  }

  write(elapsedMs: number): void {
    this.#owed = Math.min(this.#owed + elapsedMs * this.#bytesPerMs, BLOCK_BYTES_MAX);
    const bytes = Math.floor(this.#owed);
    if (bytes === 0) return;
    const parts = [this.#rest];
    for (let ready = this.#rest.length; ready < bytes;) {
      const line = lineOf(this.#name, this.#lines);
      this.#lines += 1;
      parts.push(line);
      ready += line.length;
    }
    const text = parts.join("");
    this.#append(text.slice(0, bytes));
    this.#rest = text.slice(bytes);
    this.#owed -= bytes;
  }

  close(): LogManifest {
    if (this.#rest.length > 0) this.#append(this.#rest);
    this.#end();
    closeSync(this.#fd);
    return { name: this.#name, contents: this.#done };
  }

  get #written(): number {
    return this.#content.from + this.#content.size;
  }

  #open(): number {
    return openSync(path.join(values.folder, `${this.#name}.log`), "a", 0o644);
  }

  #begin(from: number): { ino: string; birthtimeNs: string; from: number; size: number } {
    const { ino, birthtimeNs } = fstatSync(this.#fd, { bigint: true });
    return { ino: `${ino}`, birthtimeNs: `${birthtimeNs}`, from, size: 0 };
  }

  #end(): void {
    const { ino, birthtimeNs, from, size } = this.#content;
    this.#done.push({ ino, birthtimeNs, from, to: from + size });
  }

  /** As the only writer, it can tell from the size after a write whether a truncation came before or after it. */
  #append(text: string): void {
    const bytes = writeSync(this.#fd, text);
    if (bytes !== text.length) throw new Error(`Wrote ${bytes} of ${text.length} bytes to ${this.#name}.log`);
    const { size } = fstatSync(this.#fd);
    const expected = this.#content.size + bytes;
    if (size === bytes && size !== expected) {
      this.#end();
      this.#content = this.#begin(this.#written);
    } else if (size !== expected && size !== 0) {
      throw new Error(
        `${this.#name}.log has ${size} bytes, not ${expected}, ${bytes} or 0: who else writes?`,
      );
    }
    this.#content.size += bytes;
    if (size !== 0) return;
    this.#end();
    this.#content = this.#begin(this.#written);
  }
}

const files = values.log.map((spec) => {
  const [name = "", rate] = spec.split("=");
  return new LogFile(name, Number(rate));
});
let lastMs = performance.now();
const timer = setInterval(() => {
  const nowMs = performance.now();
  for (const file of files) file.write(nowMs - lastMs);
  lastMs = nowMs;
}, TICK_MS);

process.on("SIGHUP", () => {
  for (const file of files) file.reopen();
  writeFileSync(values.reopened, "");
});
process.once("SIGTERM", () => {
  clearInterval(timer);
  const manifest: WriterManifest = { logs: files.map((file) => file.close()) };
  writeFileSync(`${values.manifest}.new`, JSON.stringify(manifest));
  renameSync(`${values.manifest}.new`, values.manifest);
  process.exit(0);
});
console.log("writing");
