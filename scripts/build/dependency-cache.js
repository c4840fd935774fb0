// Where fetched and built parts of the tests are kept: .cache/parts, or the folder that TEST_DOWNLOADS names.
import { createHash } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm } from "node:fs/promises";
import path from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { CommandError } from "./progress.js";

/** The project's folder. */
export const root = path.resolve(fileURLToPath(new URL("../..", import.meta.url)));

/**
 * For each `go build` of a part. The flags are the same for all, so Go compiles its standard library once. No debug data and
 * fewer collections of garbage save the compiler a sixth of its time, and the machine code is the same.
 */
export const GO_BUILD = {
  args: ["build", "-trimpath", "-gcflags=all=-dwarf=false", "-ldflags=-s -w"],
  env: { CGO_ENABLED: "0", GOGC: "400" },
};

/** A part cannot be had; the message says what is missing and how to get it. */
export class DependencyError extends Error {
  /**
   * @param {string} message
   * @param {string} [output] the end of what the failed command printed
   */
  constructor(message, output = "") {
    super(message);
    this.name = "DependencyError";
    this.output = output;
  }
}

/**
 * Makes a part unless it is there. It is made beside its place and renamed into it, so that a part that is there is
 * complete; of two processes that make it at once, the second drops its copy.
 *
 * @param {string} name
 * @param {string} recipe folder of files the part is made from: a change to them makes it anew
 * @param {(target: string) => Promise<void>} make
 * @returns {Promise<string>} the part's folder
 */
export async function ensureDependency(name, recipe, make) {
  const folder = await dependencyFolder(name, recipe);
  if (existsSync(folder)) return folder;
  await mkdir(path.dirname(folder), { recursive: true });
  const target = await mkdtemp(`${folder}.making-`);
  try {
    await translated(name, () => make(target));
    await rename(target, folder);
  } catch (error) {
    await rm(target, { recursive: true, force: true });
    if (!existsSync(folder)) throw error;
  }
  return folder;
}

/**
 * The part's folder; undefined if it was not made yet.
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
  const parts = path.resolve(process.env.TEST_DOWNLOADS || path.join(root, ".cache", "parts"));
  return path.join(parts, `${name}-${hash.digest("hex").slice(0, 8)}`);
}

/**
 * Runs `work`, and tells of a command that failed in it as of a part that cannot be had.
 *
 * @param {string} what
 * @param {() => Promise<void>} work
 * @throws {DependencyError}
 */
export async function translated(what, work) {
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
 * True when this program can be run by its name.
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
