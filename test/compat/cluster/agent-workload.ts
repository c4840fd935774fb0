import { appendFileSync, existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { StoreClient } from "../../../store/client/client.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { AGENT_IP, CONFIG_KEY, type HarnessAgent, startAgent } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import type { OnViolation } from "./revisions.ts";

/** Files that are in every config. The entry for CHANGING is added and removed in turn. */
const STEADY = ["app", "api"];
const CHANGING = "job";
const TICK_MS = 10;
const ARRIVES_MS = 30_000;
const DELIVERED_MS = 30_000;
const CALL_TIMEOUT_MS = 20_000;
const RETRY_MS = 50;
const WARN = 40;
const NO_JSON = { level: Number.POSITIVE_INFINITY };

/**
 * A real agent that tails growing files into a file sink. Store faults must not affect it: its tasks keep running,
 * config changes arrive, it logs no error, and no line is lost.
 */
export class AgentWorkload implements AsyncDisposable {
  readonly #agent: HarnessAgent;
  readonly #client: StoreClient;
  readonly #onViolation: OnViolation;
  readonly #out: string;
  readonly #stopping = new AbortController();
  readonly #lines = new Map<string, number>();
  readonly #writing: Promise<void>;
  #changes = 0;
  /** The status key's create revision and lease. Neither may change. */
  #statusKey: string | undefined;

  private constructor(parts: {
    readonly agent: HarnessAgent;
    readonly client: StoreClient;
    readonly out: string;
    readonly onViolation: OnViolation;
  }) {
    this.#agent = parts.agent;
    this.#client = parts.client;
    this.#out = parts.out;
    this.#onViolation = parts.onViolation;
    this.#writing = this.#write();
  }

  static async start(endpoints: readonly string[], onViolation: OnViolation): Promise<AgentWorkload> {
    const out = path.join(temporaryFolder("sink"), "out");
    const agent = await startAgent({
      endpoint: endpoints[0] ?? "",
      sink: { type: "file", path: out },
      more: { store: { endpoints } },
    });
    const client = StoreClient.create({ endpoints });
    const workload = new AgentWorkload({ agent, client, out, onViolation });
    await workload.changeConfig();
    workload.#statusKey = await eventually(() => workload.#readStatusKey());
    return workload;
  }

  /** Number of config changes so far. */
  get changes(): number {
    return this.#changes;
  }

  /**
   * Adds or removes one config entry and waits until the agent has applied that. Resolves with the milliseconds since
   * the put was acknowledged.
   */
  async changeConfig(): Promise<number> {
    const names = this.#changes % 2 === 0 ? [...STEADY, CHANGING] : STEADY;
    const entries = names.map((name) => ({ path: this.#file(name), topic: name }));
    await this.#put(JSON.stringify(entries));
    const startMs = performance.now();
    await eventually(
      async () => {
        const tasks = await this.#agent.tasks();
        const isThere = tasks.includes(this.#file(CHANGING));
        if (isThere !== names.includes(CHANGING)) throw new Error(`The config has not arrived: ${tasks}`);
      },
      { timeoutMs: ARRIVES_MS },
    ).catch((error: unknown) => this.#onViolation("agent", String(error)));
    this.#changes += 1;
    return performance.now() - startMs;
  }

  /** Waits until all lines of the steady files are delivered, checks the status key and the log, and stops the agent. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#writing;
    for (const name of STEADY) await this.#assertDelivered(name);
    const statusKey = await this.#readStatusKey();
    if (statusKey !== this.#statusKey) {
      this.#onViolation(
        "agent",
        `its status key is ${statusKey}, it was ${this.#statusKey}: its lease ran out`,
      );
    }
    for (const line of this.#agent.running().output().trim().split("\n")) {
      // A line that is not JSON comes from Node: a warning or a crash.
      const { level } = line.startsWith("{") ? (JSON.parse(line) as { readonly level: number }) : NO_JSON;
      if (level > WARN) this.#onViolation("agent", `it printed: ${line}`);
    }
    await this[Symbol.asyncDispose]();
  }

  /** Stops the agent without any checks. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.#writing;
    this.#client.close();
    await this.#agent[Symbol.asyncDispose]();
  }

  async #write(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      for (const name of [...STEADY, CHANGING]) {
        const number = this.#lines.get(name) ?? 0;
        appendFileSync(this.#file(name), `${name} #${number}\n`);
        this.#lines.set(name, number + 1);
      }
      await sleep(TICK_MS);
    }
  }

  async #assertDelivered(name: string): Promise<void> {
    const file = path.join(this.#out, `${name}.log`);
    const lines = this.#lines.get(name) ?? 0;
    const expected = Array.from({ length: lines }, (_, number) => `${name} #${number}\n`).join("");
    await eventually(
      () => {
        const found = existsSync(file) ? readFileSync(file, "utf8") : "";
        if (found === expected) return;
        const count = found.split("\n").length - 1;
        throw new Error(`Of ${lines} lines of ${name} arrived ${count}, or in another order`);
      },
      { timeoutMs: DELIVERED_MS },
    ).catch((error: unknown) => this.#onViolation("agent", String(error)));
  }

  async #readStatusKey(): Promise<string> {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    const { kv } = await this.#client.get(`/logagent/${AGENT_IP}/status`, { signal });
    if (kv === undefined) throw new Error("The agent has no status key");
    return `of revision ${kv.createRevision} under lease ${kv.lease.toString(16)}`;
  }

  /** Retries until it succeeds, which is safe because the put is idempotent. */
  async #put(value: string): Promise<void> {
    const signal = AbortSignal.timeout(CALL_TIMEOUT_MS);
    for (;;) {
      try {
        await this.#client.put(CONFIG_KEY, value, { signal });
        return;
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        await sleep(RETRY_MS);
      }
    }
  }

  #file(name: string): string {
    return path.join(this.#agent.logs, `${name}.log`);
  }
}
