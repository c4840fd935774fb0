import { checkInvariant } from "../../../support/simulation/violation.ts";
import { Coordinator, type CoordinatorOptions, type CoordinatorResult, failure } from "./coordinator.ts";
import { ERRORS, type ErrorName, type MessageName, type Request, type Response } from "./messages.ts";
import { Partition } from "./partition.ts";
import { type RecordBatch, readBatch, writeBatch } from "./record-batch.ts";
import type { Release } from "./releases.ts";

export const NODES = [0, 1];
/** The port of node 0. */
export const FIRST_PORT = 9092;
/** Every topic rejects a record whose value starts with this byte. */
export const POISON = "!";
const EARLIEST = -2;

export interface Topic {
  readonly partitions: readonly Partition[];
  readonly cleanupPolicy: string;
  batchBytesMax: number;
  /** Writes fail with TOPIC_AUTHORIZATION_FAILED. */
  isForbidden: boolean;
}

export interface RequestContext {
  readonly node: number;
  /** The host name by which this client reaches the cluster. */
  readonly host: string;
  readonly version: number;
}

export interface ClusterOptions extends Omit<CoordinatorOptions, "transactionVersion"> {
  readonly release: Release;
  /** Randomly returns one of these transient errors for the current request, or undefined. */
  transientError<Name extends ErrorName>(among: readonly Name[]): Name | undefined;
  fetchBatchesMax(): number;
}

type Handlers = {
  [Name in MessageName]: (request: Request<Name>, context: RequestContext) => Response<Name>;
};

