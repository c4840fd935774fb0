import type { ResponseOrigin } from "../error-codes.ts";
import type { TransactionInfo } from "../records/batch-header.ts";
import type { Api } from "./api.ts";
import { NO_UUID, type WireReader } from "./wire.ts";

const ACKS_ALL = -1;
/** The first version that identifies topics by id (KIP-516). */
const TOPIC_IDS_FROM = 13;
/** From this version on, a transactional request opts into transaction version 2 (KIP-890). */
const ADDS_PARTITIONS_FROM = 12;
/** The first version that allows zstd (KIP-110). */
export const ZSTD_FROM = 7;

export interface PartitionAddress {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface ProduceRequest {
  /** How long the broker waits for its replicas. */
  readonly timeoutMs: number;
  readonly transaction?: TransactionInfo | undefined;
  /** At most one per partition. `parts` are the batch header and the records. */
  readonly batches: readonly (PartitionAddress & { readonly parts: readonly Buffer[] })[];
}

export interface PartitionResult extends ResponseOrigin {
  readonly errorCode: number;
  readonly errorMessage: string;
  /** Reasons for rejected records, by index in the batch (KIP-467). */
  readonly recordErrors: ReadonlyMap<number, string>;
}

export interface ProduceResponse {
  resultOf(address: PartitionAddress): PartitionResult | undefined;
  /** How long the client should wait before its next request (KIP-219). */
  readonly throttleTimeMs: number;
}

export const PRODUCE: Api<ProduceRequest, ProduceResponse> = {
  name: "Produce",
  key: 0,
  versions: { min: 3, max: 13 },
  flexibleFrom: 9,
  write(writer, { timeoutMs, transaction, batches }, version) {
    writer.string(transaction?.id ?? null);
    writer.int16(ACKS_ALL).int32(timeoutMs);
    writer.structs([...Map.groupBy(batches, (batch) => topicKey(batch, version))], ([topic, ofTopic]) => {
      if (version >= TOPIC_IDS_FROM) writer.uuid(topic);
      else writer.string(topic);
      writer.structs(ofTopic, ({ partition, parts }) => writer.int32(partition).bytes(...parts));
    });
  },
  read(reader, version) {
    const results = new Map<string, PartitionResult>();
    reader.structs(() => {
      const topic = version >= TOPIC_IDS_FROM ? reader.uuid() : reader.string();
      reader.structs(() => results.set(`${topic}/${reader.int32()}`, readResult(reader, version)));
    });
    return {
      resultOf: (address) => results.get(`${topicKey(address, version)}/${address.partition}`),
      throttleTimeMs: reader.throttleTime(),
    };
  },
};

/**
 * Restricts the Produce versions to those that match the transaction version, and that use names if a topic id is
 * unknown.
 */
export function produceApiFor(
  batches: readonly PartitionAddress[],
  transaction?: TransactionInfo,
): typeof PRODUCE {
  const { min, max } = PRODUCE.versions;
  if (transaction?.isVersion2 === false)
    return { ...PRODUCE, versions: { min, max: ADDS_PARTITIONS_FROM - 1 } };
  const hasIds = batches.every(({ topicId }) => topicId !== NO_UUID);
  if (hasIds && transaction === undefined) return PRODUCE;
  return {
    ...PRODUCE,
    versions: {
      min: transaction === undefined ? min : ADDS_PARTITIONS_FROM,
      max: hasIds ? max : TOPIC_IDS_FROM - 1,
    },
  };
}

function topicKey({ topic, topicId }: PartitionAddress, version: number): string {
  return version >= TOPIC_IDS_FROM ? topicId : topic;
}

function readResult(reader: WireReader, version: number): PartitionResult {
  const errorCode = reader.int16();
  reader.skip(version >= 5 ? 24 : 16); // base offset, append time, log start offset
  const recordErrors = new Map(
    version >= 8 ? reader.structs(() => [reader.int32(), reader.string()] as const) : [],
  );
  return {
    errorCode,
    recordErrors,
    isProduce: true,
    mayBeOld: version < 8,
    errorMessage: version >= 8 ? reader.string() : "",
  };
}
