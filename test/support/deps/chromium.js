// The browser for the console tests.
import { existsSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import process from "node:process";
import {
  DependencyError,
  ensureDependency,
  findDependency,
  onPath,
  root,
} from "../../../scripts/build/dependency-cache.js";
import { librariesIn, unpackPackages } from "./debian-packages.js";

const recipe = path.join(root, "test/support/deps/recipes/chromium");
const BROWSER_HINT = "To use a Chromium or Chrome of yours, set TEST_BROWSER to its path.";

/** Restricts Chromium to the fonts fetched with it, so that screenshots are the same on every machine. */
const FONTS = `<?xml version="1.0"?>
<fontconfig>
  <dir prefix="relative">usr/share/fonts</dir>
  <cachedir prefix="xdg">fontconfig</cachedir>
  <alias binding="same"><family>system-ui</family><prefer><family>Inter</family></prefer></alias>
  <alias binding="same"><family>sans</family><prefer><family>Inter</family></prefer></alias>
  <alias binding="same"><family>sans-serif</family><prefer><family>Inter</family></prefer></alias>
  <alias binding="same"><family>monospace</family><prefer><family>DejaVu Sans Mono</family></prefer></alias>
</fontconfig>
`;

/**
 * The browser named by TEST_BROWSER, or Chromium from Debian's packages with any libraries that this machine lacks.
 *
 * @returns {Promise<{ program: string, env: Record<string, string> }>} `env`: variables that the browser needs
 * @throws {DependencyError}
 */
export async function ensureChromium() {
  const named = process.env.TEST_BROWSER;
  if (named) {
    if (existsSync(named)) return { program: named, env: {} };
    throw new DependencyError(`TEST_BROWSER is "${named}", expected the path of a Chromium or Chrome`);
  }
  const built = await findDependency("chromium", recipe);
  if (built === undefined && !(onPath("apt-get") && onPath("dpkg")))
    throw new DependencyError(
      `Chromium cannot be fetched: apt-get and dpkg are not on the PATH. ${BROWSER_HINT}`,
    );
  const folder = built ?? (await ensureDependency("chromium", recipe, unpack).catch(withBrowserHint));
  const libraries = (await librariesIn(folder)).flatMap((one) => [one, path.join(one, "pulseaudio")]);
  return {
    program: path.join(folder, "usr", "lib", "chromium", "chromium-headless-shell"),
    env: { LD_LIBRARY_PATH: libraries.join(":"), FONTCONFIG_FILE: path.join(folder, "fonts.conf") },
  };
}

/** @param {string} target */
async function unpack(target) {
  await unpackPackages("Chromium", recipe, target, { withMissing: true });
  await writeFile(path.join(target, "fonts.conf"), FONTS);
}

/**
 * Adds the TEST_BROWSER hint, because Ubuntu has no such package.
 * @param {unknown} error
 * @returns {never}
 */
function withBrowserHint(error) {
  throw error instanceof DependencyError
    ? new DependencyError(`${error.message} ${BROWSER_HINT}`, error.output)
    : error;
}
