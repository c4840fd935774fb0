import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { errorCode } from "../../../../base/errors.ts";
import { freePort, type RunningProcess, run, startProcess } from "../../../support/process.ts";

const METRICS_TIMEOUT_MS = 5_000;

export interface AgentOptions {
  readonly program: string;
  /** Holds the config file, the data folder, and one log per incarnation. */
  readonly folder: string;
  /** The agent's config, without `dataDir` and `http`. */
  readonly config: Readonly<Record<string, unknown>>;
}

/** An agent with its own data folder and HTTP port, across restarts. */
export class Agent implements AsyncDisposable {
  readonly dataDir: string;
  readonly #options: AgentOptions;
  readonly #http: string;
  readonly #configFile: string;
  readonly #incarnations: RunningProcess[] = [];
  #isRunning = false;
  /** Descriptions of unexpected exits. */
  readonly crashes: string[] = [];

  private constructor(options: AgentOptions, http: string) {
    this.#options = options;
    this.#http = http;
    this.#configFile = path.join(options.folder, "agent.yaml");
    this.dataDir = path.join(options.folder, "data");
  }

  /** Writes the config, but does not start the agent. */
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
    const incarnation = this.#incarnations.at(-1);
    if (incarnation === undefined) throw new Error("The agent has not been started");
    return incarnation.pid;
  }

  /** The logs of all incarnations. */
  output(): string {
    return this.#incarnations.map((incarnation) => incarnation.output()).join("");
  }

  async start(): Promise<void> {
    const logFile = path.join(this.#options.folder, `incarnation-${this.#incarnations.length}.log`);
    const incarnation = await startProcess(process.execPath, this.#command("run"), { logFile });
    this.#incarnations.push(incarnation);
    this.#isRunning = true;
    void incarnation.exited.then((exit) => {
      if (!this.#isRunning || incarnation !== this.#incarnations.at(-1)) return;
      this.#isRunning = false;
      this.crashes.push(`the agent of ${logFile} exited unexpectedly with ${JSON.stringify(exit)}`);
    });
  }

  async kill(): Promise<void> {
    this.#isRunning = false;
    await this.#incarnations.at(-1)?.kill();
  }

  /** Sends SIGTERM. Returns a violation unless the agent exits with 0. */
  async stop(): Promise<string[]> {
    this.#isRunning = false;
    const exit = await this.#incarnations.at(-1)?.stop();
    return exit?.code === 0 ? [] : [`the agent ended with ${JSON.stringify(exit)} at SIGTERM`];
  }

  /** Returns a violation if `logagent audit` fails. */
  async audit(): Promise<string[]> {
    const { code, stdout, stderr } = await run(process.execPath, this.#command("audit"));
    return code === 0 ? [] : [`logagent audit ended with ${code}: ${stdout}${stderr}`];
  }

  /** The sum of a metric's samples in this incarnation, or undefined if the agent does not respond. */
  async metric(name: string): Promise<number | undefined> {
    const signal = AbortSignal.timeout(METRICS_TIMEOUT_MS);
    const text = await fetch(`http://${this.#http}/metrics`, { signal })
      .then((response) => response.text())
      .catch(() => undefined);
    return text
      ?.split("\n")
      .filter((line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `))
      .reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" "))), 0);
  }

  /** The checkpoint file's contents, or undefined if it lists no file. */
  checkpoints(): string | undefined {
    // The first file is briefly missing during each write.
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

  /** The agent must be paused. The copy omits the owner file, as if it were on another machine. */
  copyFolder(to: string): void {
    if (!existsSync(this.dataDir)) return;
    cpSync(this.dataDir, to, { recursive: true, filter: (file) => path.basename(file) !== "owner.json" });
  }

  /** Deletes the data folder, and optionally replaces it with a copy. */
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
