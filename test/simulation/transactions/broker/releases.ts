import type { MessageName } from "./messages.ts";

/** What differs between the releases of Kafka, as far as transactions go. */
export interface Release {
  readonly name: string;
  /** The newest version of each request. The model leaves out those that only add topic ids or batches of keys. */
  readonly versions: Readonly<Record<MessageName | "ApiVersions", number>>;
  /** KIP-360: a partition that does not know a producer takes any sequence number from it. */
  readonly takesStrangers: boolean;
  /** KIP-890, part 1: a leader asks the coordinator before it takes the first batch of a transaction. */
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
  { name: "2.1", versions: V2_1, takesStrangers: false, verifies: false, transactionVersion: 0 },
  { name: "3.0", versions: V3_0, takesStrangers: true, verifies: false, transactionVersion: 0 },
  { name: "4.1, upgraded", versions: V4_1, takesStrangers: true, verifies: true, transactionVersion: 0 },
  { name: "4.1", versions: V4_1, takesStrangers: true, verifies: true, transactionVersion: 2 },
];
