// Unpacks programs from Debian or Ubuntu packages, without installing them and without root.
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readdir, readFile, rm } from "node:fs/promises";
import path from "node:path";
import { promisify } from "node:util";
import { CommandError, runWithProgress } from "../../../scripts/build/progress.js";

/**
 * Fetches and unpacks the packages listed in the recipe's `packages.txt`, one per line.
 *
 * @param {string} name shown in progress messages
 * @param {string} recipe
 * @param {string} target
 * @param {{ withMissing?: boolean }} [options] `withMissing`: include dependencies that are not installed
 */
export async function unpackPackages(name, recipe, target, { withMissing = false } = {}) {
  const packages = (await readFile(path.join(recipe, "packages.txt"), "utf8")).trim().split("\n");
  const download = async (/** @type {string[]} */ lists) => {
    const all = new Set([...packages, ...(withMissing ? await missingFor(packages, lists) : [])]);
    const args = [...lists, "-o", "APT::Sandbox::User=", "download", ...all];
    await runWithProgress(`${name}: fetching its packages`, "apt-get", args, { cwd: target });
  };
  try {
    await download([]);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    // The system's package lists may be stale, or empty as in an image. Private lists can be updated without root.
    const state = path.join(target, "apt");
    await mkdir(path.join(state, "lists", "partial"), { recursive: true });
    const own = ["-o", `Dir::State::lists=${path.join(state, "lists")}`, "-o", `Dir::Cache=${state}`];
    const update = [...own, "-o", "APT::Sandbox::User=", "update"];
    await runWithProgress(`${name}: fetching the lists of packages`, "apt-get", update, { cwd: target });
    await download(own);
    await rm(state, { recursive: true });
  }
  for (const file of await readdir(target)) {
    await runWithProgress(`${name}: unpacking ${file}`, "dpkg", ["-x", path.join(target, file), target]);
    await rm(path.join(target, file));
  }
}

/**
 * The packages that an install would add to this machine. `--simulate` needs no root.
 *
 * @param {string[]} packages
 * @param {string[]} lists apt options that locate the package lists
 * @returns {Promise<string[]>}
 */
async function missingFor(packages, lists) {
  const args = [...lists, "--simulate", "--no-install-recommends", "install", ...packages];
  const { stdout } = await promisify(execFile)("apt-get", args).catch((error) => {
    throw new CommandError(`apt-get ${args.join(" ")}: ended with ${error.code}`, error.stderr ?? "");
  });
  return stdout.match(/(?<=^Inst )\S+/gm) ?? [];
}

/**
 * The library folders of unpacked packages, for LD_LIBRARY_PATH.
 * @param {string} folder
 * @returns {Promise<string[]>}
 */
export async function librariesIn(folder) {
  const libraries = [];
  for (const parent of ["lib", "usr/lib"].map((name) => path.join(folder, name))) {
    if (!existsSync(parent)) continue;
    for (const name of await readdir(parent))
      if (name.includes("-linux-")) libraries.push(path.join(parent, name));
  }
  return libraries;
}
