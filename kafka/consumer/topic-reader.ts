import type { Abortable } from "../../base/async/abort.ts";
import { systemClock } from "../../base/async/clock.ts";
import { CodedError, errorCode } from "../../base/errors.ts";
import { createLogger } from "../../base/log/logger.ts";
import { systemRandom } from "../../base/random.ts";
import { Cluster } from "../cluster/cluster.ts";
import { ClusterPin } from "../cluster/cluster-pin.ts";
import { requestLeader } from "../cluster/leader-request.ts";
import { Retrier } from "../cluster/retrier.ts";
import { reusingDecompressor } from "../compression/compress.ts";
import { Dialer } from "../connection/dial.ts";
import { DeliveryError } from "../delivery-error.ts";
import { CODES } from "../error-codes.ts";
import { protocolError } from "../errors.ts";
import type { ClientDeps, KafkaOptions } from "../options.ts";
import type { Api, SendTarget } from "../protocol/api.ts";
import { FETCH, LIST_OFFSETS, type PartitionEnds } from "../protocol/fetch.ts";
import { METADATA } from "../protocol/metadata.ts";
import { DESCRIBE_CONFIGS } from "../protocol/topic-admin.ts";
import type { HasErrorCode } from "../protocol/transactions.ts";
import {
  baseTimestampMs,
  committedBatches,
  recordsFrom,
  uncompressedRecords,
} from "../records/committed-records.ts";
import { eachPosition, type PositionVisitor } from "./scan-positions.ts";

const FETCH_BYTES_MAX = 1024 * 1024;
/**
 * A fetch waits for this share of the request timeout, which leaves room for the others on its connection. Only offsets
 * that exist are fetched, so it normally returns at once. But before KIP-1018, a broker cancels a read from tiered
 * storage when the wait is over.
 */
const FETCH_WAIT_SHARE = 1 / 6;
/** Allows for a leader election. */
const RETRY_MS = 15_000;
/** Longer than the default timeout of an agent's transaction, after which the brokers abort it. */
const STALLED_MS = 90_000;

/** The offsets [from, to) of a partition. */
export interface PartitionRange extends SendTarget {
  readonly from: number;
  readonly to: number;
}

/** The record batch with the offsets [from, to). */
export interface BatchInfo {
  readonly from: number;
  readonly to: number;
  readonly baseTimestampMs: number;
}

/** How a topic removes records. */
export interface Retention {
  /** Retention explains an absent record up to this timestamp in every partition. */
  readonly expiredMs: number;
  /** Retention explains an absent record up to this timestamp in some partitions. */
  readonly mayBeExpiredMs: number;
  readonly isCompacted: boolean;
}

/** The start of a partition. */
export interface PartitionStart {
  /** The log start offset. */
  readonly offset: number;
  /** The timestamp of the first record. Undefined if there is none. */
  readonly oldestMs: number | undefined;
}

/** A `read_committed` consumer without a group, which reads only the `pos` headers. Methods reject with DeliveryError. */
export class TopicReader implements Disposable {
  readonly #cluster: Cluster;
  readonly #deps: ClientDeps;
  readonly #signal: AbortSignal;
  readonly #fetchWaitMs: number;

  constructor(
    sink: KafkaOptions,
    { signal, variables, clock = systemClock }: Abortable & Partial<Pick<ClientDeps, "variables" | "clock">>,
  ) {
    const logger = createLogger({ name: "consumer", level: "fatal" });
    const options = { ...sink, clusterId: "any" };
    const deps = { clock, random: systemRandom, logger, variables };
    const pin = new ClusterPin(options, { logger, onReplaced: () => undefined });
    this.#cluster = new Cluster(sink.brokers, { deps, pin, dialer: new Dialer(options, deps) });
    this.#deps = deps;
    this.#signal = signal;
    this.#fetchWaitMs = Math.ceil(sink.requestTimeoutMs * FETCH_WAIT_SHARE);
    signal.addEventListener("abort", () => this[Symbol.dispose](), { once: true });
  }

