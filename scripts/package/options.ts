import { readFileSync } from "node:fs";
import path from "node:path";
import { Command, InvalidArgumentError, Option } from "commander";
import { root } from "../build/dependency-cache.js";
import { ARCHES, type Arch, FORMATS, type Format, PROGRAM_NAMES, type ProgramName } from "./programs.ts";

export interface PackageOptions {
  readonly arches: readonly Arch[];
  readonly formats: readonly Format[];
  readonly names: readonly ProgramName[];
  readonly out: string;
  readonly isFast: boolean;
  readonly version: string;
  readonly source: string;
}

/** Versions that dpkg, rpm and npm all accept. */
const VERSION = /^\d+\.\d+\.\d+(-[0-9A-Za-z]+(\.[0-9A-Za-z]+)*)?$/;

/** Exits the process after `--help`, and with code 2 after a usage error. */
export function readOptions(argv: readonly string[]): PackageOptions {
  const flags = new Command("npm run package --")
    .description("Build the agent and store packages, and print their paths")
    .addOption(new Option("--arch <name...>", "build only for these architectures").choices(ARCHES))
    .addOption(new Option("--format <name...>", "build only these formats").choices(FORMATS))
    .addOption(new Option("--program <name...>", "build only these programs").choices(PROGRAM_NAMES))
    .option("--out <dir>", "output directory (default: dist/packages)", userPath)
    .option("--fast", "use fast compression, for tests; tarballs become .tar.gz")
    .option("--version <version>", "package version (default: the version in package.json)", checkedVersion)
    .option(
      "--source <dir>",
      "bundle the programs from another checkout, which must have its node_modules; all other files come from this one",
      userPath,
    )
    .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2))
    .parse(argv, { from: "user" })
    .opts();
  const source: string = flags.source ?? root;
  return {
    arches: ARCHES.filter((arch) => flags.arch?.includes(arch) ?? true),
    formats: FORMATS.filter((format) => flags.format?.includes(format) ?? true),
    names: PROGRAM_NAMES.filter((name) => flags.program?.includes(name) ?? true),
    out: flags.out ?? path.join(root, "dist", "packages"),
    isFast: flags.fast === true,
    version: flags.version ?? JSON.parse(readFileSync(path.join(source, "package.json"), "utf8")).version,
    source,
  };
}

/** npm runs scripts in the project root. INIT_CWD is the user's working directory. */
export function userPath(name: string): string {
  return path.resolve(process.env.INIT_CWD ?? ".", name);
}

function checkedVersion(version: string): string {
  if (!VERSION.test(version))
    throw new InvalidArgumentError("Expected a version such as 1.2.3 or 1.2.3-rc.1.");
  return version;
}
