import type { HostPort } from "../../base/net/address.ts";
import type { Api } from "./api.ts";
import { NO_UUID, type WireReader } from "./wire.ts";

export interface MetadataResponse {
  readonly errorCode: number;
  /** Empty if the broker reports none. */
  readonly clusterId: string;
  /** By node id. */
  readonly nodes: ReadonlyMap<number, HostPort>;
  /** `broker.rack` of each node. Empty if the node has none. */
  readonly racks: ReadonlyMap<number, string>;
  readonly controllerId: number;
  readonly topics: readonly MetadataTopic[];
}

export interface MetadataTopic {
  readonly errorCode: number;
  readonly name: string;
  readonly id: string;
  readonly partitions: readonly MetadataPartition[];
  /** A bit field of AclOperation codes. Absent if it was not requested or the broker does not report it. */
  readonly authorizedOperations?: number;
}

interface MetadataPartition {
  readonly index: number;
  readonly leaderId: number;
  /** Increases with each leader change. -1 if the broker does not report it. */
  readonly leaderEpoch: number;
  /** The first replica, even if it is offline. */
  readonly preferredLeaderId: number;
  readonly replicas: number;
  readonly inSync: number;
}

const OPERATIONS_OMITTED = -0x8000_0000;

/** Version 4 is the first that can turn off automatic topic creation. */
export const METADATA: Api<readonly string[], MetadataResponse> = {
  name: "Metadata",
  key: 3,
  versions: { min: 4, max: 13 },
  flexibleFrom: 9,
  write: requestWriter({ includeOperations: false }),
  read(reader, version) {
    reader.throttleTime();
    const racks = new Map<number, string>();
    const nodes = new Map(
      reader.structs(() => {
        const node = [reader.int32(), { host: reader.string(), port: reader.int32() }] as const;
        racks.set(node[0], reader.string());
        return node;
      }),
    );
    const clusterId = reader.string();
    const controllerId = reader.int32();
    const topics = reader.structs(() => readTopic(reader, version));
    return { nodes, racks, clusterId, controllerId, topics, errorCode: version >= 13 ? reader.int16() : 0 };
  },
};

/** Metadata with each topic's authorized operations (KIP-430). */
export const METADATA_WITH_OPERATIONS: typeof METADATA = {
  ...METADATA,
  write: requestWriter({ includeOperations: true }),
};

function requestWriter({
  includeOperations,
}: {
  readonly includeOperations: boolean;
}): (typeof METADATA)["write"] {
  return (writer, topics, version) => {
    writer.structs(topics, (name) => (version >= 10 ? writer.uuid(NO_UUID) : writer).string(name));
    writer.boolean(false); // allow auto topic creation
    if (version >= 8 && version <= 10) writer.boolean(false); // include cluster authorized operations
    if (version >= 8) writer.boolean(includeOperations); // include topic authorized operations
  };
}

function readTopic(reader: WireReader, version: number): MetadataTopic {
  const errorCode = reader.int16();
  const name = reader.string();
  const id = version >= 10 ? reader.uuid() : NO_UUID;
  reader.skip(1); // is internal
  const partitions = reader.structs(() => readPartition(reader, version));
  const authorizedOperations = version >= 8 ? reader.int32() : OPERATIONS_OMITTED;
  return {
    errorCode,
    name,
    id,
    partitions,
    ...(authorizedOperations !== OPERATIONS_OMITTED && { authorizedOperations }),
  };
}

function readPartition(reader: WireReader, version: number): MetadataPartition {
  const nodes = () => reader.array(() => reader.int32());
  reader.int16(); // error code: a missing replica does not matter while there is a leader
  const index = reader.int32();
  const leaderId = reader.int32();
  const leaderEpoch = version >= 7 ? reader.int32() : -1;
  const replicas = nodes();
  const inSync = nodes().length;
  if (version >= 5) nodes(); // offline replicas
  return {
    index,
    leaderId,
    leaderEpoch,
    preferredLeaderId: replicas[0] ?? -1,
    replicas: replicas.length,
    inSync,
  };
}