  clusterId(): Promise<string> {
    return this.#cluster.request(async (connection) => (await connection.request(METADATA, [])).clusterId);
  }

  async exists(topic: string): Promise<boolean> {
    return (await this.#partitionsOf(topic)).length > 0;
  }

  /** For each partition. Empty if the topic doesn't exist. */
  async startsOf(topic: string): Promise<readonly PartitionStart[]> {
    const starts = (await this.#partitionsOf(topic)).map(async (target) => {
      const { offset } = await this.#request(LIST_OFFSETS, { ...target, edge: "start" });
      const oldest = await this.#request(LIST_OFFSETS, { ...target, edge: 0 });
      return { offset, oldestMs: oldest.offset < 0 ? undefined : oldest.timestampMs };
    });
    return await Promise.all(starts);
  }

  /**
   * For each partition, from the first record at or after `sinceMs` to the first at or after `untilMs`, or else to the
   * end. Empty if the topic doesn't exist.
   */
  async rangesOf(
    topic: string,
    times: { readonly sinceMs: number; readonly untilMs?: number },
  ): Promise<PartitionRange[]> {
    const ranges = (await this.#partitionsOf(topic)).map(async (target) => {
      const offsetAt = async (ms: number | undefined) =>
        ms === undefined
          ? -1
          : (await this.#request(LIST_OFFSETS, { ...target, edge: Math.max(0, Math.floor(ms)) })).offset;
      const { offset: end } = await this.#request(LIST_OFFSETS, { ...target, edge: "end" });
      const [from, to] = [await offsetAt(times.sinceMs), await offsetAt(times.untilMs)];
      return { ...target, from: from < 0 ? end : from, to: to < 0 ? end : to };
    });
    return await Promise.all(ranges);
  }

  async retentionOf(topic: string): Promise<Retention> {
    const keys = ["retention.ms", "retention.bytes", "cleanup.policy"];
    // Some hosted clusters don't support DescribeConfigs, and a consumer needs no permission for it.
    const configs = await this.#cluster
      .request((connection) => connection.request(DESCRIBE_CONFIGS, { topics: [topic], keys }))
      .catch(() => undefined);
    const [retentionMs, retentionBytes, policy = "delete"] = keys.map((key) => configs?.get(topic)?.get(key));
    const isCompacted = policy.includes("compact");
    // The brokers apply both limits only under the delete policy (UnifiedLog.deleteOldSegments).
    if (!policy.includes("delete")) return { expiredMs: 0, mayBeExpiredMs: 0, isCompacted };
    const nowMs = this.#deps.clock.wallMs();
    const byTimeMs = Number(retentionMs) > 0 ? nowMs - Number(retentionMs) : 0;
    // With a size limit, or an unknown config, only the oldest remaining record shows how far retention has come.
    const starts = retentionBytes === "-1" ? [] : await this.startsOf(topic);
    const [lowestMs = 0, ...others] = starts
      .map(({ offset, oldestMs }) =>
        offset === 0 ? 0 : (oldestMs ?? (retentionMs === undefined ? nowMs : 0)),
      )
      .sort((a, b) => a - b);
    return {
      expiredMs: Math.max(byTimeMs, lowestMs),
      mayBeExpiredMs: Math.max(byTimeMs, others.at(-1) ?? lowestMs),
      isCompacted,
    };
  }

