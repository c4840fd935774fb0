// Builds a release with a throwaway key and local base images, then verifies and installs its files.
//   node test/install/release/run.ts --fast              use fast compression
//   node test/install/release/run.ts --release FOLDER    test the signed release there; build it if FOLDER doesn't exist
//   node test/install/release/run.ts --match arm64       run only matching suites and tests
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import path from "node:path";
import { parseArgs } from "node:util";
import { packageVersion } from "../../../base/version.ts";
import { DependencyError, root } from "../../../scripts/build/dependency-cache.js";
import { SUITES } from "../../suites.ts";
import { ensureKafka } from "../../support/deps/programs.js";
import { temporaryFolder } from "../../support/process.ts";
import { missingTools } from "../../support/runner/tools.ts";
import { ensureDebianRoot } from "../packages/debian-root.ts";
import { ensureBaseRoot, ensureTools, WITH_ARM64 } from "./base-root.ts";
import { newKey, privatePodman, sh } from "./shell.ts";

const { values } = parseArgs({
  options: { fast: { type: "boolean" }, match: { type: "string" }, release: { type: "string" } },
});
try {
  const missing = missingTools(SUITES.install.tools);
  if (missing.length > 0) throw new DependencyError(["The install suite needs:", ...missing].join("\n  "));
  await ensureKafka();
  await ensureDebianRoot();
  await ensureBaseRoot("arm64");
  const release = path.resolve(values.release ?? path.join(temporaryFolder("release"), "files"));
  if (!existsSync(release)) await buildRelease(release);
  // npm fetches the native dependencies, and the tests have no network.
  const prefix = temporaryFolder("npm");
  await sh(`npm install --global --prefix ${prefix} ./logagent-*.tgz`, { cwd: release });

  const filter = values.match === undefined ? [] : [`--test-name-pattern=${values.match}`];
  const node = [
    process.execPath,
    ...process.execArgv,
    ...filter,
    path.join(import.meta.dirname, "all-cases.ts"),
  ];
  // Ctrl-C stops the tests. This process survives it to delete their files.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => undefined);
  const { status, error } = spawnSync("unshare", ["--net", "--mount", ...node, release, prefix], {
    stdio: "inherit",
    env: { ...process.env, TMPDIR: temporaryFolder("cases") },
  });
  if (error !== undefined) throw error;
  process.exitCode = status ?? 1;
} catch (error) {
  if (!(error instanceof DependencyError)) throw error;
  console.error(`\n${error.message}\n${error.output}`);
  process.exitCode = 1;
}

async function buildRelease(out: string): Promise<void> {
  const script = `${privatePodman()}
    ${newKey()}
    podman import --quiet --arch amd64 '${await ensureBaseRoot("amd64")}' localhost/base:amd64
    podman import --quiet --arch arm64 '${await ensureBaseRoot("arm64")}' localhost/base:arm64
    podman manifest create localhost/base:both containers-storage:localhost/base:{amd64,arm64}
    SIGNING_KEY=$(gpg --armor --export-secret-keys) .ci/release v${packageVersion()} --base-image localhost/base:both "$@"`;
  const flags = ["--out", out, ...(values.fast ? ["--fast"] : [])];
  const args = [await ensureTools(), "bash", "--norc", "-ec", script, "bash", ...flags];
  const { status } = spawnSync(WITH_ARM64, args, { cwd: root, stdio: "inherit" });
  if (status !== 0) throw new DependencyError(`Cannot build the release: exit code ${status}.`);
}
