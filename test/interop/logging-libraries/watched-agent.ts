import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pino } from "pino";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { readNewest } from "../../../logagent/state/checkpoints/checkpoint-file.ts";
import { type RunningProcess, runBin, spawnBin } from "../../support/process.ts";
import type { Arrival } from "./account.ts";

const TOPIC = "lines";
/** On a busy machine. */
const START_MS = 60_000;
/** Level of a warning in the agent's log; errors are above it. */
const WARN = 40;

export interface AgentOptions {
  /** Identity, and the store's key of its config. */
  readonly ip: string;
  /** Everything that it keeps and prints. */
  readonly folder: string;
  readonly logs: string;
  readonly endpoint: string;
  readonly port: number;
}

/** How far files were durably shipped when a run of the agent was killed. */
export interface Killed {
  readonly run: number;
  readonly records: readonly Checkpoint[];
}

/** A real agent that is stopped, killed and started again, with all that its runs delivered and said. */
export class WatchedAgent {
  readonly #options: AgentOptions;
  readonly #configFile: string;
  readonly #runs: RunningProcess[] = [];
  readonly #arrivals: Arrival[] = [];
  /** Of the output. */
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

  /** Warnings and errors of all runs, as they are in the log. */
  complaints(): readonly string[] {
    const lines = this.#runs.flatMap((run) => run.output().split("\n"));
    return lines.flatMap(complaintIn);
  }

  /** What `logagent audit` has to say when it does not end with 0; for an agent that is stopped. */
  async auditFailure(): Promise<string | undefined> {
    const { code, stderr } = await runBin("logagent", ["audit", "--config", this.#configFile]);
    return code === 0 ? undefined : `logagent audit ended with ${code}: ${stderr.trim()}`;
  }

  /** Whole ones: a kill may leave a part of one, which the next run cuts off. */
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

/** In a few words. A line that is no JSON is the message of a crash. */
function complaintIn(line: string): readonly string[] {
  if (!line.startsWith("{")) return line === "" ? [] : [line];
  const { level, msg, problem, loss } = JSON.parse(line) as LogLine;
  if (level < WARN) return [];
  if (loss === undefined) return [problem ?? msg];
  return [`loss of bytes ${loss.from} to ${loss.to} of ${loss.path}: ${loss.reason}`];
}
