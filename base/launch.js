import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

/** As `engines` in package.json. Earlier releases of 26 take a truncated zstd file for a complete one, which would lose lines. */
const NODE_VERSIONS = "26.6 or later";
/** @type {Readonly<Record<string, string>>} */
const SYSTEM_NAMES = { darwin: "macOS", win32: "Windows" };

/**
 * Starts a command from its TypeScript source in a clone, or from its bundle in an installed package (where Node
 * doesn't strip types). This file is plain JavaScript so that an outdated Node can still report the problem.
 * @param {{ command: string, folder: string, linuxOnly?: string[] }} options the command's name, the folder that holds
 * its main.ts, and
 *   the subcommands that need Linux
 * @returns {Promise<void>} the exit code is set when the command's main is done
 */
export async function launch({ command, folder, linuxOnly = [] }) {
  const source = new URL(`../${folder}/main.ts`, import.meta.url);
  const built = new URL(`../dist/${folder}/main.cjs`, import.meta.url);
  const isClone = existsSync(fileURLToPath(source));
  const problem =
    wrongSystem(command, linuxOnly) ??
    (!isSupported(process.versions.node)
      ? wrongNode(command, isClone)
      : isClone || existsSync(fileURLToPath(built))
        ? undefined
        : `${command} is not built: installing from git needs npm's install scripts. Install it again without --ignore-scripts.`);
  if (problem !== undefined) {
    process.stderr.write(`${problem}\n`);
    process.exitCode = 1;
    return;
  }
  /** @type {{ main: (argv: string[]) => Promise<number> }} */
  const { main } = isClone ? await import(source.href) : createRequire(built)(fileURLToPath(built));
  process.exitCode = await main(process.argv.slice(2));
}

/** @returns {string} the operating system, as its users call it */
export function systemName() {
  return SYSTEM_NAMES[process.platform] ?? process.platform;
}

/**
 * @param {string} command
 * @param {string[]} linuxOnly
 */
function wrongSystem(command, linuxOnly) {
  const [subcommand = "", ...args] = process.argv.slice(2);
  const isHelpOrVersion = args.some((arg) => ["--help", "-h", "--version", "-V"].includes(arg));
  if (process.platform === "linux" || !linuxOnly.includes(subcommand) || isHelpOrVersion) return undefined;
  return `${command} ${subcommand} requires Linux, but this is ${systemName()}. Run it in a Linux container or virtual machine.`;
}

/** @param {string} version */
function isSupported(version) {
  const [major = 0, minor = 0] = version.split(".").map(Number);
  return (major === 26 && minor >= 6) || major > 26;
}

/**
 * @param {string} command
 * @param {boolean} isClone
 */
function wrongNode(command, isClone) {
  const how = isClone
    ? `Run \`npx --no-install ${command}\` in the clone to use the Node that \`npm ci\` installed.`
    : "Get it from https://nodejs.org/en/download.";
  return `${command} requires Node ${NODE_VERSIONS}, but this is ${process.version}. ${how} The deb, rpm and tarball packages include their own Node.`;
}
