import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { agentStatusSchema } from "../../../conf/diagnostics/agent-status.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { Scrape } from "../../support/etcd/scrape.ts";
import {
  eventually,
  freePort,
  PROGRAMS,
  type RunningProcess,
  runBin,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";

export const LONG_TIMEOUT = { timeoutMs: 90_000, intervalMs: 50 };
/** Never aborted. Each test has its own timeout, and one for the module would also count the tests before it. */
export const { signal } = new AbortController();

interface TasksReport {
  readonly flags: readonly string[];
  readonly config: { readonly applied?: { readonly revision: number; readonly origin: string } };
  readonly tasks: readonly { readonly path: string; readonly topic: string }[];
}

/** A server with logs and an agent that ships them to a file sink. Logs have short names: `a` is `a.log`. */
export class Server implements AsyncDisposable {
  readonly #folder = temporaryFolder("server");
  readonly #logs: string;
  readonly #config: Readonly<Record<string, unknown>>;
  #agent: RunningProcess | undefined;
  #http = "";

  constructor(config: Readonly<Record<string, unknown>>, logs = temporaryFolder("logs")) {
    this.#config = config;
    this.#logs = logs;
  }

  /** `project` is the folder of the version to run. */
  async start(project = PROGRAMS): Promise<void> {
    await this.stop();
    this.#http = `127.0.0.1:${await freePort()}`;
    const own = {
      sink: { type: "file", path: `${this.#folder}/out` },
      dataDir: `${this.#folder}/data`,
      allow: [`${this.#logs}/**`],
    };
    writeFileSync(this.configFile, JSON.stringify({ ...own, http: this.#http, ...this.#config }));
    const args = [path.join(project, "logagent/bin.js"), "run", "--config", "agent.yaml"];
    this.#agent = await startProcess(process.execPath, args, {
      cwd: this.#folder,
      readyLine: "agent is ready",
      readyTimeoutMs: LONG_TIMEOUT.timeoutMs,
    });
  }

  async stop(): Promise<void> {
    await this.#agent?.stop();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get configFile(): string {
    return `${this.#folder}/agent.yaml`;
  }

  pathOf(log: string): string {
    return path.join(this.#logs, `${log}.log`);
  }

  /** Builds a collect config from the topic of each log. The topic `off` turns the log off. */
  list(topics: Readonly<Record<string, string>>): string {
    const fields = (topic: string) => (topic === "off" ? { off: true } : { topic });
    return JSON.stringify(
      Object.entries(topics).map(([log, topic]) => ({ path: this.pathOf(log), ...fields(topic) })),
    );
  }

  write(log: string, line: string): void {
    appendFileSync(this.pathOf(log), `${line}\n`);
  }

  shipped(topic: string): readonly string[] {
    const file = `${this.#folder}/out/${topic}.log`;
    return existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(0, -1) : [];
  }

  ships(topic: string, lines: readonly string[]): Promise<void> {
    return eventually(() => assert.deepEqual(this.shipped(topic), lines), LONG_TIMEOUT);
  }

  scrape(): Promise<Scrape> {
    return Scrape.of({ endpoint: `http://${this.#http}` });
  }

  async report(): Promise<TasksReport> {
    return (await (await fetch(`http://${this.#http}/tasks`)).json()) as TasksReport;
  }

  /** Waits until the agent has exactly these tasks (log to topic) and these flags. */
  runs(topics: Readonly<Record<string, string>>, flags: readonly string[] = []): Promise<void> {
    return eventually(async () => {
      const report = await this.report();
      const running = Object.fromEntries(
        report.tasks.map((task) => [path.basename(task.path, ".log"), task.topic]),
      );
      assert.deepEqual({ running, flags: report.flags }, { running: topics, flags });
    }, LONG_TIMEOUT);
  }

  applies(revision: number): Promise<void> {
    return eventually(
      async () => assert.equal((await this.report()).config.applied?.revision, revision),
      LONG_TIMEOUT,
    );
  }

  /** Counts the tasks that the agent starts, replaces and stops while `change` runs. */
  async tasksTouchedBy(change: () => Promise<unknown>) {
    const from = this.output().length;
    await change();
    const counts = { start: 0, replace: 0, stop: 0 };
    for (const [line] of this.output()
      .slice(from)
      .matchAll(/^.*"tasks changed".*$/gm))
      for (const kind of ["start", "replace", "stop"] as const) counts[kind] += JSON.parse(line)[kind];
    return counts;
  }

  output(): string {
    return this.#agent?.output() ?? "";
  }

  /** Runs a `logagent` command with this server's config file. */
  command(args: readonly string[], stdin = "") {
    return runBin("logagent", [...args, "--config", "agent.yaml"], { cwd: this.#folder, stdin });
  }
}

/** Puts the keys in one transaction, deleting those with a null value. Returns the revision. */
export async function change(
  client: StoreClient,
  keys: Readonly<Record<string, string | null>>,
): Promise<number> {
  const success = Object.entries(keys).map(([key, value]) =>
    value === null ? { kind: "delete" as const, key } : { kind: "put" as const, key, value },
  );
  return (await client.txn({ success }, { signal })).header.revision;
}

export async function statusAt(client: StoreClient, key: string) {
  return agentStatusSchema.parse(JSON.parse(String((await client.get(key, { signal })).kv?.value)));
}
