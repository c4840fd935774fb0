import { fileURLToPath } from "node:url";

/** The arguments with which this Node runs the logctl that came with the store. A package's bundle has another module in this place. */
export function logctlCommand(): string[] {
  // Two folders up from here in a clone, and from dist/store/ with npm.
  return [fileURLToPath(new URL("../../ctl/bin.js", import.meta.url))];
}
