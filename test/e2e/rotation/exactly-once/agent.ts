import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import { freePort, type RunningProcess, run, startProcess } from "../../../support/process.ts";

const METRICS_TIMEOUT_MS = 5_000;

export interface AgentOptions {
  readonly program: string;
  /** It gets the agent's file, its data folder, and a log for each life. */
  readonly folder: string;
  /** The agent's file, without `dataDir` and `http`. */
  readonly config: Readonly<Record<string, unknown>>;
}

/** An agent with a data folder and a port of its own, through all its lives. */
export class Agent implements AsyncDisposable {
  readonly dataDir: string;
  readonly #options: AgentOptions;
  readonly #http: string;
  readonly #configFile: string;
  readonly #lives: RunningProcess[] = [];
  #isRunning = false;
  /** Lives that have ended although nobody ended them. */
  readonly crashes: string[] = [];

  private constructor(options: AgentOptions, http: string) {
    this.#options = options;
    this.#http = http;
    this.#configFile = path.join(options.folder, "agent.yaml");
    this.dataDir = path.join(options.folder, "data");
  }

  /** It does not run yet. */
  static async prepare(options: AgentOptions): Promise<Agent> {
    const agent = new Agent(options, `127.0.0.1:${await freePort()}`);
    const config = { ...options.config, dataDir: agent.dataDir, http: agent.#http };
    writeFileSync(agent.#configFile, JSON.stringify(config));
    return agent;
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  get pid(): number {
    const life = this.#lives.at(-1);
    if (life === undefined) throw new Error("The agent has not been started");
    return life.pid;
  }

  /** The logs of all its lives. */
  output(): string {
    return this.#lives.map((life) => life.output()).join("");
  }

  async start(): Promise<void> {
    const logFile = path.join(this.#options.folder, `life-${this.#lives.length}.log`);
    const life = await startProcess(process.execPath, this.#command("run"), { logFile });
    this.#lives.push(life);
    this.#isRunning = true;
    void life.exited.then((exit) => {
      if (!this.#isRunning || life !== this.#lives.at(-1)) return;
      this.#isRunning = false;
      this.crashes.push(`the agent of ${logFile} ended by itself with ${JSON.stringify(exit)}`);
    });
  }

  async kill(): Promise<void> {
    this.#isRunning = false;
    await this.#lives.at(-1)?.kill();
  }

  /** SIGTERM. Returns what is wrong with its end. */
  async stop(): Promise<string[]> {
    this.#isRunning = false;
    const exit = await this.#lives.at(-1)?.stop();
    return exit?.code === 0 ? [] : [`the agent ended with ${JSON.stringify(exit)} at SIGTERM`];
  }

  /** Returns what `logagent audit` says, if it does not add up. */
  async audit(): Promise<string[]> {
    const { code, stdout, stderr } = await run(process.execPath, this.#command("audit"));
    return code === 0 ? [] : [`logagent audit ended with ${code}: ${stdout}${stderr}`];
  }

  /** The sum of a metric's samples in this life. Undefined: the agent does not answer. */
  async metric(name: string): Promise<number | undefined> {
    const signal = AbortSignal.timeout(METRICS_TIMEOUT_MS);
    const text = await fetch(`http://${this.#http}/metrics`, { signal })
      .then((answer) => answer.text())
      .catch(() => undefined);
    return text
      ?.split("\n")
      .filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
      .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
  }

  /** The text of its checkpoints. Undefined: they know no file. */
  checkpoints(): string | undefined {
    // The first name is missing for a moment in each write.
    for (const name of ["checkpoints", "checkpoints.previous"]) {
      try {
        const text = readFileSync(path.join(this.dataDir, "checkpoints", name), "utf8");
        return text.includes('"ino":') ? text : undefined;
      } catch (error) {
        if (errorCode(error) !== "ENOENT") throw error;
      }
    }
    return undefined;
  }

  /** The agent must stand still. The copy names no owner, as on another machine. */
  copyFolder(to: string): void {
    if (!existsSync(this.dataDir)) return;
    cpSync(this.dataDir, to, { recursive: true, filter: (file) => path.basename(file) !== "owner.json" });
  }

  /** Removes the data folder, and puts a copy in its place if one is named. */
  replaceFolder(copy?: string): void {
    rmSync(this.dataDir, { recursive: true, force: true });
    if (copy !== undefined) cpSync(copy, this.dataDir, { recursive: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }

  #command(name: "run" | "audit"): string[] {
    return [this.#options.program, name, "--config", this.#configFile];
  }
}
