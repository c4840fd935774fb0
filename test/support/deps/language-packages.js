// Fetches the libraries of third-party test programs with each language's package manager, pinned by a file in the
// program's folder. Each program is cached separately, so a test fetches only what it runs.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { cp, readdir, rm } from "node:fs/promises";
import path from "node:path";
import process from "node:process";
import {
  DependencyError,
  ensureDependency,
  findDependency,
  onPath,
} from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { librariesIn, unpackPackages } from "./debian-packages.js";

/**
 * Installs the packages of `package-lock.json`.
 * @param {string} recipe the program's folder
 * @returns {Promise<string>} the folder that holds node_modules
 */
export function ensureNodePackages(recipe) {
  return ensureWith(["npm"], recipe, async (title, target) => {
    for (const file of ["package.json", "package-lock.json"])
      await cp(path.join(recipe, file), path.join(target, file));
    await runWithProgress(title, "npm", ["ci", "--ignore-scripts", "--no-audit", "--no-fund"], {
      cwd: target,
    });
  });
}

/**
 * Installs the packages of `requirements.txt`, which must include hashes.
 * @param {string} recipe
 * @returns {Promise<string>} a folder for PYTHONPATH
 */
export function ensurePythonPackages(recipe) {
  return ensureWith(["python3"], recipe, (title, target) => {
    const requirements = path.join(recipe, "requirements.txt");
    const args = ["-m", "pip", "install", "--quiet", "--require-hashes", "--no-compile", "--target", target];
    return runWithProgress(title, pythonOf(recipe), [...args, "--requirement", requirements]);
  });
}

/**
 * @param {string} recipe
 * @returns {string} the interpreter, which a `.python-version` in the folder may select
 */
export function pythonOf(recipe) {
  const args = ["-c", "import sys; print(sys.executable)"];
  return execFileSync("python3", args, { cwd: recipe, encoding: "utf8" }).trim();
}

/**
 * Compiles the folder's Java files and fetches the jars of `pom.xml`. Both are optional.
 * @param {string} recipe
 * @returns {Promise<string>} the class path
 */
export async function ensureJavaProgram(recipe) {
  const needsJars = existsSync(path.join(recipe, "pom.xml"));
  const folder = await ensureWith(needsJars ? ["javac", "mvn"] : ["javac"], recipe, async (title, target) => {
    if (needsJars) await runMaven(title, { recipe, goal: "copy-dependencies", target });
    const sources = (await readdir(recipe)).filter((file) => file.endsWith(".java"));
    if (sources.length === 0) return;
    await runWithProgress(title, "javac", [
      "-proc:none",
      "-cp",
      path.join(target, "*"),
      "-d",
      target,
      ...sources.map((file) => path.join(recipe, file)),
    ]);
  });
  return [folder, path.join(folder, "*")].join(path.delimiter);
}

/**
 * Fetches and unpacks the archives of `pom.xml`.
 * @param {string} recipe
 * @returns {Promise<string>} the folder that holds their files
 */
export function ensureMavenArchives(recipe) {
  return ensureWith(["mvn"], recipe, (title, target) =>
    runMaven(title, { recipe, goal: "unpack-dependencies", target }, [`-DmarkersDirectory=${target}`]),
  );
}

/**
 * Builds the folder's Go program, with the modules pinned by `go.sum`.
 * @param {string} recipe
 * @returns {Promise<string>} its path
 */
export async function ensureGoProgram(recipe) {
  const folder = await ensureWith(["go"], recipe, (title, target) =>
    runWithProgress(title, "go", ["build", "-trimpath", "-o", path.join(target, "write"), "."], {
      cwd: recipe,
      env: { ...process.env, CGO_ENABLED: "0", GOFLAGS: "-mod=readonly" },
    }),
  );
  return path.join(folder, "write");
}

/**
 * Builds the Rust binary `write`, with the crates pinned by `Cargo.lock`.
 * @param {string} recipe
 * @returns {Promise<string>} its path
 */
export async function ensureRustProgram(recipe) {
  const folder = await ensureWith(["cargo"], recipe, async (title, target) => {
    const built = path.join(target, "target");
    await runWithProgress(title, "cargo", ["build", "--locked", "--quiet", "--target-dir", built], {
      cwd: recipe,
    });
    await cp(path.join(built, "debug", "write"), path.join(target, "write"));
    await rm(built, { recursive: true });
  });
  return path.join(folder, "write");
}

/**
 * Unpacks the Debian packages listed in `packages.txt`.
 *
 * @param {string} recipe
 * @returns {Promise<{ PATH: string, LD_LIBRARY_PATH: string }>} the environment for running their programs
 */
export async function ensureDebianPrograms(recipe) {
  const folder = await ensureWith(["apt-get"], recipe, (_title, target) =>
    unpackPackages(path.basename(recipe), recipe, target),
  );
  const programs = ["usr/sbin", "usr/bin", "sbin", "bin"].map((name) => path.join(folder, name));
  return {
    PATH: [...programs, process.env.PATH].join(path.delimiter),
    LD_LIBRARY_PATH: (await librariesIn(folder)).join(path.delimiter),
  };
}

/**
 * Returns the recipe's cached folder, or builds it with `make`, which needs `programs` on the PATH.
 * @param {string[]} programs
 * @param {string} recipe
 * @param {(title: string, target: string) => Promise<void>} make
 * @throws {DependencyError}
 */
async function ensureWith(programs, recipe, make) {
  const owner = path.basename(recipe);
  const name = `${path.basename(path.dirname(recipe)) === "logging-libraries" ? "writer" : "reader"}-${owner}`;
  const made = await findDependency(name, recipe);
  if (made !== undefined) return made;
  const missing = programs.filter((program) => !onPath(program));
  if (missing.length > 0) throw new DependencyError(`${missing.join(" and ")} cannot be found on the PATH`);
  return ensureDependency(name, recipe, (target) =>
    make(`${owner}: fetching what it needs with ${programs.join(" and ")}`, target),
  );
}

/**
 * Runs a goal of Maven's dependency plugin.
 *
 * @param {string} title
 * @param {{ recipe: string, goal: string, target: string }} job
 * @param {string[]} [flags]
 */
function runMaven(title, { recipe, goal, target }, flags = []) {
  return runWithProgress(title, "mvn", [
    "--batch-mode",
    "--no-transfer-progress",
    "--strict-checksums",
    "--file",
    path.join(recipe, "pom.xml"),
    `org.apache.maven.plugins:maven-dependency-plugin:3.8.1:${goal}`,
    "-DincludeScope=runtime",
    `-DoutputDirectory=${target}`,
    ...flags,
  ]);
}
