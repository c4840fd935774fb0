import type { StoreClient } from "../../../store/client/client.ts";
import { CONFIG_KEY, type HarnessStore, openClient, startLogstore } from "../../support/harness.ts";
import { type KafkaServer, startKafka, uniqueTopic } from "../../support/kafka/broker.ts";
import { temporaryFolder } from "../../support/process.ts";

/** Shared by all rounds: a dedicated broker that may be stopped, and a store. */
export class RotationFixture implements AsyncDisposable {
  readonly kafka: KafkaServer;
  readonly store: HarnessStore;
  readonly #client: StoreClient;

  private constructor(kafka: KafkaServer, store: HarnessStore) {
    this.kafka = kafka;
    this.store = store;
    this.#client = openClient(store.endpoint);
  }

  static async start(): Promise<RotationFixture> {
    // With an explicit folder, the data survives a stop of the broker.
    const kafka = await startKafka({ own: true, dataDir: temporaryFolder("rotation-kafka") });
    try {
      return new RotationFixture(kafka, await startLogstore());
    } catch (error) {
      await kafka.stop();
      throw error;
    }
  }

  async newTopic(): Promise<string> {
    const topic = uniqueTopic("rotation");
    await this.kafka.createTopic(topic, { partitions: 2 });
    return topic;
  }

  async putConfig(entries: readonly { readonly path: string; readonly topic: string }[]): Promise<void> {
    await this.#client.put(CONFIG_KEY, JSON.stringify(entries), { signal: AbortSignal.timeout(20_000) });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.close();
    await this.store[Symbol.asyncDispose]();
    await this.kafka.stop();
  }
}
