import { readFile } from "node:fs/promises";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { unpackPackages } from "../../support/deps/debian-packages.js";

const SUITE = "bookworm";
const recipes = path.join(import.meta.dirname, "recipes");

/** A folder of recipes/. Both have systemd, rpm and dnf, but no Node. */
export type RootRecipe = "debian" | "debian-ansible";

/** A cached Debian root file system. Copy it before making changes. */
export async function ensureDebianRoot(name: RootRecipe = "debian"): Promise<string> {
  const recipe = path.join(recipes, name);
  const folder = await ensureDependency(`${name}-${SUITE}`, recipe, async (target) => {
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
