import assert from "node:assert/strict";
import { copyFileSync, globSync, rmSync } from "node:fs";
import path from "node:path";
import { HOME, type System } from "./system.ts";

/** Names the folder that has `old/`, `new/` and `npm/`. It is set by run-installs.ts. */
export const PACKAGES_VARIABLE = "INSTALLS_PACKAGES";
/** The last commit without packages and without sd_notify, and the version that its packages get. */
export const OLD = { commit: "2ed16deb", version: "0.0.9" } as const;

export function packagesFolder(name: "old" | "new" | "npm"): string {
  const folder = process.env[PACKAGES_VARIABLE];
  assert.ok(folder, "These tests are started by node test/install/packages/run.ts");
  return path.join(folder, name);
}

/** Puts the packages of one version into HOME, as a person who has downloaded them. Those of another version go. */
export function download(system: System, version: "old" | "new", ending: string): void {
  for (const file of globSync(system.at(`${HOME}/*.${ending}`))) rmSync(file);
  const files = globSync(path.join(packagesFolder(version), `*.${ending}`));
  assert.equal(files.length, 2, `${files}`);
  for (const file of files) copyFileSync(file, system.at(`${HOME}/${path.basename(file)}`));
}
