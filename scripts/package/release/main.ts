// npm run release -- --help
import path from "node:path";
import { Command, InvalidArgumentError } from "commander";
import { DependencyError, root } from "../../build/dependency-cache.js";
import { CommandError } from "../../build/progress.js";
import { userPath } from "../options.ts";
import { makeRelease } from "./make-release.ts";

const flags = new Command("npm run release --")
  .description("Build every file of a release, and print their paths")
  .option("--key <id>", "sign with this GnuPG key (default: don't sign)", notEmpty)
  .option("--base-image <name>", "replace the Dockerfile's base image; it needs both architectures", notEmpty)
  .option("--out <dir>", "output directory, which must be empty (default: dist/release)", userPath)
  .option("--fast", "use fast compression, for tests; tarballs become .tar.gz")
  .exitOverride((error) => process.exit(error.exitCode === 0 ? 0 : 2))
  .parse()
  .opts();

try {
  const files = await makeRelease({
    key: flags.key,
    baseImage: flags.baseImage,
    out: flags.out ?? path.join(root, "dist", "release"),
    isFast: flags.fast === true,
  });
  console.log(files.join("\n"));
  if (flags.key === undefined) console.error("This release is not signed. To sign a release, pass --key.");
} catch (error) {
  if (!(error instanceof CommandError || error instanceof DependencyError)) throw error;
  console.error(`\n${error.message}\n${error.output}`);
  process.exitCode = 1;
}

/** An unset shell variable must not select a default. */
function notEmpty(value: string): string {
  if (value === "") throw new InvalidArgumentError("It must not be empty.");
  return value;
}