/** A model of a cluster's brokers. Each request is handled atomically. */
export class Cluster implements Handlers {
  readonly topics = new Map<string, Topic>();
  readonly coordinator: Coordinator;
  readonly release: Release;
  coordinatorNode = 0;
  readonly #options: ClusterOptions;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.release = options.release;
    this.coordinator = new Coordinator({
      ...options,
      transactionVersion: options.release.transactionVersion,
    });
  }

  get partitions(): readonly Partition[] {
    return [...this.topics.values()].flatMap(({ partitions }) => partitions);
  }

  create(topic: string, { partitions = 1, cleanupPolicy = "delete", batchBytesMax = 1_048_588 }): void {
    const make = (_: unknown, index: number) =>
      new Partition({ topic, index, leader: (index + this.topics.size) % NODES.length }, this.release);
    this.topics.set(topic, {
      partitions: Array.from({ length: partitions }, make),
      cleanupPolicy,
      batchBytesMax,
      isForbidden: false,
    });
  }

  Metadata({ topics }: Request<"Metadata">, { host }: RequestContext): Response<"Metadata"> {
    return {
      nodes: NODES.map((id) => ({ id, host, port: FIRST_PORT + id })),
      topics: topics.map(({ name }) => ({
        name,
        error: this.topics.has(name) ? ERRORS.NONE : ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
        partitions: (this.topics.get(name)?.partitions ?? []).map(
          ({ index, leader, leaderEpoch, lacksReplicas }) => ({
            index,
            leader,
            leaderEpoch,
            replicas: NODES,
            inSync: lacksReplicas ? [leader] : NODES,
          }),
        ),
      })),
    };
  }

  DescribeConfigs({ topics }: Request<"DescribeConfigs">): Response<"DescribeConfigs"> {
    const describe = ({ kind, name, keys }: (typeof topics)[number]) => {
      const topic = this.topics.get(name);
      if (topic === undefined) return { kind, name, error: ERRORS.UNKNOWN_TOPIC_OR_PARTITION, configs: [] };
      const configs = [
        { name: "cleanup.policy", value: topic.cleanupPolicy },
        { name: "max.message.bytes", value: `${topic.batchBytesMax}` },
        { name: "min.insync.replicas", value: `${NODES.length}` },
      ];
      return { kind, name, error: ERRORS.NONE, configs: configs.filter((one) => keys.includes(one.name)) };
    };
    return { topics: topics.map(describe) };
  }

  CreateTopics({ topics }: Request<"CreateTopics">): Response<"CreateTopics"> {
    const create = ({ name, partitions, configs }: (typeof topics)[number]) => {
      if (this.topics.has(name)) return { name, error: ERRORS.TOPIC_ALREADY_EXISTS };
      const cleanupPolicy = configs.find((one) => one.name === "cleanup.policy")?.value ?? "delete";
      this.create(name, { partitions: Math.max(1, partitions), cleanupPolicy });
      return { name, error: ERRORS.NONE };
    };
    return { topics: topics.map(create) };
  }

  FindCoordinator(
    _request: Request<"FindCoordinator">,
    { host }: RequestContext,
  ): Response<"FindCoordinator"> {
    const error = this.#options.transientError(["COORDINATOR_NOT_AVAILABLE"]);
    if (error !== undefined) return { error: ERRORS[error], id: -1, host: "", port: -1 };
    return { error: ERRORS.NONE, id: this.coordinatorNode, host, port: FIRST_PORT + this.coordinatorNode };
  }

  InitProducerId(
    { id, timeoutMs, ...held }: Request<"InitProducerId">,
    context: RequestContext,
  ): Response<"InitProducerId"> {
    const result = this.#coordinate(context, () =>
      this.coordinator.init(id, timeoutMs, held.producerId < 0 ? undefined : held),
    );
    return { ...result, error: codeOf(result.error, { knowsFenced: context.version >= 4 }) };
  }

  AddPartitionsToTxn(
    { id, topics, ...from }: Request<"AddPartitionsToTxn">,
    context: RequestContext,
  ): Response<"AddPartitionsToTxn"> {
    const wanted = topics.flatMap(({ name, partitions }) =>
      partitions.map((index) => this.#writable(name, index)),
    );
    const found = wanted.filter((one) => one instanceof Partition);
    const { error } =
      found.length < wanted.length
        ? failure("OPERATION_NOT_ATTEMPTED")
        : this.#coordinate(context, () => failure(this.coordinator.add(id, from, found)));
    const response = (name: string, index: number) => {
      const own = this.#writable(name, index);
      return {
        index,
        error: codeOf(own instanceof Partition ? error : own, { knowsFenced: context.version >= 2 }),
      };
    };
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((index) => response(name, index)),
      })),
    };
  }

  EndTxn({ id, isCommit, ...from }: Request<"EndTxn">, context: RequestContext): Response<"EndTxn"> {
    const end = context.version >= 5 ? "endAndBump" : "end";
    const result = this.#coordinate(context, () => this.coordinator[end](id, from, isCommit === 1));
    return { ...result, error: codeOf(result.error, { knowsFenced: context.version >= 2 }) };
  }

  Produce({ id, acks, topics }: Request<"Produce">, context: RequestContext): Response<"Produce"> {
    checkInvariant("a transaction waits for all replicas", acks === -1, () => `acks ${acks}`);
    const produce = (
      name: string,
      { index, records }: { readonly index: number; readonly records: Buffer },
    ) => {
      const batch = readBatch(records);
      checkInvariant(
        "each batch is in a transaction",
        batch.isTransactional && id !== "",
        () => `${name}/${index}`,
      );
      const error = this.#produce(this.#writable(name, index), { id, batch, bytes: records.length }, context);
      const refused = error === "INVALID_RECORD" ? batch.records.filter(isPoison) : [];
      return {
        index,
        error: ERRORS[error],
        refused: refused.map(({ delta }) => ({ index: delta, reason: "poison" })),
      };
    };
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((one) => produce(name, one)),
      })),
    };
  }

  ListOffsets(
    { isolation, topics }: Request<"ListOffsets">,
    context: RequestContext,
  ): Response<"ListOffsets"> {
    const list = (name: string, { index, time }: { readonly index: number; readonly time: number }) => {
      const partition = this.#readable(name, index, context);
      if (!(partition instanceof Partition)) return { index, error: ERRORS[partition], offset: -1 };
      const end = isolation === 1 ? partition.lastStableOffset : partition.end;
      return { index, error: ERRORS.NONE, offset: time === EARLIEST ? 0 : end };
    };
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((one) => list(name, one)),
      })),
    };
  }

  Fetch({ isolation, topics }: Request<"Fetch">, context: RequestContext): Response<"Fetch"> {
    const fetch = (name: string, { index, offset }: { readonly index: number; readonly offset: number }) => {
      const partition = this.#readable(name, index, context);
      const nothing = { index, end: -1, lastStableOffset: -1, aborted: [], records: Buffer.alloc(0) };
      if (!(partition instanceof Partition)) return { ...nothing, error: ERRORS[partition] };
      const { end, lastStableOffset } = partition;
      if (offset < 0 || offset > end) return { ...nothing, error: ERRORS.OFFSET_OUT_OF_RANGE };
      const batchesMax = this.#options.fetchBatchesMax();
      const { batches, aborted } = partition.read(offset, { isCommitted: isolation === 1, batchesMax });
      const all = Buffer.concat(batches.map((one) => writeBatch(one.batch, one.offset)));
      // The fetch size limit can truncate any batch except the first.
      const records = batches.length === batchesMax && batchesMax > 1 ? all.subarray(0, -7) : all;
      return { index, error: ERRORS.NONE, end, lastStableOffset, aborted, records };
    };
    return {
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map((one) => fetch(name, one)),
      })),
    };
  }

  /** Injects errors before and after `act`: a coordinator can report failure for a write that still takes effect. */
  #coordinate({ node }: RequestContext, act: () => CoordinatorResult): CoordinatorResult {
    if (node !== this.coordinatorNode) return failure("NOT_COORDINATOR");
    const before = this.#options.transientError(["COORDINATOR_LOAD_IN_PROGRESS", "CONCURRENT_TRANSACTIONS"]);
    if (before !== undefined) return failure(before);
    const result = act();
    const after = this.#options.transientError(["COORDINATOR_NOT_AVAILABLE", "NOT_COORDINATOR"]);
    return after === undefined ? result : failure(after);
  }

  #produce(
    partition: Partition | ErrorName,
    { id, batch, bytes }: { readonly id: string; readonly batch: RecordBatch; readonly bytes: number },
    context: RequestContext,
  ): ErrorName {
    if (!(partition instanceof Partition)) return partition;
    if (partition.leader !== context.node) return "NOT_LEADER_OR_FOLLOWER";
    const admission = this.#admit(id, batch, partition, context);
    if (admission !== "NONE") return admission;
    if (partition.lacksReplicas) return "NOT_ENOUGH_REPLICAS";
    if (bytes > (this.topics.get(partition.topic)?.batchBytesMax ?? 0)) return "MESSAGE_TOO_LARGE";
    if (batch.records.some(isPoison)) return context.version >= 8 ? "INVALID_RECORD" : "CORRUPT_MESSAGE";
    const error =
      this.#options.transientError(["NOT_ENOUGH_REPLICAS", "NOT_LEADER_OR_FOLLOWER"]) ??
      partition.append(batch);
    if (error !== "NONE") return error;
    return (
      this.#options.transientError([
        "REQUEST_TIMED_OUT",
        "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
        "NOT_LEADER_OR_FOLLOWER",
      ]) ?? "NONE"
    );
  }

  /** KIP-890: since Produce v12 the leader adds the partition to the transaction. Before, it only verifies. */
  #admit(id: string, batch: RecordBatch, partition: Partition, { version }: RequestContext): ErrorName {
    if (!this.release.verifies || partition.hasOpen(batch)) return "NONE";
    const error =
      version >= 12
        ? this.coordinator.add(id, batch, [partition])
        : this.coordinator.verify(id, batch, partition);
    if (error === "PRODUCER_FENCED") return "INVALID_PRODUCER_EPOCH";
    if (error === "CONCURRENT_TRANSACTIONS" && version < 12) return "NOT_ENOUGH_REPLICAS";
    return error === "TRANSACTION_ABORTABLE" && version < 11 ? "INVALID_TXN_STATE" : error;
  }

  #writable(name: string, index: number): Partition | ErrorName {
    const topic = this.topics.get(name);
    if (topic?.isForbidden === true) return "TOPIC_AUTHORIZATION_FAILED";
    return topic?.partitions[index] ?? "UNKNOWN_TOPIC_OR_PARTITION";
  }

  #readable(name: string, index: number, { node }: RequestContext): Partition | ErrorName {
    const partition = this.topics.get(name)?.partitions[index];
    if (partition === undefined) return "UNKNOWN_TOPIC_OR_PARTITION";
    return partition.leader === node ? partition : "NOT_LEADER_OR_FOLLOWER";
  }
}

function isPoison({ value }: RecordBatch["records"][number]): boolean {
  return value?.[0] === POISON.charCodeAt(0);
}

/** Request versions before KIP-588 get INVALID_PRODUCER_EPOCH instead of PRODUCER_FENCED. */
function codeOf(error: ErrorName, { knowsFenced }: { readonly knowsFenced: boolean }): number {
  return ERRORS[error === "PRODUCER_FENCED" && !knowsFenced ? "INVALID_PRODUCER_EPOCH" : error];
}
