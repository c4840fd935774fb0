import { readFile } from "node:fs/promises";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { unpackPackages } from "../../support/deps/debian-packages.js";

const SUITE = "bookworm";
const recipes = path.join(import.meta.dirname, "parts");

/** A root file system of Debian with systemd and rpm, and without Node. It is made once. Copy it, and leave it as it is. */
export async function ensureDebianRoot(): Promise<string> {
  const recipe = path.join(recipes, "debian");
  const part = await ensureDependency(`debian-${SUITE}`, recipe, async (target) => {
    const packages = (await readFile(path.join(recipe, "packages.txt"), "utf8")).trim().split("\n");
    await runWithProgress(`Debian ${SUITE}: making a root file system`, "unshare", [
      // Its mounts end with it, also if it is killed.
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
  return path.join(part, "root");
}

async function ensureMmdebstrap(): Promise<string> {
  const recipe = path.join(recipes, "mmdebstrap");
  const part = await ensureDependency("mmdebstrap", recipe, (target) =>
    unpackPackages("mmdebstrap", recipe, target),
  );
  return path.join(part, "usr/bin/mmdebstrap");
}
