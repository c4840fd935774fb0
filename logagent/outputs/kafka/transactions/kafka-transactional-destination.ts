import { type Abortable, untilAborted } from "../../../../base/async/abort.ts";
import { errorCode } from "../../../../base/errors.ts";
import type { Cluster } from "../../../../kafka/cluster/cluster.ts";
import { Retrier } from "../../../../kafka/cluster/retrier.ts";
import type { KafkaOptions } from "../../../../kafka/options.ts";
import type { SinkDeps } from "../../options.ts";
import type { Position } from "../../output.ts";
import {
  type FenceOptions,
  type Producer,
  ProducerLost,
  type TransactionalDestination,
  type TransactionOptions,
} from "../../transactions/transactional-destination.ts";
import { KafkaDestination } from "../kafka-destination.ts";
import { Coordinator } from "./coordinator.ts";
import { KafkaProducer } from "./kafka-producer.ts";
import { PositionsReader } from "./positions-reader.ts";
import { authorizationError, PositionsTopic } from "./positions-topic.ts";
import { ProducerEpoch } from "./producer-epoch.ts";
import { withRemedy } from "./transaction-errors.ts";

/** Time for the coordinator to create `__transaction_state` or to abort the previous transaction. */
const FENCE_TIMEOUT_MS = 5_000;
/** Only ever written in a transaction that is then aborted. */
const PROBE = { key: Buffer.from("logagent-probe"), value: undefined };

/** Kafka with transactions. It has its own connections, which are opened on first use. */
export class KafkaTransactionalDestination extends KafkaDestination implements TransactionalDestination {
  readonly #options: TransactionOptions;
  readonly #kafka: KafkaOptions;
  readonly #deps: SinkDeps;
  #producer: KafkaProducer | undefined;
  /** The end offset of the positions topic after the last fencing. Kept until the positions are read. */
  #fencedAt: { readonly positions: PositionsTopic; readonly end: number } | undefined;

  constructor(kafka: KafkaOptions, options: TransactionOptions, deps: SinkDeps) {
    super(kafka, deps);
    this.#options = options;
    this.#kafka = kafka;
    this.#deps = deps;
  }

  async fence(options: FenceOptions): Promise<Producer> {
    try {
      return await untilAborted(this.#fence(options), options);
    } catch (error) {
      throw error instanceof ProducerLost ? withRemedy(error, "retry") : error;
    }
  }

  read(prefix: Uint8Array, { signal }: Abortable): Promise<readonly Position[]> {
    return untilAborted(this.#read(prefix, signal), { signal });
  }

  async retire(options: Abortable): Promise<void> {
    await this.#producer?.retire(options);
  }

  async #fence({ signal, extendedTimeoutMs }: FenceOptions): Promise<Producer> {
    const { cluster } = this;
    const [options, deps] = [this.#options, this.#deps];
    this.#fencedAt = undefined;
    const positions = await this.#openPositions(cluster, signal);
    const coordinator = new Coordinator(cluster, options, extendedTimeoutMs);
    const retrier = new Retrier(deps, FENCE_TIMEOUT_MS);
    const isVersion2 = await retrier.retry(() => coordinator.hasVersion2(), signal);
    const identity = await retrier.retry(() => coordinator.initProducerId(), signal);
    signal.throwIfAborted();
    const epochs = new ProducerEpoch({ id: options.id, ...identity }, { coordinator, deps, isVersion2 });
    const producer = new KafkaProducer({
      destination: this,
      cluster,
      coordinator,
      epochs,
      positions,
      options,
      deps,
    });
    this.#producer = producer;
    // A deposed leader still serves reads, from a log without the latest commits. But it can't acknowledge a write.
    try {
      await producer.put([PROBE]);
      const reader = new PositionsReader({ cluster, target: positions.target, deps, signal });
      this.#fencedAt = { positions, end: await reader.offsetOf("end") };
    } catch (error) {
      await producer.retire({ signal });
      if (errorCode(error) === "NOT_ENOUGH_REPLICAS") throw positions.replicaError ?? error;
      throw errorCode(error) === "TOPIC_AUTHORIZATION_FAILED"
        ? authorizationError(options.positionsTopic)
        : error;
    }
    await producer.abort({ signal });
    deps.logger.info(
      {
        transactionalId: options.id,
        epoch: identity.epoch,
        transactionVersion: isVersion2 ? 2 : 1,
        timeoutMs: coordinator.timeoutMs,
      },
      "transactional producer initialized",
    );
    return producer;
  }

  async #read(prefix: Uint8Array, signal: AbortSignal): Promise<readonly Position[]> {
    const { cluster } = this;
    const { target } = await this.#openPositions(cluster, signal);
    if (this.#producer?.isAlive === false) {
      this.#fencedAt = undefined;
      await this.#producer.retire({ signal });
    }
    const reader = new PositionsReader({ cluster, target, deps: this.#deps, signal });
    const found = await reader.read(prefix, this.#fencedAt?.positions.isCurrent ? this.#fencedAt.end : 0);
    this.#fencedAt = undefined;
    return found;
  }

  #openPositions(cluster: Cluster, signal: AbortSignal): Promise<PositionsTopic> {
    const topic = this.#options.positionsTopic;
    return PositionsTopic.open({ cluster, topic, kafka: this.#kafka, deps: this.#deps }, signal);
  }
}
