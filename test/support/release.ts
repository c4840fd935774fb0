import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import path from "node:path";
import { root } from "../../deploy/part-cache.js";
import { run, temporaryFolder } from "./process.ts";

/** The commit whose flags, output and data must keep working. */
export const RELEASED = "70310e8";

/** Returns a folder with the sources of the release, and today's packages. */
export async function checkOutRelease(): Promise<string> {
  const folder = temporaryFolder("released");
  const archived = await run("git", ["archive", "--output", path.join(folder, "sources.tar"), RELEASED], {
    cwd: root,
  });
  assert.equal(
    archived.code,
    0,
    `Commit ${RELEASED} cannot be had: ${archived.stderr}Run git fetch --unshallow.`,
  );
  const unpacked = await run("tar", ["-xf", "sources.tar"], { cwd: folder });
  assert.equal(unpacked.code, 0, unpacked.stderr);
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"));
  return folder;
}
