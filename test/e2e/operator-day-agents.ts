import assert from "node:assert/strict";
import { appendFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { parse, stringify } from "yaml";
import { type RunningProcess, spawnBin, temporaryFolder } from "../support/process.ts";

const LINE_PAUSE_MS = 50;

export interface ServerSetUp {
  /** The output of `logctl fleet enroll`. */
  readonly enrolled: string;
  readonly tls: { readonly cert: string; readonly key: string };
  readonly brokers: readonly string[];
}

/** A server with an agent, and with writers that append numbered lines regardless of the store's state. */
export class LoggingServer {
  readonly name: string;
  /** Every line written so far. */
  readonly written: string[] = [];
  readonly #folder = temporaryFolder("operator-agent");
  readonly #logs = temporaryFolder("operator-logs");
  readonly #files: string[] = [];
  #writing: NodeJS.Timeout | undefined;
  #agent: RunningProcess | undefined;

  constructor(name: string) {
    this.name = name;
  }

  setUp({ enrolled, tls, brokers }: ServerSetUp): void {
    const { ip, store } = parse(enrolled) as { ip: string; store: { tls: object } };
    const config = {
      ip,
      store: { ...store, tls: { ...store.tls, ...tls } },
      sink: { type: "kafka", brokers },
      dataDir: path.join(this.#folder, "data"),
      allow: [`${this.#logs}/**`],
      http: "off",
    };
    writeFileSync(path.join(this.#folder, "agent.yaml"), stringify(config), { mode: 0o600 });
  }

  /** Stops the running agent first, if there is one. */
  async startAgent(): Promise<void> {
    await this.#agent?.stop();
    const args = ["run", "--config", "agent.yaml"];
    this.#agent = await spawnBin("logagent", args, { cwd: this.#folder, readyLine: "agent started" });
  }

  /** Starts writing one more log. Returns a collect config that covers all logs. */
  addLog(topic: string): string {
    this.#files.push(path.join(this.#logs, `${this.#files.length + 1}.log`));
    this.#write();
    this.#writing ??= setInterval(() => this.#write(), LINE_PAUSE_MS).unref();
    return JSON.stringify(this.#files.map((file) => ({ path: file, topic })));
  }

  stopWriting(): void {
    clearInterval(this.#writing);
  }

  /** The revision of the last config that the agent applied from the store, according to its log. */
  appliedRevision(): number | undefined {
    const applied = this.#agent
      ?.output()
      .match(/^.*"origin":"store".*config applied.*$/gm)
      ?.at(-1);
    return applied === undefined ? undefined : (JSON.parse(applied) as { revision: number }).revision;
  }

  /** The agent's log lines that report another agent with its identity. */
  identityConflicts(): string[] {
    return this.#agent?.output().match(/^.*another agent has the same agent ID.*$/gm) ?? [];
  }

  /** The tail of the agent's log, for failure messages. */
  logTail(): string {
    return this.#agent?.output().split("\n").slice(-25).join("\n") ?? "";
  }

  /** Also asserts that the agent has not crashed. */
  async stop(): Promise<void> {
    this.stopWriting();
    if (this.#agent !== undefined) assert.equal((await this.#agent.stop()).code, 0, this.logTail());
  }

  #write(): void {
    for (const file of this.#files) {
      const line = `${this.name} ${path.basename(file)} ${this.written.length}`;
      appendFileSync(file, `${line}\n`);
      this.written.push(line);
    }
  }
}
