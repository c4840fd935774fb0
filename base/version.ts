import { existsSync, readFileSync } from "node:fs";

/** The version in package.json. Works in a clone and in a built package. */
export function packageVersion(): string {
  // One level up from base/ in a clone, and two from a bundle in dist/.
  const candidates = ["../package.json", "../../package.json"].map((path) => new URL(path, import.meta.url));
  const found = candidates.find((url) => existsSync(url));
  if (found === undefined) return "unknown";
  const { version } = JSON.parse(readFileSync(found, "utf8")) as { readonly version: string };
  return version;
}
