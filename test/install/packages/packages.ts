import assert from "node:assert/strict";
import { copyFileSync, globSync, rmSync } from "node:fs";
import path from "node:path";
import { packageVersion } from "../../../base/version.ts";
import { HOME, type System } from "./system.ts";

/** The folder that holds `old/`, `new/`, `next/` and `npm/`. Set by run.ts. */
export const PACKAGES_VARIABLE = "INSTALLS_PACKAGES";
/** The last commit before packages and sd_notify were added, and the version to package it as. */
export const OLD = { commit: "2ed16deb", version: "0.0.9" } as const;
/** The version of `next/`, which has the same programs as `new/`: this one with its last number raised. */
export const NEXT_VERSION: string = packageVersion().replace(/\d+$/, (last) => `${Number(last) + 1}`);

export function packagesFolder(name: "old" | "new" | "next" | "npm"): string {
  const folder = process.env[PACKAGES_VARIABLE];
  assert.ok(folder, "These tests are started by node test/install/packages/run.ts");
  return path.join(folder, name);
}

/** Copies one version's packages into HOME, as if downloaded, replacing any others of that format. */
export function download(system: System, version: "old" | "new", format: string): void {
  for (const file of globSync(system.at(`${HOME}/*.${format}`))) rmSync(file);
  const files = globSync(path.join(packagesFolder(version), `*.${format}`));
  assert.equal(files.length, 2, `${files}`);
  for (const file of files) copyFileSync(file, system.at(`${HOME}/${path.basename(file)}`));
}
