import { createHash } from "node:crypto";
import { readdir, readFile, rm } from "node:fs/promises";
import path from "node:path";
import { DependencyError, ensureDependency, GO_BUILD, onPath, root } from "../build/dependency-cache.js";
import { runWithProgress } from "../build/progress.js";
import type { Arch } from "./programs.ts";

interface Pin {
  readonly version: string;
  readonly integrity: string;
}

const NODE_RECIPE = path.join(import.meta.dirname, "node");
const NFPM_RECIPE = path.join(import.meta.dirname, "nfpm");

/** Returns the folder of Node's npm package for an architecture, as pinned in node/pins.json. */
export async function ensureNode(arch: Arch): Promise<string> {
  const name = `node-linux-${arch}`;
  const pins = JSON.parse(await readFile(path.join(NODE_RECIPE, "pins.json"), "utf8"));
  return ensureNpmPackage(name, pins[name], ["bin/node", "LICENSE", "package.json"]);
}

/** Returns the folder of a package pinned in package-lock.json. npm itself installs only the host architecture's. */
export async function ensureLocked(name: string, source = root): Promise<string> {
  const { packages } = JSON.parse(await readFile(path.join(source, "package-lock.json"), "utf8"));
  return ensureNpmPackage(name, packages[`node_modules/${name}`], []);
}

/** Builds nfpm, and its xz library as a command, once with Go. Their output is the same on every machine. */
export async function ensurePackers(): Promise<{ readonly nfpm: string; readonly xz: string }> {
  const folder = await ensureDependency("nfpm", NFPM_RECIPE, (target) => {
    if (!onPath("go"))
      throw new DependencyError("Cannot build nfpm: go is not on the PATH. Install Go 1.27 or newer.");
    return runWithProgress(
      "nfpm: building it with Go",
      "go",
      [...GO_BUILD.args, "-o", `${target}/`, "tool"],
      {
        cwd: NFPM_RECIPE,
        env: { ...process.env, ...GO_BUILD.env, GOFLAGS: "-mod=readonly" },
      },
    );
  });
  return { nfpm: path.join(folder, "nfpm"), xz: path.join(folder, "gxz") };
}

/** @param members the files to extract; all if empty */
function ensureNpmPackage(
  name: string,
  pin: Partial<Pin> | undefined,
  members: readonly string[],
): Promise<string> {
  if (pin?.integrity === undefined)
    throw new DependencyError(`Cannot fetch ${name}: it has no pinned version and integrity hash.`);
  const spec = `${name}@${pin.version}`;
  const pinned = createHash("sha256").update(pin.integrity).digest("hex").slice(0, 8);
  return ensureDependency(`${path.basename(name)}-${pin.version}-${pinned}`, NODE_RECIPE, async (target) => {
    await runWithProgress(`${spec}: fetching it with npm`, "npm", ["pack", "--prefer-offline", spec], {
      cwd: target,
    });
    const archive = path.join(target, (await readdir(target)).join());
    const integrity = `sha512-${createHash("sha512")
      .update(await readFile(archive))
      .digest("base64")}`;
    if (integrity !== pin.integrity)
      throw new DependencyError(
        `${spec} failed the integrity check: its hash is ${integrity}, expected ${pin.integrity}.`,
      );
    const args = ["-xzf", archive, "--strip-components=1", "--no-same-owner"];
    await runWithProgress(
      `${spec}: unpacking it`,
      "tar",
      [...args, ...members.map((file) => `package/${file}`)],
      {
        cwd: target,
      },
    );
    await rm(archive);
  });
}
