import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";

/** A consumer sees a line long before its shipper hears that it has arrived. */
const LATE_MS = 1_000;

/** The network between one shipper and the broker. It lets a kill fall at a chosen moment. */
export class Wire implements Disposable {
  state: "sound" | "answers late" | "drops requests" = "sound";
  droppedBytes = 0;
  /** Where the broker listens for this wire. It names the wire's port as its address. */
  readonly brokerPort: number;
  readonly #server = createServer({ noDelay: true }, (shipper) => this.#join(shipper));

  private constructor(brokerPort: number) {
    this.brokerPort = brokerPort;
  }

  static async open(brokerPort: number): Promise<Wire> {
    const wire = new Wire(brokerPort);
    await once(wire.#server.listen(0, "127.0.0.1"), "listening");
    return wire;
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
    let answered: Promise<unknown> = Promise.resolve();
    broker.on("data", (chunk) => {
      const due = this.state === "answers late" ? sleep(LATE_MS) : undefined;
      answered = Promise.all([answered, due]).then(() => shipper.write(chunk));
    });
  }
}
