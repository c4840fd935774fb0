// Tests the packages on booted systems, using the commands in docs/guides/install.md.
//   node test/install/packages/run.ts --match 'rpm'         run only matching suites and tests
//   node test/install/packages/run.ts --packages FOLDER     keep the packages there, and reuse old/, new/, next/ and npm/
import { spawnSync } from "node:child_process";
import path from "node:path";
import { parseArgs } from "node:util";
import { DependencyError } from "../../../scripts/build/dependency-cache.js";
import { CommandError } from "../../../scripts/build/progress.js";
import { ensureKafka } from "../../support/deps/programs.js";
import { temporaryFolder } from "../../support/process.ts";
import { ensureDebianRoot } from "./debian-root.ts";
import { makePackages } from "./make-packages.ts";
import { PACKAGES_VARIABLE } from "./packages.ts";

const { values } = parseArgs({ options: { match: { type: "string" }, packages: { type: "string" } } });
try {
  if (process.getuid?.() !== 0)
    throw new DependencyError("node test/install/packages/run.ts boots systems, and only root may do that.");
  if ((await ensureKafka()).kind !== "jars")
    throw new DependencyError(
      "node test/install/packages/run.ts starts Kafka in a network of its own. Install Java 25 and Maven.",
    );
  await ensureDebianRoot();
  await ensureDebianRoot("debian-ansible");
  const packages = path.resolve(values.packages ?? temporaryFolder("packages"));
  await makePackages(packages);
  // The namespaces let the programs use their default ports, isolate them, and discard all mounts after the run.
  const filter = values.match === undefined ? [] : [`--test-name-pattern=${values.match}`];
  const node = [
    process.execPath,
    ...process.execArgv,
    ...filter,
    path.join(import.meta.dirname, "all-cases.ts"),
  ];
  const env = { ...process.env, [PACKAGES_VARIABLE]: packages, TMPDIR: temporaryFolder("installs") };
  // Ctrl-C stops the tests. This process survives it to delete their systems.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
  const { status, error } = spawnSync("unshare", ["--net", "--mount", ...node], { stdio: "inherit", env });
  if (error !== undefined) throw error;
  process.exitCode = status ?? 1;
} catch (error) {
  if (!(error instanceof CommandError || error instanceof DependencyError)) throw error;
  process.stderr.write(`\n${error.message}\n${error.output}\n`);
  process.exitCode = 1;
}
