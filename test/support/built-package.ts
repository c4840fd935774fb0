import { copyFileSync, mkdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import { packageVersion } from "../../base/version.ts";
import { bundleCommand } from "../../scripts/package/bundle.ts";
import { type PackageFile, writeFiles } from "../../scripts/package/package-file.ts";
import { nativesOf, programFiles } from "../../scripts/package/program-files.ts";
import {
  ARCHES,
  type CommandName,
  PROGRAM_NAMES,
  PROGRAMS,
  type ProgramName,
  SOURCES,
} from "../../scripts/package/programs.ts";
import { temporaryFolder } from "./process.ts";

const root = path.resolve(import.meta.dirname, "../..");

/**
 * Builds usr/bin and usr/lib of both packages in a temporary folder. Nothing is downloaded: Node and the native addons
 * come from this clone, which has the same versions. Each command also gets a bin.js at the same path as in a clone.
 * Returns the clone itself on a platform that has no packages.
 */
export async function builtPackage(): Promise<string> {
  const arch = ARCHES.find((one) => one === process.arch);
  if (process.platform !== "linux" || arch === undefined) return root;
  const folder = temporaryFolder("package");
  for (const name of PROGRAM_NAMES) {
    const { commands } = PROGRAMS[name];
    const bundles = await Promise.all(
      commands.map((command) => bundleCommand(command, { source: root, version: packageVersion() })),
    );
    const natives = await nativesOf(bundles, arch, (library) => path.join(root, "node_modules", library));
    const files = programFiles(name, bundles, { node: process.execPath, natives, isRelocatable: true });
    const node = `/usr/lib/${name}/node`;
    writeFiles(
      [...files.filter((file) => file.path !== node), ...commands.map((command) => binScript(name, command))],
      folder,
    );
    symlinkSync(process.execPath, path.join(folder, node));
  }
  // The bin.js files are CommonJS like the launcher, regardless of any package.json in a parent folder.
  writeFiles([{ path: "package.json", content: '{ "type": "commonjs" }\n', mode: 0o644 }], folder);
  copyFileSync(path.join(import.meta.dirname, "runner/code-cache.cjs"), path.join(folder, "code-cache.cjs"));
  mkdirSync(path.join(folder, "code-cache"));
  return folder;
}

function binScript(name: ProgramName, command: CommandName): PackageFile {
  return {
    path: `${SOURCES[command]}/bin.js`,
    content: `#!/usr/bin/env node\nrequire("../code-cache.cjs");\nprocess.argv.splice(2, 0, "${command}");\nrequire("../usr/lib/${name}/launch.cjs");\n`,
    mode: 0o755,
  };
}
