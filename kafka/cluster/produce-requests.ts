import { setImmediate as nextTurn } from "node:timers/promises";
import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { errorCode } from "../../base/errors.ts";
import type { KafkaConnection } from "../connection/connection.ts";
import { DeliveryError } from "../delivery-error.ts";
import { CODES } from "../error-codes.ts";
import { connectionError, isConnectionReset } from "../errors.ts";
import type { ClientDeps } from "../options.ts";
import {
  type PartitionAddress,
  type PartitionResult,
  PRODUCE,
  type ProduceRequest,
  produceApiFor,
  ZSTD_FROM,
} from "../protocol/produce.ts";
import { BATCH_HEADER_BYTES, type Compression, type ProducerState } from "../records/batch-header.ts";
import type { Broker, BrokerContext } from "./broker.ts";
import { LinkSpeed } from "./link-speed.ts";
import { probeSize, RequestLimit } from "./request-limit.ts";

/** Like `max.in.flight.requests.per.connection`. */
const REQUESTS_IN_FLIGHT_MAX = 5;
/** Upper bound on a batch's request overhead, excluding its records and the topic name. */
const BATCH_OVERHEAD_BYTES = BATCH_HEADER_BYTES + 64;
const TOPIC_BYTES_MAX = 249;
/** `timeout_ms` as a fraction of our request timeout, so that the broker times out before the agent does. */
const REPLICA_WAIT_SHARE = 0.75;
/** A single line is dead-lettered after its size has caused this many connection resets. */
const LINE_RESETS_MAX = 3;
const CUT_OFF = "REQUEST_CUT_OFF";

/** A compressed record batch that only lacks its header. */
export interface SealableBatch {
  readonly compression: Compression;
  readonly recordsBytes: number;
  /** Whether the caller can split the batch if it is too large. */
  readonly isSplittable: boolean;
  seal(producer: ProducerState): readonly [header: Buffer, records: Buffer];
}

interface Waiting extends Omit<PromiseWithResolvers<PartitionResult>, "promise"> {
  readonly address: PartitionAddress;
  readonly batch: SealableBatch;
  readonly producer: ProducerState;
  readonly bytes: number;
}

interface Request {
  readonly batches: readonly Waiting[];
  readonly bytes: number;
}

/** Packs batches for many partitions into Produce requests to one broker, within the broker's request size limit. */
export class ProduceRequests {
  readonly #broker: Broker;
  readonly #deps: ClientDeps;
  readonly #replicaWaitMs: number;
  readonly #limit: RequestLimit;
  readonly #link: LinkSpeed;
  readonly #lineResets = new WeakMap<SealableBatch, number>();
  readonly #inFlight = new Set<Request>();
  #waiting: Waiting[] = [];
  #isSending = false;
  #isProbing = false;
  /** No Produce request is sent before this time. Unlike the connection's mute time, it survives a reconnect. */
  #throttledUntilMs = 0;
  #hasLoggedLimit = false;

  constructor(broker: Broker, { deps, dialer }: BrokerContext) {
    this.#broker = broker;
    this.#deps = deps;
    this.#limit = new RequestLimit(dialer.payloadBytesMax);
    this.#link = new LinkSpeed(dialer.requestTimeoutMs);
    this.#replicaWaitMs = Math.ceil(dialer.requestTimeoutMs * REPLICA_WAIT_SHARE);
  }

  get isIdle(): boolean {
    return !this.#isProbing && this.#waiting.length + this.#inFlight.size === 0;
  }

  /** The largest record payload that fits into a request. */
  get recordsBytesMax(): number {
    return this.#bytesMax - BATCH_OVERHEAD_BYTES - TOPIC_BYTES_MAX;
  }

  /** Resolves with the partition's result. Rejects with DeliveryError if there is no response. */
  async send(
    address: PartitionAddress,
    batch: SealableBatch,
    producer: ProducerState,
  ): Promise<PartitionResult> {
    const bytes = batch.recordsBytes + address.topic.length + BATCH_OVERHEAD_BYTES;
    // A single line is still attempted, because the real limit may be up to twice our estimate.
    if (
      bytes > this.#bytesMax &&
      (batch.isSplittable || (this.#lineResets.get(batch) ?? 0) >= LINE_RESETS_MAX)
    )
      throw new DeliveryError(CUT_OFF, this.#tooLargeMessage(bytes), {
        remedy: "too-large",
        mayBeWritten: false,
      });
    return await new Promise((resolve, reject) => {
      this.#waiting.push({ address, batch, producer, bytes, resolve, reject });
      void this.#sendWaiting();
    });
  }

  get #bytesMax(): number {
    return this.#limit.bytesMax(this.#deps.clock.monotonicMs());
  }

