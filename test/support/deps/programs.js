// Fetches or builds, and caches, the real Kafka, etcd and logrotate that tests (and `npm start -- --kafka`) use, and
// the test scripts of etcd-io/raft. Plain JavaScript without dependencies, so that it also runs on the system's Node.
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { chmod, copyFile, cp, mkdir, readdir, rm } from "node:fs/promises";
import path from "node:path";
import process from "node:process";
import {
  DependencyError,
  ensureDependency,
  findDependency,
  GO_BUILD,
  onPath,
  root,
  withDependencyError,
} from "../../../scripts/build/dependency-cache.js";
import { runWithProgress } from "../../../scripts/build/progress.js";
import { librariesIn, unpackPackages } from "./debian-packages.js";

const KAFKA_VERSION = "4.4.0";
const OLDEST_KAFKA_VERSION = "2.1.1";
const ETCD_VERSION = "3.7.3";
/** The version of go.etcd.io/raft/v3 that ETCD_VERSION is built with. */
const RAFT_VERSION = "3.7.0";
const KAFKA_IMAGE = `apache/kafka:${KAFKA_VERSION}`;
const ETCD_IMAGE = `quay.io/coreos/etcd:v${ETCD_VERSION}`;
const GO_IMAGE = "golang:1.27";
const ETCD_PROGRAMS = { etcd: "server", etcdctl: "etcdctl", etcdutl: "etcdutl" };
/** Also the name of its folder in Go's module cache. */
const RAFT_MODULE = `go.etcd.io/raft/v3@v${RAFT_VERSION}`;
const RAFT_SCRIPTS = ["testdata", "quorum/testdata", "confchange/testdata"];

const recipes = path.join(root, "test/support/deps/recipes");

/**
 * @typedef {{ kind: "jars", folder: string } | { kind: "image", image: string }} KafkaDistribution
 *   `folder` holds the broker's jars, for a Java 25; `image` is for `docker run`.
 */

/**
 * The Kafka broker: jars fetched with Maven, or else a Docker image.
 * @returns {Promise<KafkaDistribution>}
 * @throws {DependencyError}
 */
export async function ensureKafka() {
  const java = onPath("java");
  if (java && onPath("mvn")) {
    return { kind: "jars", folder: await ensureJars(KAFKA_VERSION, path.join(recipes, "kafka")) };
  }
  const built = await findDependency(`kafka-${KAFKA_VERSION}`, path.join(recipes, "kafka"));
  if (java && built !== undefined) return { kind: "jars", folder: built };
  if (onPath("docker")) {
    await withDependencyError("Kafka", () =>
      runWithProgress(`Kafka ${KAFKA_VERSION}: pulling ${KAFKA_IMAGE}`, "docker", [
        "pull",
        "--quiet",
        KAFKA_IMAGE,
      ]),
    );
    return { kind: "image", image: KAFKA_IMAGE };
  }
  throw new DependencyError(
    `Kafka cannot be fetched: ${java ? "mvn" : "java"} is not on the PATH. ` +
      "Install Java 25 and Maven 3.10, or Docker, or set KAFKA_BROKERS to the address of a broker of yours.",
  );
}

/**
 * The oldest supported broker, with its ZooKeeper. Apache publishes no image of it.
 * @returns {Promise<string>} the folder that holds the jars of both, for a Java 25
 * @throws {DependencyError}
 */
export async function ensureOldestKafka() {
  const recipe = path.join(recipes, "oldest-kafka");
  const built = await findDependency(`kafka-${OLDEST_KAFKA_VERSION}`, recipe);
  if (onPath("java") && (built !== undefined || onPath("mvn")))
    return ensureJars(OLDEST_KAFKA_VERSION, recipe);
  throw new DependencyError(
    `Kafka ${OLDEST_KAFKA_VERSION} is unavailable: ${onPath("java") ? "mvn" : "java"} is not on the PATH. Install Java 25 and Maven 3.10.`,
  );
}

/**
 * @param {string} version
 * @param {string} recipe
 */
function ensureJars(version, recipe) {
  return ensureDependency(`kafka-${version}`, recipe, (target) =>
    runWithProgress(
      `Kafka ${version}: fetching its jars with Maven`,
      "mvn",
      [
        "--batch-mode",
        "--no-transfer-progress",
        "--file",
        path.join(recipe, "pom.xml"),
        "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies",
        "-DincludeScope=runtime",
        `-DoutputDirectory=${target}`,
      ],
      // The optimizing compiler would take half of the CPU time of so short a run.
      { env: { ...process.env, MAVEN_OPTS: `-XX:TieredStopAtLevel=1 ${process.env.MAVEN_OPTS ?? ""}` } },
    ),
  );
}

/**
 * etcd, etcdctl and etcdutl: built with Go, or else copied from the Docker image.
 * @returns {Promise<string>} the folder that holds the three programs
 * @throws {DependencyError}
 */
export async function ensureEtcd() {
  const recipe = path.join(recipes, "etcd");
  const name = `etcd-${ETCD_VERSION}`;
  const built = await findDependency(name, recipe);
  if (built !== undefined) return built;
  if (onPath("go")) return ensureDependency(name, recipe, (target) => buildEtcd(recipe, target));
  if (process.platform === "linux" && onPath("docker"))
    return ensureDependency(name, recipe, copyEtcdFromImage);
  throw new DependencyError(
    "etcd cannot be built: go is not on the PATH. Install Go 1.27 or newer (it fetches the release that etcd needs), or Docker.",
  );
}

