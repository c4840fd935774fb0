import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** The response delay, long enough for a consumer to see a line before the shipper gets its acknowledgement. */
const LATE_MS = 1_000;

/** A TCP proxy between one shipper and the broker, used to time a kill precisely. */
export class BrokerProxy implements Disposable {
  state: "healthy" | "delays responses" | "drops requests" = "healthy";
  droppedBytes = 0;
  /** The broker's listener for this proxy, which advertises the proxy's address. */
  readonly brokerPort: number;
  readonly #server = createServer({ noDelay: true }, (shipper) => this.#join(shipper));

  private constructor(brokerPort: number) {
    this.brokerPort = brokerPort;
  }

  static async open(brokerPort: number): Promise<BrokerProxy> {
    const proxy = new BrokerProxy(brokerPort);
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  [Symbol.dispose](): void {
    this.#server.close();
  }

  #join(shipper: Socket): void {
    const broker = connect({ port: this.brokerPort, host: "127.0.0.1", noDelay: true });
    const end = () => {
      shipper.destroy();
      broker.destroy();
    };
    for (const socket of [shipper, broker]) socket.on("error", end).on("close", end);
    shipper.on("data", (chunk) => {
      if (this.state === "drops requests") this.droppedBytes += chunk.length;
      else broker.write(chunk);
    });
    let forwarded: Promise<unknown> = Promise.resolve();
    broker.on("data", (chunk) => {
      const due = this.state === "delays responses" ? sleep(LATE_MS) : undefined;
      forwarded = Promise.all([forwarded, due]).then(() => shipper.write(chunk));
    });
  }
}