  get #maySend(): boolean {
    return !this.#isProbing && this.#waiting.length > 0 && this.#inFlight.size < REQUESTS_IN_FLIGHT_MAX;
  }

  async #sendWaiting(): Promise<void> {
    if (this.#isSending || !this.#maySend) return;
    const { clock } = this.#deps;
    this.#isSending = true;
    try {
      // Batches that become ready in the same event loop turn share a request.
      await nextTurn();
      const throttledMs = this.#throttledUntilMs - clock.monotonicMs();
      if (throttledMs > 0) await sleepUnlessAborted(clock, throttledMs, this.#broker);
      const connection = await this.#broker.connection();
      if (connection.versionOf(PRODUCE) < ZSTD_FROM) this.#refuseZstd();
      while (this.#maySend) void this.#request(connection, this.#takeRequest());
    } catch (error) {
      for (const { reject } of this.#waiting.splice(0)) reject(error);
    } finally {
      this.#isSending = false;
    }
  }

  /** A broker without zstd support would close the connection or report the batch as corrupt. */
  #refuseZstd(): void {
    const { zstd = [], other = [] } = Object.groupBy(this.#waiting, ({ batch }) =>
      batch.compression === "zstd" ? "zstd" : "other",
    );
    for (const { resolve } of zstd)
      resolve({ errorCode: CODES.UNSUPPORTED_COMPRESSION_TYPE, errorMessage: "", recordErrors: new Map() });
    this.#waiting = other;
  }

  /** Takes the first waiting batch of each partition, up to the size limit. */
  #takeRequest(): Request {
    const bytesMax = Math.min(this.#bytesMax, this.#link.requestBytesMax);
    const partitions = new Set<string>();
    const batches: Waiting[] = [];
    let bytes = 0;
    for (const waiting of this.#waiting.splice(0)) {
      const key = `${waiting.address.topic}/${waiting.address.partition}`;
      if (partitions.has(key) || (bytes > 0 && bytes + waiting.bytes > bytesMax)) this.#waiting.push(waiting);
      else {
        batches.push(waiting);
        bytes += waiting.bytes;
      }
      partitions.add(key);
    }
    return { batches, bytes };
  }

  async #request(connection: KafkaConnection, request: Request): Promise<void> {
    this.#inFlight.add(request);
    try {
      this.#deps.observer?.onRequest?.({ bytes: request.bytes, batches: request.batches.length });
      const sealed = this.#seal(request);
      const sentAtMs = this.#deps.clock.monotonicMs();
      const response = await connection.request(produceApiFor(sealed.batches, sealed.transaction), sealed, {
        timeoutMs: this.#link.timeoutMsFor(request.bytes),
      });
      this.#link.responded({ bytes: request.bytes, elapsedMs: this.#deps.clock.monotonicMs() - sentAtMs });
      this.#inFlight.delete(request);
      this.#limit.passed(request.bytes);
      this.#throttledUntilMs = Math.max(
        this.#throttledUntilMs,
        this.#deps.clock.monotonicMs() + response.throttleTimeMs,
      );
      for (const { address, resolve, reject } of request.batches) {
        const result = response.resultOf(address);
        if (result === undefined)
          reject(this.#lost(new Error(`no answer for partition ${address.partition} of ${address.topic}`)));
        else resolve(result);
      }
    } catch (error) {
      connection.close(error);
      if (this.#inFlight.has(request)) await this.#failAll(error);
    }
    void this.#sendWaiting();
  }

  #seal({ batches }: Request): ProduceRequest {
    return {
      timeoutMs: this.#replicaWaitMs,
      // A transactional producer has its own connections, so all batches here belong to the same transaction.
      transaction: batches[0]?.producer.transaction,
      batches: batches.map(({ address: { topic, topicId, partition }, batch, producer }) => ({
        topic,
        topicId,
        partition,
        parts: batch.seal(producer),
      })),
    };
  }

  /** Also fails the waiting batches, which would otherwise overtake the failed ones on the next connection. */
  async #failAll(cause: unknown): Promise<void> {
    const requests = [...this.#inFlight];
    this.#inFlight.clear();
    const largest = requests.reduce((a, b) => (b.bytes > a.bytes ? b : a));
    if (errorCode(cause) === "ETIMEDOUT") this.#link.timedOut(largest.bytes);
    this.#isProbing = !this.#broker.signal.aborted && isConnectionReset(cause);
    const isTooLarge = this.#isProbing && (await this.#isResetForSize(largest));
    this.#isProbing = false;
    const error = isTooLarge ? this.#lowerLimit(largest) : this.#lost(cause);
    for (const { reject } of [...requests.flatMap(({ batches }) => batches), ...this.#waiting.splice(0)])
      reject(error);
  }

  #isResetForSize(request: Request): Promise<boolean> {
    const sealed = this.#seal(request);
    return this.#limit.isTooLarge(request.bytes, () => probeSize(this.#broker, sealed));
  }

  #lowerLimit({ batches: [first, second], bytes }: Request): DeliveryError {
    if (first !== undefined && second === undefined)
      this.#lineResets.set(first.batch, (this.#lineResets.get(first.batch) ?? 0) + 1);
    this.#limit.halve(bytes, this.#deps.clock.monotonicMs());
    const reason = this.#tooLargeMessage(bytes);
    if (!this.#hasLoggedLimit)
      this.#deps.logger.warn(
        { reason },
        "broker closes the connection on large requests; halving their size until they succeed (logged once)",
      );
    this.#hasLoggedLimit = true;
    // The retry uses a smaller request.
    return new DeliveryError(CUT_OFF, reason, { remedy: "retry", isTopicStale: true });
  }

  #tooLargeMessage(bytes: number): string {
    return `${this.#broker.name} cuts off a request of ${bytes} bytes (socket.request.max.bytes, or the limit of a proxy)`;
  }

  #lost(cause: unknown): DeliveryError {
    return connectionError(
      `Lost the connection to ${this.#broker.name} before it acknowledged the request`,
      cause,
    );
  }
}
