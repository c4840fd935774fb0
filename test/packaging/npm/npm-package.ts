import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import path from "node:path";
import { run, temporaryFolder } from "../../support/process.ts";

const root = path.resolve(import.meta.dirname, "../../..");

/** Lays out a folder like an npm installation, without downloads: the built files and this clone's node_modules. */
export async function npmPackage(): Promise<string> {
  const folder = temporaryFolder("package");
  const { code, stderr } = await run(process.execPath, [
    path.join(root, "scripts/build/build-package.js"),
    folder,
  ]);
  if (code !== 0) throw new Error(`The package is not built, exit code ${code}: ${stderr}`);
  const { files } = JSON.parse(readFileSync(path.join(root, "package.json"), "utf8")) as Manifest;
  for (const file of ["package.json", ...files.filter((file) => file !== "dist")]) {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    cpSync(path.join(root, file), path.join(folder, file), { recursive: true });
  }
  symlinkSync(path.join(root, "node_modules"), path.join(folder, "node_modules"));
  return folder;
}

interface Manifest {
  readonly files: readonly string[];
}
