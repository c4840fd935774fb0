// Breaks what an agent needs, runs the commands that `logagent doctor` prints, and checks that they fix it.
//   node test/install/doctor-fixes/run.ts --match 'Kafka'         run only matching suites and tests
import { spawnSync } from "node:child_process";
import path from "node:path";
import { parseArgs } from "node:util";
import { builtPackage } from "../../support/built-package.ts";
import { ensureKafka } from "../../support/deps/programs.js";
import { PROGRAMS_VARIABLE } from "../../support/process.ts";
import { ensureDebianRoot } from "../packages/debian-root.ts";

const { values } = parseArgs({ options: { match: { type: "string" } } });
const missing = await missingPrerequisite();
if (missing === undefined) {
  await ensureDebianRoot();
  const matching = values.match === undefined ? [] : [`--test-name-pattern=${values.match}`];
  const node = [
    process.execPath,
    ...process.execArgv,
    ...matching,
    path.join(import.meta.dirname, "all-cases.ts"),
  ];
  const env = { ...process.env, [PROGRAMS_VARIABLE]: await builtPackage() };
  // The namespaces keep the programs off the real network, and discard all mounts after the run.
  process.exitCode =
    spawnSync("unshare", ["--net", "--mount", ...node], { stdio: "inherit", env }).status ?? 1;
} else {
  process.stderr.write(`node test/install/doctor-fixes/run.ts ${missing}.\n`);
  process.exitCode = 1;
}

async function missingPrerequisite(): Promise<string | undefined> {
  if (process.getuid?.() !== 0) return "changes users and boots a system, and only root may do that";
  if (spawnSync("setfacl", ["--version"]).status !== 0) return "needs setfacl. Install the package acl";
  return (await ensureKafka()).kind === "jars"
    ? undefined
    : "runs Kafka's own tools. Install Java 25 and Maven";
}
