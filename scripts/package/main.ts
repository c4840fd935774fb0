// npm run package -- --help
import { DependencyError } from "../build/dependency-cache.js";
import { CommandError } from "../build/progress.js";
import { makePackages } from "./make-packages.ts";
import { readOptions } from "./options.ts";

try {
  for (const file of await makePackages(readOptions(process.argv.slice(2)))) console.log(file);
} catch (error) {
  if (!(error instanceof CommandError || error instanceof DependencyError)) throw error;
  console.error(`\n${error.message}\n${error.output}`);
  process.exitCode = 1;
}
