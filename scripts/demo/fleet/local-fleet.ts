import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { freePort } from "../free-port.ts";
import { cleanEnvironment, consoleSpec, type DemoProcess, type SpawnSpec, startProcess } from "../process.ts";
import { cancelKillOnExit, killOnExit } from "../reaper.ts";

const LOGCTL = join(import.meta.dirname, "../../../ctl/bin.js");
/** A process uses as much memory as a hundred agents in it, so add one only per hundred agents and per core. */
const AGENTS_PER_PROCESS_MIN = 100;

/** The processes of the fleet. None outlives this process. */
export class LocalFleet implements AsyncDisposable {
  readonly folder: string;
  readonly endpoint: string;
  /** The console's URL. */
  readonly url: string;
  readonly #stores: DemoProcess[] = [];
  readonly #consoles: DemoProcess[] = [];
  readonly #agents: DemoProcess[] = [];
  readonly #failed = new AbortController();

  private constructor({ folder, endpoint, url }: Pick<LocalFleet, "folder" | "endpoint" | "url">) {
    this.folder = folder;
    this.endpoint = endpoint;
    this.url = url;
  }

  /** Starts nothing. The store gets a random port, so that other agents and `logctl` do not connect by accident. */
  static async open(folder: string): Promise<LocalFleet> {
    const freeUrl = async () => `http://127.0.0.1:${await freePort()}`;
    return new LocalFleet({ folder, endpoint: await freeUrl(), url: await freeUrl() });
  }

  /** Aborted when the store, the console or an agent process exits. */
  get failed(): AbortSignal {
    return this.#failed.signal;
  }

  async startStore(): Promise<void> {
    const peer = `http://127.0.0.1:${await freePort()}`;
    const args = [
      `--data-dir=${join(this.folder, "store")}`,
      `--listen-client-urls=${this.endpoint}`,
      `--advertise-client-urls=${this.endpoint}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
      `--initial-cluster=default=${peer}`,
    ];
    const spec = { script: "store/bin.js", args, log: join(this.folder, "store.log") };
    this.#stores.push(await this.#start({ ...spec, readyText: "ready to serve client requests" }));
  }

  async startConsole(): Promise<void> {
    this.#consoles.push(await this.#start(consoleSpec(this)));
  }

  /** Returns the number of processes. The agents are not ready yet. */
  async startAgents(agents: number): Promise<number> {
    const count = Math.min(availableParallelism(), Math.ceil(agents / AGENTS_PER_PROCESS_MIN));
    const edge = (i: number) => String(Math.floor((agents * i) / count));
    for (let i = 0; i < count; i += 1) {
      const args = [this.folder, this.endpoint, edge(i), edge(i + 1)];
      const log = join(this.folder, `agents-${i + 1}.log`);
      this.#agents.push(await this.#start({ script: "scripts/demo/fleet/simulated-agents.ts", args, log }));
    }
    return count;
  }

  /** Runs `logctl` in the fleet's folder, and resolves with its exit code. */
  async logctl(
    args: readonly string[],
    { onLine, signal }: { readonly onLine: (line: string) => void; readonly signal: AbortSignal },
  ): Promise<number> {
    signal.throwIfAborted();
    const env = { ...cleanEnvironment(), ETCDCTL_ENDPOINTS: this.endpoint };
    const options = { cwd: this.folder, env, signal, killSignal: "SIGKILL" } as const;
    const child = spawn(process.execPath, [LOGCTL, ...args], {
      ...options,
      stdio: ["ignore", "pipe", "pipe"],
    });
    const { pid } = child;
    if (pid !== undefined) killOnExit(pid);
    for (const output of [child.stdout, child.stderr]) createInterface(output).on("line", onLine);
    try {
      const [code] = await once(child, "close");
      return code ?? 1;
    } finally {
      if (pid !== undefined) cancelKillOnExit(pid);
    }
  }

  /** Stops the agents first, because they remove their status keys from the store. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const children of [this.#agents, this.#consoles, this.#stores])
      await Promise.all(children.map((child) => child.end("SIGTERM")));
  }

  async #start(spec: SpawnSpec): Promise<DemoProcess> {
    const child = await startProcess(spec);
    void child.ended.then(() =>
      this.#failed.abort(new Error(`${spec.script} exited unexpectedly; see ${spec.log}`)),
    );
    return child;
  }
}
