import type { MessageName } from "./messages.ts";

/** The differences between Kafka releases that affect transactions. */
export interface Release {
  readonly name: string;
  /** The highest version of each API, omitting versions that only add topic ids or batched keys. */
  readonly versions: Readonly<Record<MessageName | "ApiVersions", number>>;
  /** KIP-360: a partition accepts any sequence number from a producer for which it has no state. */
  readonly acceptsUnknownProducers: boolean;
  /** KIP-890, part 1: a leader verifies the first batch of a transaction with the coordinator. */
  readonly verifies: boolean;
  /** The finalized feature `transaction.version`. With 2, each transaction has its own epoch. */
  readonly transactionVersion: 0 | 2;
}

const V2_1 = {
  ApiVersions: 2,
  Produce: 7,
  Fetch: 10,
  ListOffsets: 4,
  Metadata: 7,
  FindCoordinator: 2,
  CreateTopics: 3,
  InitProducerId: 1,
  AddPartitionsToTxn: 1,
  EndTxn: 1,
  DescribeConfigs: 2,
};
const V3_0 = {
  ...V2_1,
  ApiVersions: 3,
  Produce: 9,
  Fetch: 12,
  ListOffsets: 7,
  Metadata: 9,
  FindCoordinator: 3,
  CreateTopics: 4,
  InitProducerId: 4,
  AddPartitionsToTxn: 3,
  EndTxn: 3,
};
const V4_1 = { ...V3_0, Produce: 12, InitProducerId: 5, EndTxn: 5 };

export const RELEASES: readonly Release[] = [
  { name: "2.1", versions: V2_1, acceptsUnknownProducers: false, verifies: false, transactionVersion: 0 },
  { name: "3.0", versions: V3_0, acceptsUnknownProducers: true, verifies: false, transactionVersion: 0 },
  {
    name: "4.1, upgraded",
    versions: V4_1,
    acceptsUnknownProducers: true,
    verifies: true,
    transactionVersion: 0,
  },
  { name: "4.1", versions: V4_1, acceptsUnknownProducers: true, verifies: true, transactionVersion: 2 },
];
