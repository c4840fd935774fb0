import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statfsSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import process from "node:process";
import { startEtcd } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { PEER_URL } from "../etcd/both-stores.ts";
import { Connection, type Fault } from "./connection.ts";
import { REQUEST_BYTES_MAX, TXN_OPS_MAX } from "./requests.ts";

export type Both<T> = readonly [etcd: T, ours: T];

const CRASH_REPORT_CHARACTERS = 2_000;
const MEMORY_FOLDER = "/dev/shm";
/** Each store preallocates two 64 MiB WAL files, and a container's /dev/shm often has only 64 MiB. */
const MEMORY_BYTES_MIN = 4 * 1024 ** 3;

/** Equal URLs give both stores the same cluster and member IDs. They are never dialed. */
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

// Inherited by etcd. With a single client, its idle threads and GC would waste much of the CPU time.
process.env.GOMAXPROCS ??= "1";
process.env.GOGC ??= "400";

interface StoresOptions {
  readonly fault?: Fault | undefined;
  /** Extra flags for both stores. */
  readonly flags?: readonly string[];
}

interface Server {
  readonly endpoint: string;
  stop(): Promise<unknown>;
  kill(): Promise<unknown>;
}

/** A real etcd and a logstore, both initially empty. */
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

  /** logstore extends its leases after its process has stalled. */
  readonly hasExtendedLeases = (): boolean => this.#ourLog().includes("extending all leases");

  /** The start of etcd's panic output, or an empty string if it has not crashed. */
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
    // Wait for both, so that if one fails the other is registered for cleanup.
    await Promise.allSettled(starts);
    this.#connections = await Promise.all(starts);
  }

  async #end(how: "stop" | "kill"): Promise<void> {
    for (const connection of this.#connections ?? []) connection.close();
    this.#connections = undefined;
    await Promise.all(this.#servers.splice(0).map((server) => server[how]()));
  }
}

/** logstore has no flag to disable fsync, so use tmpfs if it is large enough. */
function fastFolder(): string {
  if (!existsSync(MEMORY_FOLDER)) return os.tmpdir();
  const { bavail, bsize } = statfsSync(MEMORY_FOLDER);
  return bavail * bsize >= MEMORY_BYTES_MIN ? MEMORY_FOLDER : os.tmpdir();
}
