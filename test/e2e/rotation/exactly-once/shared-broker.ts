import type { KafkaServer } from "../../../support/kafka/broker.ts";

/** A broker that any round may kill, whatever the other rounds are doing. */
export class SharedBroker {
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
