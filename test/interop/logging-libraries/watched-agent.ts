import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pino } from "pino";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { readNewest } from "../../../logagent/state/checkpoints/checkpoint-file.ts";
import { type RunningProcess, runBin, spawnBin } from "../../support/process.ts";
import type { Arrival } from "./account.ts";

const TOPIC = "lines";
/** Allows for a busy machine. */
const START_MS = 60_000;
/** pino's level for warnings. Errors are higher. */
const WARN = 40;

export interface AgentOptions {
  /** The agent's identity, which also selects its config key. */
  readonly ip: string;
  /** Holds the agent's data, output and logs. */
  readonly folder: string;
  readonly logs: string;
  readonly endpoint: string;
  readonly port: number;
}

/** The checkpoints on disk when a run of the agent was killed. */
export interface Killed {
  readonly run: number;
  readonly records: readonly Checkpoint[];
}

/** A real agent that can be stopped, killed and restarted. It collects the output and logs of all its runs. */
export class WatchedAgent {
  readonly #options: AgentOptions;
  readonly #configFile: string;
  readonly #runs: RunningProcess[] = [];
  readonly #arrivals: Arrival[] = [];
  /** How much of the output file has been read. */
  #readBytes = 0;
  readonly killed: Killed[] = [];

  constructor(options: AgentOptions) {
    const { ip, folder, logs, endpoint, port } = options;
    this.#options = options;
    this.#configFile = path.join(folder, "agent.yaml");
    const config = {
      ip,
      store: { endpoints: [endpoint] },
      sink: { type: "file", path: path.join(folder, "out") },
      dataDir: path.join(folder, "data"),
      allow: [`${logs}/**`],
      http: `127.0.0.1:${port}`,
    };
    mkdirSync(folder, { recursive: true });
    writeFileSync(this.#configFile, JSON.stringify(config));
  }

  /** The collect config that ships one path or pattern to this agent's output. */
  static listOf(entryPath: string, fields: Readonly<Record<string, unknown>> = {}): string {
    return JSON.stringify([{ path: entryPath, topic: TOPIC, format: "json", ...fields }]);
  }

  async start(): Promise<void> {
    const logFile = path.join(this.#options.folder, `run-${this.#runs.length}.log`);
    const args = ["run", "--config", this.#configFile];
    this.#runs.push(
      await spawnBin("logagent", args, { logFile, readyLine: "agent is ready", readyTimeoutMs: START_MS }),
    );
  }

  async stop(): Promise<void> {
    await this.#runs.at(-1)?.stop();
    this.arrivals();
  }

  /** SIGKILL. */
  async kill(): Promise<void> {
    await this.#runs.at(-1)?.kill();
    this.arrivals();
    const folder = path.join(this.#options.folder, "data", "checkpoints");
    const { content } = await readNewest({ folder, disk: nodeDisk, logger: pino({ level: "silent" }) });
    this.killed.push({ run: this.#runs.length - 1, records: content.files });
  }

  /** Everything that was delivered so far. */
  arrivals(): readonly Arrival[] {
    const run = this.#runs.length - 1;
    for (const row of this.#newRows()) {
      const { path, offset, line } = JSON.parse(row) as { path: string; offset: number; line: string };
      this.#arrivals.push({ path, offset, text: line, run });
    }
    return this.#arrivals;
  }

  /** The warnings and errors logged by all runs. */
  warnings(): readonly string[] {
    const lines = this.#runs.flatMap((run) => run.output().split("\n"));
    return lines.flatMap(warningsIn);
  }

  /** The error output of `logagent audit`, if it fails. The agent must be stopped. */
  async auditFailure(): Promise<string | undefined> {
    const { code, stderr } = await runBin("logagent", ["audit", "--config", this.#configFile]);
    return code === 0 ? undefined : `logagent audit ended with ${code}: ${stderr.trim()}`;
  }

  /** Complete rows only. A kill may leave a partial row, which the next run truncates. */
  #newRows(): readonly string[] {
    const file = path.join(this.#options.folder, "out", `${TOPIC}.log`);
    if (!existsSync(file)) return [];
    const bytes = readFileSync(file);
    const end = bytes.lastIndexOf("\n") + 1;
    const rows = bytes.toString("utf8", this.#readBytes, end).split("\n").slice(0, -1);
    this.#readBytes = end;
    return rows;
  }
}

interface LogLine {
  readonly level: number;
  readonly msg: string;
  readonly problem?: string;
  readonly loss?: {
    readonly path: string;
    readonly from: number;
    readonly to: number | "unknown";
    readonly reason: string;
  };
}

/** Summarizes a warning or error. A line that is not JSON is crash output. */
function warningsIn(line: string): readonly string[] {
  if (!line.startsWith("{")) return line === "" ? [] : [line];
  const { level, msg, problem, loss } = JSON.parse(line) as LogLine;
  if (level < WARN) return [];
  if (loss === undefined) return [problem ?? msg];
  return [`loss of bytes ${loss.from} to ${loss.to} of ${loss.path}: ${loss.reason}`];
}