/**
 * @param {string} recipe
 * @param {string} target
 */
async function buildEtcd(recipe, target) {
  // Build in a copy, because Go modifies go.mod and go.sum.
  const source = path.join(target, "source");
  await cp(recipe, source, { recursive: true });
  const env = { ...process.env, ...GO_BUILD.env, GOFLAGS: "-mod=mod" };
  for (const [program, module] of Object.entries(ETCD_PROGRAMS)) {
    await runWithProgress(
      `etcd ${ETCD_VERSION}: building ${program} with Go`,
      "go",
      [...GO_BUILD.args, "-o", path.join(target, program), `go.etcd.io/etcd/${module}/v3`],
      { cwd: source, env },
    );
  }
  await rm(source, { recursive: true });
}

/** @param {string} target */
async function copyEtcdFromImage(target) {
  const container = `logagent-etcd-${process.pid}`;
  await runWithProgress(`etcd ${ETCD_VERSION}: pulling ${ETCD_IMAGE}`, "docker", [
    "create",
    "--quiet",
    "--name",
    container,
    ETCD_IMAGE,
  ]);
  try {
    for (const program of Object.keys(ETCD_PROGRAMS)) {
      const file = path.join(target, program);
      await runWithProgress(`etcd ${ETCD_VERSION}: copying ${program}`, "docker", [
        "cp",
        `${container}:/usr/local/bin/${program}`,
        file,
      ]);
      await chmod(file, 0o755);
    }
  } finally {
    await runWithProgress(`etcd ${ETCD_VERSION}: removing the container`, "docker", ["rm", container]);
  }
}

/**
 * The data-driven test scripts of etcd-io/raft, copied from its Go module. Without Go, the module is fetched in a
 * Docker container.
 * @returns {Promise<string>} a folder that holds the module's folders `testdata`, `quorum/testdata` and
 * `confchange/testdata`
 * @throws {DependencyError}
 */
export async function ensureRaftScripts() {
  const recipe = path.join(recipes, "raft");
  const name = `raft-scripts-${RAFT_VERSION}`;
  const built = await findDependency(name, recipe);
  if (built !== undefined) return built;
  if (onPath("go")) return ensureDependency(name, recipe, (target) => copyRaftScripts(recipe, target));
  if (onPath("docker")) return ensureDependency(name, recipe, copyRaftScriptsFromImage);
  throw new DependencyError(
    `The test scripts of etcd-io/raft ${RAFT_VERSION} cannot be fetched: go is not on the PATH. Install Go 1.27 or newer, or Docker.`,
  );
}

/**
 * @param {string} recipe
 * @param {string} target
 */
async function copyRaftScripts(recipe, target) {
  await runWithProgress(
    `etcd-io/raft ${RAFT_VERSION}: fetching its test scripts with Go`,
    "go",
    ["mod", "download", RAFT_MODULE],
    { cwd: recipe },
  );
  const cache = execFileSync("go", ["env", "GOMODCACHE"], { cwd: recipe, encoding: "utf8" }).trim();
  // Copy file by file: the module cache's folders are read-only, and a recursive copy would be too.
  for (const folder of RAFT_SCRIPTS) {
    const from = path.join(cache, RAFT_MODULE, folder);
    await mkdir(path.join(target, folder), { recursive: true });
    for (const file of await readdir(from))
      await copyFile(path.join(from, file), path.join(target, folder, file));
  }
}

/** @param {string} target */
async function copyRaftScriptsFromImage(target) {
  const container = `logagent-raft-${process.pid}`;
  const title = `etcd-io/raft ${RAFT_VERSION}`;
  const download = ["go", "mod", "download", RAFT_MODULE];
  await runWithProgress(`${title}: pulling ${GO_IMAGE}`, "docker", [
    "create",
    "--name",
    container,
    GO_IMAGE,
    ...download,
  ]);
  try {
    await runWithProgress(`${title}: fetching its test scripts`, "docker", ["start", "--attach", container]);
    for (const folder of RAFT_SCRIPTS) {
      await mkdir(path.join(target, path.dirname(folder)), { recursive: true });
      await runWithProgress(`${title}: copying ${folder}`, "docker", [
        "cp",
        `${container}:/go/pkg/mod/${RAFT_MODULE}/${folder}`,
        path.join(target, folder),
      ]);
    }
  } finally {
    await runWithProgress(`${title}: removing the container`, "docker", ["rm", container]);
  }
}

/**
 * logrotate from Debian or Ubuntu packages. On other systems, the installed one.
 * @returns {Promise<{ program: string, libraries: string[] }>} `libraries`: folders for LD_LIBRARY_PATH
 * @throws {DependencyError}
 */
export async function ensureLogrotate() {
  const recipe = path.join(recipes, "logrotate");
  const built = await findDependency("logrotate", recipe);
  if (built === undefined && !(onPath("apt-get") && onPath("dpkg"))) {
    const program = ["/usr/sbin/logrotate", "/usr/bin/logrotate"].find((file) => existsSync(file));
    if (program !== undefined) return { program, libraries: [] };
    throw new DependencyError(
      "logrotate is unavailable: it is not installed, and neither are apt-get and dpkg, which fetch it. Install logrotate.",
    );
  }
  const folder =
    built ??
    (await ensureDependency("logrotate", recipe, (target) => unpackPackages("logrotate", recipe, target)));
  const libraries = await librariesIn(folder);
  return { program: path.join(folder, "usr", "sbin", "logrotate"), libraries };
}
