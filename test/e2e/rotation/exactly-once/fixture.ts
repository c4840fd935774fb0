import path from "node:path";
import type { StoreClient } from "../../../../store/client/client.ts";
import { builtPackage } from "../../../support/built-package.ts";
import { TcpProxy } from "../../../support/faults/tcp-proxy.ts";
import { openClient, startLogstore } from "../../../support/harness.ts";
import { type KafkaServer, startKafka } from "../../../support/kafka/broker.ts";
import { freePort, PROGRAMS_VARIABLE } from "../../../support/process.ts";
import { JavaConsumer } from "./java-consumer.ts";

const HOST = "127.0.0.1";

/** Shared by all rounds: a dedicated broker that may be killed, a store and a consumer. */
export interface Fixture extends AsyncDisposable {
  readonly broker: SharedBroker;
  /** Each proxy fronts its own listener, which advertises it. So one round's network can be cut in isolation. */
  readonly proxies: readonly TcpProxy[];
  readonly consumer: JavaConsumer;
  readonly storeEndpoint: string;
  readonly store: StoreClient;
  /** The bundled agent, which starts twice as fast as the source. */
  readonly agentProgram: string;
}

export async function startFixture(options: {
  /** One for each concurrent round. */
  readonly proxies: number;
  /** The cluster's `transaction.version`. 2 is KIP-890. */
  readonly transactionVersion: 1 | 2;
}): Promise<Fixture> {
  await using stack = new AsyncDisposableStack();
  const listeners: Listener[] = [];
  for (let index = 0; index < options.proxies; index += 1) {
    const port = await freePort();
    const proxy = stack.use(await TcpProxy.start(`http://${HOST}:${port}`));
    listeners.push({ name: `WIRE${index}`, port, proxy });
  }
  const port = await freePort();
  const settings = brokerSettings(listeners, { port, controllerPort: await freePort() });
  const consumer = stack.use(await JavaConsumer.start(`${HOST}:${port}`));
  const kafka = stack.use(await startKafka({ own: true, port, settings }));
  if (options.transactionVersion < 2) await consumer.lowerTransactionVersion(options.transactionVersion);
  const { endpoint } = stack.use(await startLogstore());
  const store = stack.adopt(openClient(endpoint), (client) => client.close());
  const programs = process.env[PROGRAMS_VARIABLE] || (await builtPackage());
  const owned = stack.move();
  return {
    broker: new SharedBroker(kafka),
    proxies: listeners.map(({ proxy }) => proxy),
    consumer,
    storeEndpoint: endpoint,
    store,
    agentProgram: path.join(programs, "logagent", "bin.js"),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

interface Listener {
  readonly name: string;
  readonly port: number;
  readonly proxy: TcpProxy;
}

function brokerSettings(
  listeners: readonly Listener[],
  { port, controllerPort }: { readonly port: number; readonly controllerPort: number },
): Record<string, string> {
  const direct = `PLAINTEXT://${HOST}:${port}`;
  const names = ["PLAINTEXT", "CONTROLLER", ...listeners.map(({ name }) => name)];
  const listening = listeners.map((listener) => `${listener.name}://${HOST}:${listener.port}`);
  const advertised = listeners.map(({ name, proxy }) => `${name}://${new URL(proxy.endpoint).host}`);
  return {
    "controller.quorum.voters": `1@${HOST}:${controllerPort}`,
    listeners: [direct, `CONTROLLER://${HOST}:${controllerPort}`, ...listening].join(),
    "advertised.listeners": [direct, ...advertised].join(),
    "listener.security.protocol.map": names.map((name) => `${name}:PLAINTEXT`).join(),
    "num.network.threads": "1",
    // Abort timed-out transactions quickly, before their round ends.
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "250",
  };
}

/** A broker that any round may kill, whatever the other rounds are doing. */
class SharedBroker {
  kills = 0;
  readonly #kafka: KafkaServer;
  /** Serializes topic creation with kills. */
  #turn: Promise<void> = Promise.resolve();
  #outage: Promise<void> | undefined;

  constructor(kafka: KafkaServer) {
    this.#kafka = kafka;
  }

  createTopic(name: string): Promise<void> {
    return this.#enqueue(() => this.#kafka.createTopic(name, { partitions: 2 }));
  }

  /** Sends SIGKILL, unless the broker is already down. Resolves when it is back up. */
  killAndRestart(): Promise<void> {
    this.#outage ??= this.#enqueue(async () => {
      await this.#kafka.kill();
      this.kills += 1;
      await this.#kafka.restart();
      this.#outage = undefined;
    });
    return this.#outage;
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    this.#turn = this.#turn.then(work);
    return this.#turn;
  }
}
