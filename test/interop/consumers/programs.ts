import assert from "node:assert/strict";
import { cpSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { root } from "../../../scripts/build/dependency-cache.js";
import { ensureJavaProgram, ensurePythonPackages } from "../../support/deps/language-packages.js";
import { eventually, run, startProcess, temporaryFolder } from "../../support/process.ts";
import { pointedAt, snippet, type TopicRef } from "./snippets.ts";
import { LONG_WAIT } from "./topics.ts";

const BUILD_MS = 600_000;
const JAVA = ["java", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dfile.encoding=UTF-8"];

/** Fetches a consumer's dependencies, writes its files to `folder`, and returns the command to run there. */
export type Program = (job: TopicRef & { readonly folder: string }) => Promise<readonly string[]>;

/** Eight clients. Four programs come from the docs, and four from the folders here. */
export const CLIENTS = {
  Java: java(["java"], { files: { "Read.java": snippet("Java") } }),
  Connect: java(["connect"], {
    main: "org.apache.kafka.connect.cli.ConnectStandalone",
    files: {
      "worker.properties": text("connect/worker.properties"),
      "sink.properties": text("connect/sink.properties"),
    },
  }),
  Streams: java(["streams"], { files: { "Read.java": text("streams/Read.java") } }),
  "kafka-python": python(["kafka-python"], snippet("Python")),
  aiokafka: python(["aiokafka"], text("aiokafka/read.py")),
  "kafka-go": go(snippet("Go")),
  kafkajs: node(snippet("Node")),
  "@platformatic/kafka": node(text("platformatic/read.js")),
} satisfies Record<string, Program>;

/** The same clients, with the zstd support that the docs prescribe. */
export const ZSTD_CLIENTS: typeof CLIENTS = {
  ...CLIENTS,
  "kafka-python": python(["kafka-python", "python-zstd"], snippet("Python")),
  aiokafka: python(["aiokafka", "python-zstd"], text("aiokafka/read.py")),
  kafkajs: node(snippet("zstd") + snippet("Node")),
};

export const ONLY_ONCE = python(
  ["kafka-python"],
  snippet("Python").replace(/^for .*/ms, snippet("Deduplicate in Python")),
);

const FLINK_JOB = { main: "RunSql", files: { "read.sql": snippet("Flink") } };
export const FLINK = java(["flink"], FLINK_JOB);
export const ZSTD_FLINK = java(["flink", "flink-zstd"], FLINK_JOB);

/** Runs a consumer until it has printed `lines` lines, and returns its output. */
export async function outputOf(program: Program, place: TopicRef, lines: number): Promise<Buffer> {
  const folder = temporaryFolder("reader");
  const command = await program({ ...place, folder });
  const output = path.join(folder, "output");
  writeFileSync(output, "");
  // Keep the client's log, on stderr, out of the records.
  await using consumer = await startProcess("sh", ["-c", 'exec "$@" > output', "sh", ...command], {
    cwd: folder,
  });
  let ended = false;
  void consumer.exited.then(() => {
    ended = true;
  });
  const assertAllRead = () => {
    const count = readFileSync(output, "latin1").split("\n").length - 1;
    assert.ok(
      count >= lines,
      `The consumer printed ${count} of ${lines} lines. Its log:\n${consumer.output().slice(-4_000)}`,
    );
  };
  await eventually(() => ended || assertAllRead(), { ...LONG_WAIT, intervalMs: 200 });
  await consumer.stop();
  assertAllRead();
  return readFileSync(output);
}

/** A path in this folder. */
export function here(name: string): string {
  return path.join(import.meta.dirname, name);
}

function text(name: string): string {
  return readFileSync(here(name), "utf8");
}

/** The files are passed as arguments to class `main`. Without `main`, Java runs the first file as source. */
function java(
  recipes: readonly string[],
  { main, files }: { main?: string; files: Record<string, string> },
): Program {
  return async (job) => {
    for (const [name, source] of Object.entries(files))
      writeFileSync(path.join(job.folder, name), pointedAt(source, job));
    const classPath = (await Promise.all(recipes.map((recipe) => ensureJavaProgram(here(recipe))))).join(
      path.delimiter,
    );
    return [
      ...JAVA,
      `-Djava.io.tmpdir=${job.folder}`,
      "-cp",
      classPath,
      ...(main === undefined ? [] : [main]),
      ...Object.keys(files),
    ];
  };
}

function python(recipes: readonly string[], source: string): Program {
  return async (job) => {
    writeFileSync(path.join(job.folder, "read.py"), pointedAt(source, job));
    const packages = await Promise.all(recipes.map((recipe) => ensurePythonPackages(here(recipe))));
    // -S hides the system's site packages, which might include a codec.
    return ["env", `PYTHONPATH=${packages.join(path.delimiter)}`, "python3", "-S", "read.py"];
  };
}

function go(source: string): Program {
  return async (job) => {
    cpSync(here("kafka-go"), job.folder, { recursive: true });
    writeFileSync(path.join(job.folder, "main.go"), pointedAt(source, job));
    const options = { cwd: job.folder, env: { CGO_ENABLED: "0" }, timeoutMs: BUILD_MS };
    const { code, stderr } = await run(
      "go",
      ["build", "-mod=readonly", "-trimpath", "-o", "read", "."],
      options,
    );
    assert.equal(code, 0, stderr);
    return ["./read"];
  };
}

/** Both Node clients are dependencies of this project. */
function node(source: string): Program {
  return async (job) => {
    symlinkSync(path.join(root, "node_modules"), path.join(job.folder, "node_modules"));
    writeFileSync(path.join(job.folder, "read.mjs"), pointedAt(source, job));
    return [process.execPath, "read.mjs"];
  };
}
