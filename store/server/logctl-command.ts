import { fileURLToPath } from "node:url";

/** The Node arguments that run the bundled logctl. scripts/package/bundle.ts replaces this module by path. */
export function logctlCommand(): string[] {
  // This file must stay two folders below the root, like dist/store/ in the npm package.
  return [fileURLToPath(new URL("../../ctl/bin.js", import.meta.url))];
}
