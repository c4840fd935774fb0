import path from "node:path";
import { pino } from "pino";
import { ensurePage } from "../../../../scripts/build/build-page.js";
import type { StoreClient } from "../../../../store/client/client.ts";
import {
  type HarnessAgent as BaseAgent,
  type HarnessStore,
  openClient,
  startAgent,
  startLogstore,
} from "../../../support/harness.ts";
import {
  eventually,
  freePort,
  type RunningProcess,
  spawnBin,
  temporaryFolder,
} from "../../../support/process.ts";
import { type HostOptions, SimulatedHosts } from "./simulated-hosts.ts";

/** Options for `eventually()` that allow for a machine that is ten times slower than usual. */
export const LONG_TIMEOUT = { timeoutMs: 90_000, intervalMs: 50 } as const;

export interface HarnessAgent extends BaseAgent {
  readonly ip: string;
  /** The folder of its file sink, with one TOPIC.log per topic. */
  readonly delivered: string;
}

/** A store, `logctl console` and the agents that a test adds, as processes. Disposal stops them in reverse order. */
export class Harness implements AsyncDisposable {
  readonly prefix = "/logagent";
  readonly store: HarnessStore;
  readonly client: StoreClient;
  /** The console's URL, without a trailing slash. */
  readonly url: string;
  readonly #stack = new AsyncDisposableStack();
  #console: RunningProcess | undefined;

  private constructor(store: HarnessStore, url: string) {
    this.store = this.#stack.use(store);
    this.client = this.#stack.use(openClient(store.endpoint));
    this.url = url;
    this.#stack.defer(() => this.stopConsole());
  }

  /** `store` starts a different store, such as `STORES.etcd`. */
  static async start({
    store = startLogstore,
  }: {
    readonly store?: () => Promise<HarnessStore>;
  } = {}): Promise<Harness> {
    await ensurePage();
    const harness = new Harness(await store(), `http://127.0.0.1:${await freePort()}`);
    try {
      await harness.startConsole();
    } catch (error) {
      await harness[Symbol.asyncDispose]();
      throw error;
    }
    return harness;
  }

  /** Starts or restarts the console on the same address. Resolves when it responds. */
  async startConsole(more: readonly string[] = []): Promise<RunningProcess> {
    await this.stopConsole();
    const args = ["--endpoints", this.store.endpoint, "console", "--listen", this.url, ...more];
    this.#console = await spawnBin("logctl", args, { readyLine: this.url });
    await eventually(async () => (await fetch(this.url)).arrayBuffer(), LONG_TIMEOUT);
    return this.#console;
  }

  /**
   * Replaces the console with its server alone, until the result is disposed. `logctl console` also runs a rollout
   * controller, which ends the state of an abandoned rollout after two seconds.
   */
  async withoutController(): Promise<AsyncDisposable> {
    const { startConsole } = await import("../../../../console/server/console.ts");
    await this.stopConsole();
    const stack = new AsyncDisposableStack();
    stack.defer(async () => void (await this.startConsole()));
    stack.use(
      await startConsole({
        listen: [{ host: "127.0.0.1", port: Number(new URL(this.url).port), isSecure: false }],
        store: { endpoints: [this.store.endpoint] },
        prefix: this.prefix,
        log: pino({ enabled: false }),
      }),
    );
    return stack;
  }

  async stopConsole(): Promise<void> {
    await this.#console?.stop();
  }

  /** Starts a real agent process. `more` adds sections to its config file. */
  async startAgent(ip: string, more: Readonly<Record<string, unknown>> = {}): Promise<HarnessAgent> {
    const delivered = path.join(temporaryFolder("delivered"), "out");
    const sink = { type: "file", path: delivered };
    const agent = await startAgent({ endpoint: this.store.endpoint, sink, more: { ip, ...more } });
    return { ...this.#stack.use(agent), ip, delivered };
  }

  /** Disposes `thing` with the harness, before the store stops. */
  use<Thing extends AsyncDisposable>(thing: Thing): Thing {
    return this.#stack.use(thing);
  }

  /** Adds simulated hosts. Put their lists first, or they start without any. */
  async simulate(count: number, options: HostOptions = {}): Promise<SimulatedHosts> {
    const hosts = this.#stack.use(await SimulatedHosts.open(this));
    await hosts.add(count, options);
    return hosts;
  }

  /** `name` omits the prefix, as in `groups/all/collect_config`. Non-strings are written as JSON. Returns the revision. */
  async put(name: string, value: unknown): Promise<number> {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    const signal = AbortSignal.timeout(LONG_TIMEOUT.timeoutMs);
    return (await this.client.put(`${this.prefix}/${name}`, text, { signal })).header.revision;
  }

  async get(name: string): Promise<string | undefined> {
    const signal = AbortSignal.timeout(LONG_TIMEOUT.timeoutMs);
    return (await this.client.get(`${this.prefix}/${name}`, { signal })).kv?.value.toString();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
