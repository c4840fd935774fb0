import fs, {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  statSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { dirname } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { CodedError } from "../../../../../../base/errors.ts";
import { type FixtureOptions, type Running, SourceFixture } from "../../../../../support/source-fixture.ts";

/** The largest step of the kernel clock that sets file times. */
const KERNEL_TICK_MS = 25;

/** Real files and a real source. The agent's wall clock agrees with the file times. */
export async function openCase(options?: FixtureOptions): Promise<SourceFixture> {
  const fixture = await SourceFixture.open(options);
  fixture.clock.wallMs = Date.now;
  return fixture;
}

/** Waits until new files get a later timestamp than existing ones. */
export async function kernelTick(): Promise<void> {
  await sleep(KERNEL_TICK_MS);
}

/** Longer than a rotated file must be quiet before its successor is read. */
export const SETTLED_MS = 5_000;

/** The content of a file with this many lines, each of which names its origin. */
export function numbered(name: string, from: number, count: number): string[] {
  return Array.from({ length: count }, (_, i) => `${name} line ${from + i}`);
}

export function text(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join("");
}

/** logrotate's `create`: deletes the oldest file, shifts the others by one, and creates an empty active file. */
export function rotate(fixture: SourceFixture, name: string, kept: number): void {
  for (let i = kept; i > 0; i--) {
    const older = fixture.path(i === 1 ? name : `${name}.${i - 1}`);
    try {
      renameSync(older, fixture.path(`${name}.${i}`));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  }
  writeFileSync(fixture.path(name), "");
}

/** The names that a rotation scheme gives to the rotated files of `app.log`, newest first, relative to its directory. */
export type Names = (nth: number) => string;

/** Enough for the longest test. */
const ROTATED_MAX = 100;

export type Packing = "gz" | "zst";

/** One rotation: shifts each rotated file by one, compressed or not. */
export function rotateTo(fixture: SourceFixture, names: Names): void {
  mkdirSync(dirname(fixture.path(names(1))), { recursive: true });
  for (let nth = ROTATED_MAX; nth >= 1; nth -= 1) {
    for (const pack of ["", ".gz", ".zst"]) {
      const from = fixture.path(names(nth)) + pack;
      if (existsSync(from)) renameSync(from, fixture.path(names(nth + 1)) + pack);
    }
  }
  renameSync(fixture.path("app.log"), fixture.path(names(1)));
}

/**
 * Replaces a file with an archive that keeps its times. The mtime is always rounded down. `Stats.mtime` is rounded to the nearest
 * millisecond, which is up on some machines and down on others, depending on the phase of the kernel's tick.
 */
export function compress(path: string, pack: Packing): void {
  const { atime, mtimeMs } = statSync(path);
  const content = readFileSync(path);
  writeFileSync(`${path}.${pack}`, pack === "gz" ? gzipSync(content) : zstdCompressSync(content));
  utimesSync(`${path}.${pack}`, atime, new Date(Math.floor(mtimeMs)));
  unlinkSync(path);
}

/** Writes ten lines and rotates, repeatedly. */
export async function rotateAgain(
  fixture: SourceFixture,
  names: Names,
  times: number,
  from: number,
  pack?: Packing,
): Promise<void> {
  for (let turn = 0; turn < times; turn += 1) {
    appendFileSync(fixture.path("app.log"), text(numbered("app", from + 10 * turn, 10)));
    await kernelTick();
    rotateTo(fixture, names);
    writeFileSync(fixture.path("app.log"), "");
    await kernelTick();
    if (pack !== undefined) compress(fixture.path(names(1)), pack);
  }
  appendFileSync(fixture.path("app.log"), text(numbered("app", from + 10 * times, 10)));
}

/** logrotate's `copytruncate`. */
export function copyTruncate(path: string, copy: string): void {
  copyFileSync(path, copy);
  truncateSync(path, 0);
}

/** Makes a file unreadable, also for root, until the result is disposed. */
export function denyOpening({ mock }: TestContext, path: string): Disposable {
  const { openSync } = fs;
  const opening = mock.method(fs, "openSync", (...args: Parameters<typeof openSync>) => {
    if (args[0] === path) throw new CodedError("EACCES", "permission denied");
    return openSync(...args);
  });
  syncBuiltinESMExports();
  return {
    [Symbol.dispose]: () => {
      opening.mock.restore();
      syncBuiltinESMExports();
    },
  };
}

/** Stops the agent, runs an action, and restarts the agent from the checkpoints on disk. */
export async function whileDown(
  fixture: SourceFixture,
  running: Running,
  happens?: () => void | Promise<void>,
): Promise<Running> {
  await fixture.stop(running);
  await fixture.checkpoints.close();
  await happens?.();
  fixture.sink.forget();
  await fixture.openCheckpoints();
  return fixture.start(running.context.entry);
}

/** Like `whileDown`, but kills the agent, so that the next run has only what was already on disk. */
export async function afterKill(
  fixture: SourceFixture,
  running: Running,
  happens?: () => void | Promise<void>,
): Promise<Running> {
  await fixture.checkpoints.persisted();
  await fixture.stop(running);
  await happens?.();
  fixture.sink.forget();
  await fixture.openCheckpoints();
  return fixture.start(running.context.entry);
}

/** The lines of one path, in order of arrival. */
export function linesAt(fixture: SourceFixture, name: string): string[] {
  return fixture.sink.arrived
    .filter((line) => line.path === fixture.path(name))
    .map((line) => line.value.toString("latin1"));
}

interface Loss {
  readonly from: number;
  readonly to: number | "unknown";
  readonly reason: string;
}

/** Every loss record in the log so far, as `[from, to, reason]`. */
export function losses(fixture: SourceFixture): [number, number | "unknown", string][] {
  return fixture.logged
    .flatMap((line) => (line.loss as Loss | undefined) ?? [])
    .map(({ from, to, reason }) => [from, to, reason]);
}
