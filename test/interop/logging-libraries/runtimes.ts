import path from "node:path";
import { DependencyError, onPath } from "../../../scripts/build/dependency-cache.js";
import {
  ensureDebianPrograms,
  ensureGoProgram,
  ensureJavaProgram,
  ensureNodePackages,
  ensurePythonPackages,
  ensureRustProgram,
} from "../../support/deps/language-packages.js";
import { ensureLogrotate } from "../../support/deps/programs.js";
import type { Command } from "./writer-process.ts";
import type { Writer } from "./writers.ts";

/** The runtime or package source of a writer's program. */
export type Runtime = "python" | "pypi" | "java" | "npm" | "cargo" | "go" | "debian" | "logrotate";

/** A small heap and a fast start. */
const JAVA_OPTIONS = ["-Xmx64m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];

/**
 * Fetches a writer's dependencies and returns its command.
 *
 * @throws DependencyError if a dependency is unavailable
 */
export async function commandOf(writer: Writer): Promise<Command> {
  const folder = path.join(import.meta.dirname, writer.folder);
  const { command, args = [], env = {} } = await programOf(writer.runtime, folder);
  return { command, args, env: { ...env, PROGRAM: folder, MODE: writer.mode ?? "" } };
}

async function programOf(
  runtime: Runtime,
  folder: string,
): Promise<Pick<Command, "command"> & Partial<Command>> {
  const program = (name: string) => path.join(folder, name);
  switch (runtime) {
    case "python":
      return { command: needed("python3"), args: [program("write.py")] };
    case "pypi": {
      const env = { PYTHONPATH: await ensurePythonPackages(folder) };
      return { command: needed("python3"), args: [program("write.py")], env };
    }
    case "java": {
      const classPath = await ensureJavaProgram(folder);
      return { command: needed("java"), args: [...JAVA_OPTIONS, "--class-path", classPath, "Write"] };
    }
    case "npm": {
      const env = { PART: await ensureNodePackages(folder) };
      return { command: process.execPath, args: [program("write.js")], env };
    }
    case "cargo":
      return { command: await ensureRustProgram(folder) };
    case "go":
      return { command: await ensureGoProgram(folder) };
    case "debian":
      return { command: "sh", args: [program("write.sh")], env: await ensureDebianPrograms(folder) };
    case "logrotate": {
      const { program: logrotate, libraries } = await ensureLogrotate();
      const searchPath = [path.dirname(logrotate), process.env.PATH].join(path.delimiter);
      const env = { PATH: searchPath, LD_LIBRARY_PATH: libraries.join(path.delimiter) };
      return { command: needed("python3"), args: [program("write.py")], env };
    }
    default:
      return runtime satisfies never;
  }
}

function needed(program: string): string {
  if (onPath(program)) return program;
  throw new DependencyError(`${program} cannot be found on the PATH`);
}
