import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import process from "node:process";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { PEER_URL } from "../etcd/both-stores.ts";
import { startLogstore } from "../etcd/logstore.ts";
import { Connection, type Fault } from "./connection.ts";
import { REQUEST_BYTES_MAX, TXN_OPS_MAX } from "./requests.ts";

export type Both<T> = readonly [etcd: T, ours: T];

const CRASH_REPORT_CHARACTERS = 2_000;
const MEMORY_FOLDER = "/dev/shm";
/** Each store takes two files of 64 MiB for its log, and a container often has 64 MiB in all. */
const MEMORY_BYTES_MIN = 4 * 1024 ** 3;

/** The URLs make the ids of cluster and member the same on both. Nobody connects to them. */
const FLAGS = [
  `--initial-advertise-peer-urls=${PEER_URL}`,
  `--initial-cluster=one=${PEER_URL}`,
  "--advertise-client-urls=http://store.example:2379",
  `--max-request-bytes=${REQUEST_BYTES_MAX}`,
  `--max-txn-ops=${TXN_OPS_MAX}`,
  "--heartbeat-interval=50",
  "--election-timeout=250",
  "--bcrypt-cost=4",
  "--auth-token-ttl=86400",
];

// etcd inherits these. With one client, its idle threads and its collector would take much of the CPU time.
process.env.GOMAXPROCS ??= "1";
process.env.GOGC ??= "400";

interface StoresOptions {
  readonly fault?: Fault | undefined;
  /** Further ones, for both. */
  readonly flags?: readonly string[];
}

interface Server {
  readonly endpoint: string;
  stop(): Promise<unknown>;
  kill(): Promise<unknown>;
}

/** The real etcd and a logstore. Both begin empty. */
export class Stores implements AsyncDisposable {
  readonly #folder: string;
  readonly #options: StoresOptions;
  readonly #removeFolder = () => rmSync(this.#folder, { recursive: true, force: true, maxRetries: 3 });
  #servers: Server[] = [];
  #ourLog = () => "";
  #connections: Both<Connection> | undefined;

  private constructor(folder: string, options: StoresOptions) {
    this.#folder = folder;
    this.#options = options;
    process.on("exit", this.#removeFolder);
  }

  static async start(options: StoresOptions): Promise<Stores> {
    const stores = new Stores(mkdtempSync(path.join(fastFolder(), "logagent-differential-")), options);
    try {
      await stores.#start();
    } catch (error) {
      await stores[Symbol.asyncDispose]();
      throw error;
    }
    return stores;
  }

  get connections(): Both<Connection> {
    if (this.#connections === undefined) throw new Error("Cannot call the stores: they do not run");
    return this.#connections;
  }

  /** Our store does that when the machine has held it up. */
  readonly hasExtendedLeases = (): boolean => this.#ourLog().includes("leases are extended");

  /** If etcd has crashed, the beginning of its report. Otherwise it is empty. */
  etcdCrash(): string {
    const log = readFileSync(path.join(this.#folder, "etcd", "etcd.log"), "utf8");
    const at = log.search(/^(?:panic:|fatal error:|\{"level":"(?:panic|fatal)")/m);
    return at === -1 ? "" : `\netcd has crashed: ${log.slice(at, at + CRASH_REPORT_CHARACTERS)}`;
  }

  async restart(how: "stop" | "kill"): Promise<void> {
    await this.#end(how);
    await this.#start();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#end("kill");
    process.off("exit", this.#removeFolder);
    this.#removeFolder();
  }

  async #start(): Promise<void> {
    const folder = path.join(this.#folder, "logstore");
    mkdirSync(folder, { recursive: true });
    const args = [...FLAGS, ...(this.#options.flags ?? [])];
    const connected = (server: Server, fault?: Fault) => {
      this.#servers.push(server);
      return new Connection(server.endpoint, fault);
    };
    const starts = [
      startEtcd({ dataDir: path.join(this.#folder, "etcd"), args: [...args, "--unsafe-no-fsync"] }).then(
        connected,
      ),
      startLogstore({ folder, args }).then(({ endpoint, process }) => {
        this.#ourLog = () => process.output();
        return connected(
          { endpoint, stop: () => process.stop(), kill: () => process.kill() },
          this.#options.fault,
        );
      }),
    ] as const;
    // If one fails, the other one must be known before it can be ended.
    await Promise.allSettled(starts);
    this.#connections = await Promise.all(starts);
  }

  async #end(how: "stop" | "kill"): Promise<void> {
    for (const connection of this.#connections ?? []) connection.close();
    this.#connections = undefined;
    await Promise.all(this.#servers.splice(0).map((server) => server[how]()));
  }
}

/** Our store has no flag that turns its syncs off. In memory they cost nothing. */
function fastFolder(): string {
  if (!existsSync(MEMORY_FOLDER)) return os.tmpdir();
  const { bavail, bsize } = statfsSync(MEMORY_FOLDER);
  return bavail * bsize >= MEMORY_BYTES_MIN ? MEMORY_FOLDER : os.tmpdir();
}
