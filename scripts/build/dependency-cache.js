// Caches the tests' downloaded and built dependencies in .cache/parts, or in the folder named by TEST_DOWNLOADS.
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm } from "node:fs/promises";
import path from "node:path";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { CommandError } from "./progress.js";

/** The repository root. */
export const root = path.resolve(fileURLToPath(new URL("../..", import.meta.url)));

/**
 * Shared by every `go build`, so that Go compiles its standard library only once. Omitting debug data and raising GOGC
 * save a sixth of the compile time, and do not change the machine code.
 */
export const GO_BUILD = {
  args: ["build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w"],
  env: { CGO_ENABLED: "0", GOGC: "400" },
};

/**
 * For a program that runs for a moment. Without optimization it compiles in a quarter less time. The standard library
 * keeps the flags of GO_BUILD, and so its place in Go's cache.
 */
export const GO_BUILD_UNOPTIMIZED = {
  ...GO_BUILD,
  args: [...GO_BUILD.args, "-gcflags=all=-N -l -dwarf=false", "-gcflags=std=-dwarf=false"],
};

/** A registry can drop a connection, and Go and Maven then give up. Their caches keep what an attempt has fetched. */
const ATTEMPTS_MAX = 3;
const RETRY_MS = 2_000;

/** @type {Map<string, Promise<void>>} The builds in progress, by folder. */
const building = new Map();

/** A dependency is unavailable. The message says what is missing and how to get it. */
export class DependencyError extends Error {
  /**
   * @param {string} message
   * @param {string} [output] the tail of the failed command's output
   */
  constructor(message, output = "") {
    super(message);
    this.name = "DependencyError";
    this.output = output;
  }
}

/**
 * Builds a dependency unless it is cached. Concurrent calls share one build, which starts anew if a command fails.
 *
 * @param {string} name
 * @param {string} recipe the folder of its input files; changing them triggers a rebuild
 * @param {(target: string) => Promise<void>} make
 * @param {{ retryMs?: number }} [options]
 * @returns {Promise<string>} the dependency's folder
 */
export async function ensureDependency(name, recipe, make, { retryMs = RETRY_MS } = {}) {
  const folder = await dependencyFolder(name, recipe);
  const build =
    building.get(folder) ??
    withRetries(() => ensureFolder(folder, make), retryMs).finally(() => building.delete(folder));
  building.set(folder, build);
  await withDependencyError(name, () => build);
  return folder;
}

/**
 * @param {() => Promise<void>} work
 * @param {number} retryMs
 */
async function withRetries(work, retryMs) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await work();
    } catch (error) {
      if (!(error instanceof CommandError) || attempt === ATTEMPTS_MAX) throw error;
    }
    await sleep(retryMs);
  }
}

/**
 * Creates `folder` unless it exists. `make` fills a temporary folder, which is then renamed, so `folder` is always
 * complete. If two processes race, the loser discards its copy.
 *
 * @param {string} folder
 * @param {(target: string) => Promise<void>} make
 */
export async function ensureFolder(folder, make) {
  if (existsSync(folder)) return;
  await mkdir(path.dirname(folder), { recursive: true });
  const target = await mkdtemp(`${folder}.making-`);
  try {
    await make(target);
    await rename(target, folder);
  } catch (error) {
    await rm(target, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
}

/**
 * Returns the dependency's folder, or undefined if it is not cached.
 *
 * @param {string} name
 * @param {string} recipe
 */
export async function findDependency(name, recipe) {
  const folder = await dependencyFolder(name, recipe);
  return existsSync(folder) ? folder : undefined;
}

/**
 * @param {string} name
 * @param {string} recipe
 */
async function dependencyFolder(name, recipe) {
  const hash = createHash("sha256");
  for (const file of (await readdir(recipe)).sort())
    hash.update(file).update(await readFile(path.join(recipe, file)));
  const cache = path.resolve(process.env.TEST_DOWNLOADS || path.join(root, ".cache", "parts"));
  return path.join(cache, `${name}-${hash.digest("hex").slice(0, 8)}`);
}

/**
 * Runs `work`, and rethrows a CommandError as a DependencyError.
 *
 * @param {string} what
 * @param {() => Promise<void>} work
 * @throws {DependencyError}
 */
export async function withDependencyError(what, work) {
  try {
    await work();
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new DependencyError(
      `${what} cannot be had: ${error.message}. It is fetched over the network once, and kept after that.`,
      error.output,
    );
  }
}

/**
 * Whether the program is on the PATH.
 *
 * @param {string} program
 */
export function onPath(program) {
  return (process.env.PATH ?? "").split(path.delimiter).some((folder) => {
    try {
      accessSync(path.join(folder, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
