import { readFile } from "node:fs/promises";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { unpackPackages } from "../../support/deps/debian-packages.js";

const SUITE = "bookworm";
const recipes = path.join(import.meta.dirname, "recipes");

/** A cached Debian root file system with systemd and rpm, but no Node. Copy it before making changes. */
export async function ensureDebianRoot(): Promise<string> {
  const recipe = path.join(recipes, "debian");
  const folder = await ensureDependency(`debian-${SUITE}`, recipe, async (target) => {
    const packages = (await readFile(path.join(recipe, "packages.txt"), "utf8")).trim().split("\n");
    await runWithProgress(`Debian ${SUITE}: making a root file system`, "unshare", [
      // A mount namespace discards mmdebstrap's mounts, even if it is killed.
      "--mount",
      await ensureMmdebstrap(),
      "--mode=root",
      "--variant=minbase",
      `--include=${packages.join(",")}`,
      '--aptopt=APT::Sandbox::User "root"',
      SUITE,
      path.join(target, "root"),
    ]);
  });
  return path.join(folder, "root");
}

async function ensureMmdebstrap(): Promise<string> {
  const recipe = path.join(recipes, "mmdebstrap");
  const folder = await ensureDependency("mmdebstrap", recipe, (target) =>
    unpackPackages("mmdebstrap", recipe, target),
  );
  return path.join(folder, "usr/bin/mmdebstrap");
}
