import { mkdirSync, rmSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import kafkajs, { type Admin } from "kafkajs";
import type { KafkaDistribution } from "../deps/programs.js";
import { TcpProxy } from "../faults/tcp-proxy.ts";
import { freePort, type RunningProcess, temporaryFolder } from "../process.ts";
import type { ClusterNetwork } from "./cluster-network.ts";
import { CLUSTER_ID_DEFAULT, type Settings, startKafkaNode, writeProperties } from "./node.ts";

const HEAP_MIB = 320;

/** State shared by the brokers of one cluster. */
export interface ClusterContext {
  readonly distribution: KafkaDistribution;
  readonly network: ClusterNetwork;
  readonly settings: Settings;
}

type Ports = Readonly<Record<"client" | "peer" | "peerProxy" | "direct", number>>;

/** One broker of a cluster. It has separate listeners for the client under test, its peers, and the test itself. */
export class ClusterBroker implements AsyncDisposable {
  readonly id: number;
  readonly #cluster: ClusterContext;
  readonly #ports: Ports;
  readonly #dataDir: string;
  readonly #bootstrap: TcpProxy;
  #advertised: TcpProxy;
  #process: RunningProcess | undefined;

  private constructor(fields: {
    readonly id: number;
    readonly cluster: ClusterContext;
    readonly ports: Ports;
    readonly dataDir: string;
    readonly bootstrap: TcpProxy;
    readonly advertised: TcpProxy;
  }) {
    this.id = fields.id;
    this.#cluster = fields.cluster;
    this.#ports = fields.ports;
    this.#dataDir = fields.dataDir;
    this.#bootstrap = fields.bootstrap;
    this.#advertised = fields.advertised;
  }

  /** Sets up the proxies and the data folder. Call restart() to start the process. */
  static async open(id: number, cluster: ClusterContext): Promise<ClusterBroker> {
    const { network } = cluster;
    const ports = {
      client: await freePort(),
      peer: await freePort(),
      peerProxy: await freePort(),
      direct: await freePort(),
    };
    await network.open({ nodeId: id, port: ports.peerProxy, targetPort: ports.peer });
    const advertised = await TcpProxy.start(`http://127.0.0.1:${ports.client}`, { port: await freePort() });
    const bootstrap = await TcpProxy.start(advertised.endpoint);
    const broker = new ClusterBroker({
      id,
      cluster,
      ports,
      dataDir: temporaryFolder("broker"),
      bootstrap,
      advertised,
    });
    broker.#emptyDisk();
    return broker;
  }

  /** The address advertised to the client under test. */
  get address(): string {
    return new URL(this.#advertised.endpoint).host;
  }

  /** Forwards to the advertised address even after replace(), like a DNS name. */
  get bootstrapAddress(): string {
    return new URL(this.#bootstrap.endpoint).host;
  }

  /** The address for the test's own clients. It is exempt from faults and never changes. */
  get directAddress(): string {
    return `127.0.0.1:${this.#ports.direct}`;
  }

  /** Runs admin requests against this broker only. kafkajs picks a random broker, so all its sockets are redirected. */
  async withAdmin<T>(work: (admin: Admin) => Promise<T>): Promise<T> {
    const admin = new kafkajs.Kafka({
      brokers: [this.directAddress],
      logLevel: kafkajs.logLevel.NOTHING,
      socketFactory: ({ onConnect }) => connect(this.#ports.direct, "127.0.0.1", onConnect),
    }).admin();
    await admin.connect();
    try {
      return await work(admin);
    } finally {
      await admin.disconnect();
    }
  }

  /** Starts the broker, after a SIGTERM if it is running. `settings` apply to this start only. */
  async restart(settings: Settings = {}): Promise<void> {
    await this.#process?.stop();
    const { client, peer, peerProxy } = this.#ports;
    const direct = `DIRECT://${this.directAddress}`;
    this.#process = await startKafkaNode({
      distribution: this.#cluster.distribution,
      dataDir: this.#dataDir,
      heapMiB: HEAP_MIB,
      settings: {
        "process.roles": "broker",
        "node.id": String(this.id),
        listeners: `CLIENT://127.0.0.1:${client},PEER://127.0.0.1:${peer},${direct}`,
        "advertised.listeners": `CLIENT://${this.address},PEER://127.0.0.1:${peerProxy},${direct}`,
        "inter.broker.listener.name": "PEER",
        ...this.#cluster.settings,
        ...settings,
      },
    });
  }

  /** SIGKILL. Keeps the data for restart(). */
  async kill(): Promise<void> {
    await this.#process?.kill();
  }

  /** Kills the broker, and starts one with the same ID, an empty disk and a new client address. */
  async replace(): Promise<void> {
    await this.kill();
    await this.#advertised[Symbol.asyncDispose]();
    const port = await freePort();
    this.#advertised = await TcpProxy.start(`http://127.0.0.1:${this.#ports.client}`, { port });
    this.#bootstrap.target = this.#advertised.endpoint;
    this.#emptyDisk();
    await this.restart();
  }

  /** `break` closes every connection. `hang` forwards nothing. `mute` forwards requests but drops responses. */
  cutFromClients(how: "break" | "hang" | "mute"): void {
    if (how === "break") this.#advertised.cut({ refuse: true });
    else if (how === "hang") this.#advertised.hang();
    else this.#advertised.isMute = true;
  }

  /** Partitions the broker from the controller and its peers. It keeps serving stale metadata to clients. */
  cutFromCluster(): void {
    this.#cluster.network.isolate(this.id);
  }

  /** Restores all of the broker's links. */
  heal(): void {
    // A TCP stream cannot continue after dropped bytes.
    if (this.#advertised.isMute) this.#advertised.cut();
    this.#advertised.isMute = false;
    this.#advertised.heal();
    this.#cluster.network.heal(this.id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await this.#bootstrap[Symbol.asyncDispose]();
    await this.#advertised[Symbol.asyncDispose]();
  }

  /** Writes meta.properties directly. A broker needs nothing else from Kafka's storage tool, and this saves a JVM start. */
  #emptyDisk(): void {
    const data = path.join(this.#dataDir, "data");
    rmSync(data, { recursive: true, force: true });
    mkdirSync(data);
    const identity = { version: "1", "cluster.id": CLUSTER_ID_DEFAULT, "node.id": String(this.id) };
    writeProperties(path.join(data, "meta.properties"), identity);
  }
}
