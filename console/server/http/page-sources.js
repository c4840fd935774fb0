// Plain JavaScript, because the build imports it on whatever Node version is installed.
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

const CHECKOUT = fileURLToPath(new URL("../../..", import.meta.url));

/** Where a checkout caches the built page. */
export function builtPageFile() {
  return path.join(CHECKOUT, ".cache", "console-page.json");
}

/**
 * @param {readonly string[]} sources paths in the checkout
 * @param {string} root
 */
export function digestOf(sources, root = CHECKOUT) {
  const hash = createHash("sha256");
  for (const file of sources.map((source) => path.join(root, source)))
    hash.update(existsSync(file) ? readFileSync(file) : "missing");
  return hash.digest("hex").slice(0, 16);
}

/** @param {{ readonly digest: string, readonly sources: readonly string[] }} page */
export function isCurrent({ digest, sources }) {
  return digestOf(sources) === digest;
}
