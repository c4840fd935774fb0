import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import path from "node:path";
import { root } from "../../scripts/build/dependency-cache.js";
import { run, temporaryFolder } from "./process.ts";

/** The commit whose flags, output and data must keep working. */
export const RELEASED = "70310e8";

/** Returns a folder with the sources of the release, and today's packages. */
export function checkOutRelease(): Promise<string> {
  return checkOut(RELEASED);
}

/** The same for any commit. */
export async function checkOut(commit: string): Promise<string> {
  const folder = temporaryFolder("released");
  const archived = await run("git", ["archive", "--output", path.join(folder, "sources.tar"), commit], {
    cwd: root,
  });
  assert.equal(
    archived.code,
    0,
    `Commit ${commit} cannot be had: ${archived.stderr}Run git fetch --unshallow.`,
  );
  const unpacked = await run("tar", ["-xf", "sources.tar"], { cwd: folder });
  assert.equal(unpacked.code, 0, unpacked.stderr);
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"));
  return folder;
}
