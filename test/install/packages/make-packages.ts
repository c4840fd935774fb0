import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  realpathSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import path from "node:path";
import { root } from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { temporaryFolder } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { NEXT_VERSION, OLD } from "./packages.ts";

/** Builds everything that the systems install into `folder`, because they have no network. */
export async function makePackages(folder: string): Promise<void> {
  for (const [name, make] of Object.entries({ new: makeNew, next: makeNext, old: makeOld, npm: makeNpm })) {
    const target = path.join(folder, name);
    if (existsSync(target)) continue;
    const temporary = `${target}.making`;
    rmSync(temporary, { recursive: true, force: true });
    mkdirSync(temporary, { recursive: true });
    await make(temporary);
    renameSync(temporary, target);
  }
}

function makeNew(out: string): Promise<void> {
  return runWithProgress("Packing this tree", process.execPath, packageArgs(out));
}

function makeNext(out: string): Promise<void> {
  const args = [...packageArgs(out), "--format", "deb", "rpm", "--version", NEXT_VERSION];
  return runWithProgress(`Packing this tree as ${NEXT_VERSION}`, process.execPath, args);
}

/** Packages the old programs and their units with the current packaging scripts. */
async function makeOld(out: string): Promise<void> {
  const source = await checkOut(OLD.commit);
  const SOURCE_DATE_EPOCH = git("show", "--no-patch", "--format=%ct", OLD.commit).trim();
  const args = [...packageArgs(out), "--source", source, "--version", OLD.version];
  await runWithProgress(`Packing ${OLD.commit}`, process.execPath, args, {
    env: { ...process.env, SOURCE_DATE_EPOCH },
  });
}

/** Prepares the `npm pack` tarball, a copy of npm, and an npm cache with the tarball's dependencies. */
async function makeNpm(out: string): Promise<void> {
  await runWithProgress("npm pack", "npm", ["pack", "--pack-destination", out], { cwd: copyOfTree() });
  const flags = ["--global", "--prefix", temporaryFolder("npm"), "--cache", path.join(out, "cache")];
  await runWithProgress("Filling a cache for npm", "npm", ["install", ...flags, ...globSync(`${out}/*.tgz`)]);
  const npm = realpathSync(execFileSync("sh", ["-c", "command -v npm"], { encoding: "utf8" }).trim());
  cpSync(path.resolve(npm, "../.."), path.join(out, "npm"), { recursive: true, dereference: true });
}

function packageArgs(out: string): string[] {
  return [path.join(root, "scripts/package/main.ts"), "--fast", "--arch", process.arch, "--out", out];
}

/** Includes uncommitted changes. */
function copyOfTree(): string {
  const tree = temporaryFolder("tree");
  for (const file of git("ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0"))
    if (file !== "" && existsSync(path.join(root, file)))
      cpSync(path.join(root, file), path.join(tree, file));
  for (const shared of ["node_modules", ".cache"])
    symlinkSync(path.join(root, shared), path.join(tree, shared));
  return tree;
}

function git(...args: readonly string[]): string {
  return execFileSync("git", args, { cwd: root, encoding: "utf8" });
}
