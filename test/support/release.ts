import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import path from "node:path";
import { root } from "../../scripts/build/dependency-cache.js";
import { run, temporaryFolder } from "./process.ts";

/** The commit whose flags, output and data must keep working. */
export const RELEASED = "70310e8";

/** Checks out {@link RELEASED}. A test that needs only a release's data uses the fixtures in test/integration/upgrade/. */
export function checkOutRelease(): Promise<string> {
  return checkOut(RELEASED);
}

/**
 * Returns a folder with the commit's sources and today's node_modules. It needs git history. Paths and exports in that
 * folder are those of the commit, so they must not follow later renames.
 */
export async function checkOut(commit: string): Promise<string> {
  const folder = temporaryFolder("released");
  const archived = await run("git", ["archive", "--output", path.join(folder, "sources.tar"), commit], {
    cwd: root,
  });
  assert.equal(
    archived.code,
    0,
    `Cannot check out commit ${commit}: ${archived.stderr}Run git fetch --unshallow.`,
  );
  const unpacked = await run("tar", ["-xf", "sources.tar"], { cwd: folder });
  assert.equal(unpacked.code, 0, unpacked.stderr);
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"));
  return folder;
}
