import assert from "node:assert/strict";
import { cpSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../deploy/part-cache.js";
import { run, temporaryFolder } from "../../test/support/process.ts";

const FOLDERS = { logagent: "logagent", logstore: "store" } as const;

let built: Promise<string> | undefined;

/** A clone strips types at each start, which costs time and memory that no user pays. So the benchmarks run the package's build. */
export async function builtCommand(program: keyof typeof FOLDERS): Promise<readonly [string, ...string[]]> {
  built ??= build();
  return [process.execPath, join(await built, FOLDERS[program], "bin.js")];
}

async function build(): Promise<string> {
  const folder = temporaryFolder("package");
  const { code, stderr } = await run(process.execPath, [join(root, "deploy/build-package.js"), folder], {
    timeoutMs: 300_000,
  });
  assert.equal(code, 0, stderr);
  for (const file of ["package.json", "base/launch.js", "logagent/bin.js", "store/bin.js"])
    cpSync(join(root, file), join(folder, file));
  symlinkSync(join(root, "node_modules"), join(folder, "node_modules"));
  return folder;
}
