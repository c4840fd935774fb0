import assert from "node:assert/strict";
import { existsSync, symlinkSync } from "node:fs";
import path from "node:path";
import { ensureFolder, root } from "../../scripts/build/dependency-cache.js";
import { run, temporaryFolder } from "./process.ts";

/** The commit whose flags, output and data must keep working. */
export const RELEASED = "70310e8";
/** Node's compile cache is keyed by path. From a new path, a program takes seconds to strip its types and compile. */
const CHECKOUTS = path.join(root, ".cache", "releases");

/** Checks out {@link RELEASED}. A test that needs only a release's data uses the fixtures in test/integration/upgrade/. */
export function checkOutRelease(): Promise<string> {
  return checkOut(RELEASED);
}

/**
 * Returns a folder with the commit's sources and today's node_modules. It needs git history. Paths and exports in that
 * folder are those of the commit, so they must not follow later renames. All tests share the folder: don't write to it.
 */
export async function checkOut(commit: string): Promise<string> {
  // A name such as `main` may stand for another commit next time.
  const resolved = await run("git", ["rev-parse", "--verify", "--quiet", `${commit}^{commit}`], {
    cwd: root,
  });
  const folder = path.join(CHECKOUTS, resolved.stdout.trim() || "unknown");
  if (existsSync(folder)) return folder;
  const archive = path.join(temporaryFolder("released"), "sources.tar");
  const archived = await run("git", ["archive", "--output", archive, commit], { cwd: root });
  assert.equal(
    archived.code,
    0,
    `Cannot check out commit ${commit}: ${archived.stderr}Run git fetch --unshallow.`,
  );
  await ensureFolder(folder, async (target) => {
    const unpacked = await run("tar", ["-xf", archive], { cwd: target });
    assert.equal(unpacked.code, 0, unpacked.stderr);
    symlinkSync(path.relative(folder, path.join(root, "node_modules")), path.join(target, "node_modules"));
  });
  return folder;
}
