import { closeSync, openSync, renameSync, writeFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const LINE_BYTES = 150;
const TICK_MS = 10;

export interface Load {
  readonly files: number;
  /** The total for all files. */
  readonly linesPerSecond: number;
  readonly linesPerWrite: number;
  /** The rotation interval of each file, staggered across files. By default they never rotate. */
  readonly rotateSeconds?: number;
  /** The number of rotated files kept per log. The default is 2. */
  readonly rotatedFiles?: number;
}

/** Creates the files with one line each. */
export function makeLogs(folder: string, files: number): void {
  for (let file = 0; file < files; file += 1) writeFileSync(pathOf(folder, file), lineOf(file));
}

/** Appends to the files round-robin, and returns the number of lines written. */
export async function writeLogs(folder: string, load: Load, seconds: number): Promise<number> {
  const {
    files,
    linesPerSecond,
    linesPerWrite,
    rotateSeconds = Number.POSITIVE_INFINITY,
    rotatedFiles = 2,
  } = load;
  const fds = Array.from({ length: files }, (_, file) => openSync(pathOf(folder, file), "a"));
  const beganAtMs = performance.now();
  let lines = 0;
  let rotations = 0;
  for (let passed = 0; passed < seconds; passed = (performance.now() - beganAtMs) / 1000) {
    for (; lines < passed * linesPerSecond; lines += linesPerWrite) {
      const text = Array.from({ length: linesPerWrite }, (_, line) => lineOf(lines + line)).join("");
      writeSync(fds[(lines / linesPerWrite) % files] ?? -1, text);
    }
    for (; rotations + 1 <= (passed * files) / rotateSeconds; rotations += 1) {
      const file = rotations % files;
      closeSync(fds[file] ?? -1);
      fds[file] = rotate(pathOf(folder, file), Math.min(Math.floor(rotations / files), rotatedFiles - 1));
    }
    await sleep(TICK_MS);
  }
  for (const fd of fds) closeSync(fd);
  return lines;
}

/** Rotates by renaming, like logrotate. Returns the new file's descriptor. */
function rotate(path: string, olderFiles: number): number {
  for (let age = olderFiles; age > 0; age -= 1) renameSync(`${path}.${age}`, `${path}.${age + 1}`);
  renameSync(path, `${path}.1`);
  return openSync(path, "a");
}

function pathOf(folder: string, file: number): string {
  return join(folder, `app-${file}.log`);
}

function lineOf(number: number): string {
  const request = (Math.imul(number, 0x9e3779b1) >>> 0).toString(16);
  return `${`${Date.now()} INFO request ${request} for /orders/${number} took ${number % 997} ms `.padEnd(LINE_BYTES - 1, ".")}\n`;
}