  /** Visits the records of the range, and the rest of its last batch. Returns the number of records. */
  async read(
    range: PartitionRange,
    visitor: PositionVisitor & { onBatch(batch: BatchInfo): void },
  ): Promise<number> {
    const { topic, partition, to } = range;
    const { clock } = this.#deps;
    const decompress = reusingDecompressor();
    let [records, advancedAtMs] = [0, clock.monotonicMs()];
    for (let offset = range.from; offset < to;) {
      const before = offset;
      let ends: PartitionEnds | undefined;
      try {
        const request = { topic, partition, offset, bytesMax: FETCH_BYTES_MAX, waitMs: this.#fetchWaitMs };
        const fetched = await this.#request(FETCH, request);
        ends = fetched;
        for await (const { batch, isVisible, nextOffset } of committedBatches(fetched)) {
          if (offset >= to) break;
          visitor.onBatch({ from: offset, to: nextOffset, baseTimestampMs: baseTimestampMs(batch) });
          if (isVisible) {
            const all = await uncompressedRecords(batch, decompress);
            records += eachPosition(recordsFrom(offset, { batch, records: all }), visitor);
          }
          offset = Math.max(offset, nextOffset);
        }
      } catch (error) {
        if (errorCode(error) !== "OFFSET_OUT_OF_RANGE") throw error;
        // Retention has overtaken the read, or the log was truncated.
        const { offset: start } = await this.#request(LIST_OFFSETS, { topic, partition, edge: "start" });
        offset = start > offset ? start : to;
      }
      if (offset > before) advancedAtMs = clock.monotonicMs();
      else if (ends !== undefined && clock.monotonicMs() - advancedAtMs >= STALLED_MS) {
        const [code, why] = whyStalled(offset, ends);
        throw new DeliveryError(code, `Cannot read ${topic}-${partition}: ${why}`, { remedy: "wait" });
      }
    }
    return records;
  }

  [Symbol.dispose](): void {
    this.#cluster.close(new CodedError("ESINKCLOSED", "the consumer is closed"));
  }

  async #partitionsOf(topic: string): Promise<readonly SendTarget[]> {
    const lookUp = async () => {
      try {
        return (await this.#cluster.metadata(topic)).partitions;
      } catch (error) {
        if (errorCode(error) === "UNKNOWN_TOPIC_OR_PARTITION") return 0;
        throw error;
      }
    };
    const length = await new Retrier(this.#deps, RETRY_MS).retry(lookUp, this.#signal);
    return Array.from({ length }, (_, partition) => ({ topic, partition }));
  }

  #request<Request extends SendTarget, Response extends HasErrorCode>(
    api: Api<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response> {
    const what = `Cannot read ${request.topic}-${request.partition}`;
    const errorOf = (code: number) => {
      if (code === CODES.OFFSET_NOT_AVAILABLE)
        return new DeliveryError("OFFSET_NOT_AVAILABLE", `${what}: its leader has just changed`, {
          remedy: "retry",
        });
      if (code === CODES.OFFSET_OUT_OF_RANGE)
        return new DeliveryError("OFFSET_OUT_OF_RANGE", `${what}: the offset is out of range`, {
          remedy: "wait",
        });
      if (code === CODES.TOPIC_AUTHORIZATION_FAILED)
        return new DeliveryError(
          "TOPIC_AUTHORIZATION_FAILED",
          `${what}: this login needs the Read permission`,
          { remedy: "wait" },
        );
      return protocolError(code, what);
    };
    const retrier = new Retrier(this.#deps, RETRY_MS);
    return requestLeader(api, request, { cluster: this.#cluster, retrier, signal: this.#signal, errorOf });
  }
}

function whyStalled(
  offset: number,
  { highWatermark, lastStableOffset }: PartitionEnds,
): readonly [code: string, why: string] {
  if (lastStableOffset < 0 || lastStableOffset > offset)
    return [
      "FETCH_STALLED",
      `the broker returns no records at offset ${offset}, although it has them. With tiered storage, raise the broker's remote.fetch.max.wait.ms, or if it has no such setting, sink.requestTimeoutMs in --kafka-config`,
    ];
  if (highWatermark <= offset)
    return ["LOG_TRUNCATED", `it was truncated to offset ${highWatermark} while it was read. Try again`];
  return [
    "OPEN_TRANSACTION",
    `a transaction stays open at offset ${lastStableOffset}. Run kafka-transactions.sh find-hanging`,
  ];
}
