import { execFileSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { copyFileSync, cpSync, existsSync, mkdirSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { KafkaDistribution } from "../deps/programs.js";
import { type RunningProcess, run, startProcess } from "../process.ts";

/** Generous, because a start takes 7 s of CPU and the machine may be busy. A broken broker exits, so it is seen sooner. */
export const READY_TIMEOUT_MS = 180_000;
export const CLUSTER_ID_DEFAULT = "bG9nYWdlbnQtdGVzdHMtMQ";
/** JVM flags for the fastest start. */
export const QUICK_JVM: readonly string[] = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"];
const STOP_TIMEOUT_MS = 15_000;
const SERVER_CLASS = "kafka.Kafka";
const BOOTSTRAP_SNAPSHOT = "__cluster_metadata-0/00000000000000000000-0000000000.checkpoint";

/** Kafka configuration properties. */
export type Settings = Readonly<Record<string, string>>;

export interface NodeOptions {
  /** 16 bytes in base64url. Ignored if the data folder is already formatted. */
  readonly clusterId?: string;
  readonly signal?: AbortSignal;
  readonly heapMiB?: number;
  /** `quick` starts fastest. Use `full` for benchmarks. */
  readonly jvm?: "quick" | "full";
  /** Where the JVM writes its class data sharing (CDS) archive when the broker stops. */
  readonly classesTo?: string;
}

export interface KafkaNode extends NodeOptions {
  readonly distribution: KafkaDistribution;
  /** Holds server.properties, kafka.log and the `data` folder. */
  readonly dataDir: string;
  readonly settings: Settings;
}

/** Starts a broker or controller process, and waits until it is ready. Formats the data folder if it is new. */
export async function startKafkaNode(node: KafkaNode): Promise<RunningProcess> {
  const data = path.join(node.dataDir, "data");
  const file = path.join(node.dataDir, "server.properties");
  writeProperties(file, { "log.dirs": data, ...node.settings });
  started += 1;
  const named = { ...node, container: `logagent-kafka-${process.pid}-${started}` };
  if (!existsSync(path.join(data, "meta.properties"))) await format(named, { file, data });
  return startProcess(...command(named, SERVER_CLASS, [file]), {
    readyLine: "Kafka Server started",
    readyTimeoutMs: READY_TIMEOUT_MS,
    stopTimeoutMs: node.classesTo === undefined ? STOP_TIMEOUT_MS : READY_TIMEOUT_MS,
    logFile: path.join(node.dataDir, "kafka.log"),
    ...(node.signal === undefined ? {} : { signal: node.signal }),
    ...(node.distribution.kind === "image"
      ? { sendKill: () => void execFileSync("docker", ["kill", named.container]) }
      : {}),
  });
}
let started = 0;

export function writeProperties(file: string, settings: Settings): void {
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(file, lines.join(""));
}

/** The path of the CDS archive. The JVM ignores an archive that was made with other jars or another JVM. */
export function classArchive(jars: string): string {
  return `${jars}.jsa`;
}

interface NamedNode extends KafkaNode {
  readonly container: string;
}

/**
 * Kafka's storage tool writes the node's identity, and a controller's first metadata records. Those depend only on the
 * release, so they are kept next to its jars, which saves later nodes a JVM start.
 */
async function format(node: NamedNode, { file, data }: { file: string; data: string }): Promise<void> {
  const clusterId = node.clusterId ?? CLUSTER_ID_DEFAULT;
  const bootstrap = path.join(data, BOOTSTRAP_SNAPSHOT);
  const isController = node.settings["process.roles"] !== "broker";
  const kept = node.distribution.kind === "jars" ? `${node.distribution.folder}.bootstrap` : undefined;
  if (kept !== undefined && existsSync(kept)) {
    mkdirSync(data, { recursive: true });
    if (isController) cpSync(kept, bootstrap);
    // The node adds its `directory.id` when it starts.
    const identity = { version: "1", "cluster.id": clusterId, "node.id": node.settings["node.id"] ?? "" };
    writeProperties(path.join(data, "meta.properties"), identity);
    return;
  }
  const args = ["format", `--cluster-id=${clusterId}`, "--config", file];
  const { code, stdout, stderr } = await run(...command(node, "kafka.tools.StorageTool", args), {
    timeoutMs: READY_TIMEOUT_MS,
  });
  if (code !== 0) throw new Error(`Kafka's storage cannot be formatted: code ${code}\n${stdout}${stderr}`);
  if (kept === undefined || !isController) return;
  const temporary = `${kept}.making-${randomUUID()}`;
  copyFileSync(bootstrap, temporary);
  renameSync(temporary, kept);
}

function command(node: NamedNode, main: string, args: readonly string[]): [string, string[]] {
  const { distribution, dataDir, jvm, container } = node;
  const heap = `-Xmx${node.heapMiB ?? (jvm === "full" ? 1024 : 512)}m`;
  if (distribution.kind === "jars") {
    const flags = [
      heap,
      ...(jvm === "full" ? [] : QUICK_JVM),
      ...classes(node, { main, jars: distribution.folder }),
    ];
    return ["java", [...flags, "-cp", path.join(distribution.folder, "*"), main, ...args]];
  }
  const docker = [
    "run",
    "--rm",
    "--name",
    container,
    "--network",
    "host",
    "--volume",
    `${dataDir}:${dataDir}`,
  ];
  const user =
    process.getuid === undefined ? [] : ["--user", `${process.getuid()}:${process.getgid?.() ?? 0}`];
  const java = ["--env", `KAFKA_HEAP_OPTS=${heap}`, "--env", `LOG_DIR=${dataDir}`];
  const entry = ["--entrypoint", "/opt/kafka/bin/kafka-run-class.sh", distribution.image, main, ...args];
  return ["docker", [...docker, ...user, ...java, ...entry]];
}

function classes(
  { classesTo, jvm }: NodeOptions,
  { main, jars }: { readonly main: string; readonly jars: string },
): string[] {
  if (classesTo !== undefined) return main === SERVER_CLASS ? [`-XX:ArchiveClassesAtExit=${classesTo}`] : [];
  const archive = classArchive(jars);
  return jvm !== "full" && existsSync(archive) ? [`-XX:SharedArchiveFile=${archive}`] : [];
}
