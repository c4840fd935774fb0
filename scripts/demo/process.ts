import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createWriteStream } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { cancelKillOnExit, killOnExit } from "./reaper.ts";

const root = join(import.meta.dirname, "../..");
const PROBE_INTERVAL_MS = 50;
const READY_LIMIT_MS = 30_000;
const STOP_LIMIT_MS = 20_000;

/** A child process of a demo. Its stderr goes to a log file, and its stdout is kept in memory. */
export interface DemoProcess {
  readonly pid: number;
  /** Resolves with the exit code, or null after a signal, once the process has exited and its output is read. */
  readonly ended: Promise<number | null>;
  readonly stdout: () => string;
  /** Sends the signal, then SIGKILL after a timeout. Resolves when the process has exited. */
  end(signal: NodeJS.Signals): Promise<void>;
  signal(signal: NodeJS.Signals): void;
}

export interface SpawnSpec {
  /** Relative to the repository root. */
  readonly script: string;
  /** A command on the PATH to run instead of `script`. */
  readonly installed?: string | undefined;
  readonly args: readonly string[];
  /** The file for its stderr. */
  readonly log: string;
  /** The process is ready once its stderr or stdout contains this text. */
  readonly readyText?: string;
  /** The process is ready when this URL responds with 200. */
  readonly readyUrl?: string;
}

/** Starts one of the project's programs and waits until it is ready. Otherwise throws, with the end of its log. */
export async function startProcess(spec: SpawnSpec): Promise<DemoProcess> {
  const args = spec.installed === undefined ? [join(root, spec.script), ...spec.args] : spec.args;
  const child = spawn(spec.installed ?? process.execPath, args, {
    env: cleanEnvironment(),
    stdio: ["ignore", "pipe", "pipe"],
  });
  const ended = once(child, "close").then(([code]) => code);
  const { pid } = child;
  if (pid !== undefined) {
    killOnExit(pid);
    child.once("exit", () => cancelKillOnExit(pid));
  }
  let stdout = "";
  let log = "";
  const logFile = createWriteStream(spec.log, { flags: "a" });
  child.stdout?.setEncoding("utf8").on("data", (text: string) => {
    stdout += text;
  });
  child.stderr?.setEncoding("utf8").on("data", (text: string) => {
    log = (log + text).slice(-8192);
    logFile.write(text);
  });
  if ((spec.readyText ?? spec.readyUrl) !== undefined) await ready(child, spec, () => log + stdout);
  return {
    pid: child.pid ?? 0,
    ended,
    stdout: () => stdout,
    signal: (signal) => void child.kill(signal),
    end: async (signal) => {
      child.kill(signal);
      const timer = setTimeout(() => child.kill("SIGKILL"), STOP_LIMIT_MS);
      await ended;
      clearTimeout(timer);
      logFile.end();
    },
  };
}

/** The environment without `ETCDCTL_*` and `LOGCTL_*`, which are meant for the user's own store. */
export function cleanEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(?:ETCDCTL|LOGCTL)_/.test(name)),
  );
}

/** Runs `logctl console` at `url`, for the store at `endpoint`. */
export function consoleSpec({
  endpoint,
  url,
  folder,
}: Readonly<Record<"endpoint" | "url" | "folder", string>>): SpawnSpec {
  const args = ["--endpoints", endpoint, "console", "--listen", url];
  return { script: "ctl/bin.js", args, log: join(folder, "console.log"), readyText: url };
}

async function ready(child: ChildProcess, spec: SpawnSpec, log: () => string): Promise<void> {
  const { readyText, readyUrl } = spec;
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const fail = (what: string) =>
    reject(new Error(`${spec.installed ?? spec.script} ${what}. Last log lines:\n${log()}`));
  const timer = setTimeout(() => fail(`was not ready within ${READY_LIMIT_MS} ms`), READY_LIMIT_MS);
  child.once("exit", (code, signal) => fail(`exited before it was ready (${signal ?? `exit code ${code}`})`));
  if (readyText !== undefined)
    for (const output of [child.stdout, child.stderr])
      output?.on("data", () => log().includes(readyText) && resolve());
  const probe = (url: string) =>
    fetch(url, { method: "HEAD" }).then(
      ({ ok }) => ok && resolve(),
      () => undefined,
    );
  const probing = readyUrl === undefined ? undefined : setInterval(probe, PROBE_INTERVAL_MS, readyUrl);
  try {
    await promise;
  } catch (error) {
    child.kill("SIGKILL");
    throw error;
  } finally {
    clearInterval(probing);
    clearTimeout(timer);
  }
}

/** Returns `preferred` if it is free, and otherwise any free port. */
export async function choosePort(preferred: number): Promise<number> {
  return (await tryListen(preferred)) ?? (await tryListen(0)) ?? preferred;
}

async function tryListen(port: number): Promise<number | undefined> {
  const server = createServer();
  try {
    server.listen(port, "127.0.0.1");
    await once(server, "listening");
    const address = server.address();
    return typeof address === "object" ? address?.port : undefined;
  } catch {
    return undefined;
  } finally {
    server.close();
  }
}
