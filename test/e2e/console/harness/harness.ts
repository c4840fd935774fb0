import path from "node:path";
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

/** For `eventually()`, on a machine that is ten times too slow. */
export const PATIENT = { timeoutMs: 90_000, intervalMs: 50 } as const;

export interface HarnessAgent extends BaseAgent {
  readonly ip: string;
  /** The folder of its file sink: TOPIC.log for each topic. */
  readonly delivered: string;
}

/** A store and `logctl console`, as processes, and the agents that a test adds. All end with it, the last one first. */
export class Harness implements AsyncDisposable {
  readonly prefix = "/logagent";
  readonly store: HarnessStore;
  readonly client: StoreClient;
  /** Of the console, without a slash at its end. */
  readonly url: string;
  readonly #stack = new AsyncDisposableStack();
  #console: RunningProcess | undefined;

  private constructor(store: HarnessStore, url: string) {
    this.store = this.#stack.use(store);
    this.client = this.#stack.use(openClient(store.endpoint));
    this.url = url;
    this.#stack.defer(() => this.stopConsole());
  }

  /** `store`: starts another one than ours, such as `STORES.etcd`. */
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

  /** On the same address each time. Resolves when it answers. */
  async startConsole(more: readonly string[] = []): Promise<RunningProcess> {
    await this.stopConsole();
    const args = ["--endpoints", this.store.endpoint, "console", "--listen", this.url, ...more];
    this.#console = await spawnBin("logctl", args, { readyLine: this.url });
    await eventually(async () => (await fetch(this.url)).arrayBuffer(), PATIENT);
    return this.#console;
  }

  async stopConsole(): Promise<void> {
    await this.#console?.stop();
  }

  /** A real agent, in a process. `more`: further sections of its file. */
  async startAgent(ip: string, more: Readonly<Record<string, unknown>> = {}): Promise<HarnessAgent> {
    const delivered = path.join(temporaryFolder("delivered"), "out");
    const sink = { type: "file", path: delivered };
    const agent = await startAgent({ endpoint: this.store.endpoint, sink, more: { ip, ...more } });
    return { ...this.#stack.use(agent), ip, delivered };
  }

  /** It ends with the harness, before the store does. */
  use<Thing extends AsyncDisposable>(thing: Thing): Thing {
    return this.#stack.use(thing);
  }

  /** So many hosts that cost no process. Put their lists first, or they start without any. */
  async simulate(count: number, options: HostOptions = {}): Promise<SimulatedHosts> {
    const hosts = this.#stack.use(await SimulatedHosts.open(this));
    await hosts.add(count, options);
    return hosts;
  }

  /** `name` is without the prefix, such as `groups/all/collect_config`. What is no text is written as JSON. Returns the revision. */
  async put(name: string, value: unknown): Promise<number> {
    const text = typeof value === "string" ? value : JSON.stringify(value);
    const signal = AbortSignal.timeout(PATIENT.timeoutMs);
    return (await this.client.put(`${this.prefix}/${name}`, text, { signal })).header.revision;
  }

  async get(name: string): Promise<string | undefined> {
    const signal = AbortSignal.timeout(PATIENT.timeoutMs);
    return (await this.client.get(`${this.prefix}/${name}`, { signal })).kv?.value.toString();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}
