import { readFile } from "node:fs/promises";
import path from "node:path";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { unpackPackages } from "../../support/deps/debian-packages.js";

export const WITH_ARM64 = path.join(import.meta.dirname, "with-arm64.sh");
const RECIPES = path.join(import.meta.dirname, "recipes");

/** A cached tar file of a minimal Debian root. It replaces debian:bookworm-slim, so that the tests need no registry. */
export async function ensureBaseRoot(arch: "amd64" | "arm64"): Promise<string> {
  const recipe = path.join(RECIPES, "base");
  const tools = await ensureTools();
  const folder = await ensureDependency(`base-bookworm-${arch}`, recipe, async (target) => {
    const packages = (await readFile(path.join(recipe, "packages.txt"), "utf8")).trim().split("\n");
    await runWithProgress(`Debian for ${arch}: making a root file system`, WITH_ARM64, [
      tools,
      path.join(tools, "usr/bin/mmdebstrap"),
      "--mode=root",
      "--variant=essential",
      `--architectures=${arch}`,
      // That check needs the package arch-test.
      "--skip=check/qemu",
      // podman cannot create device files in a user namespace.
      "--skip=output/dev",
      `--include=${packages.join(",")}`,
      '--aptopt=APT::Sandbox::User "root"',
      "bookworm",
      path.join(target, "root.tar"),
    ]);
  });
  return path.join(folder, "root.tar");
}

/** The folder with qemu-user and mmdebstrap, which is the first argument of WITH_ARM64. */
export function ensureTools(): Promise<string> {
  const recipe = path.join(RECIPES, "tools");
  return ensureDependency("qemu-user", recipe, (target) => unpackPackages("qemu-user", recipe, target));
}
