import type { SinkProblemCode } from "../conf/diagnostics/problems.ts";
import type { DeliveryRemedy } from "./delivery-error.ts";

/** How the producer handles a broker's error code. See {@link DeliveryRemedy}. */
export interface Outcome {
  readonly name: string;
  readonly remedy: DeliveryRemedy | "done";
  /** The broker may have appended the batch despite the error. */
  readonly mayBeWritten?: boolean;
  /** The likely cause, or the setting to change. */
  readonly hint?: string;
  /** Set if the name alone does not determine the problem to report. */
  readonly problemCode?: SinkProblemCode;
}

/** What the meaning of a code depends on. */
export interface ResponseOrigin {
  /** The broker may predate Kafka 2.4, which added record errors and INVALID_RECORD. */
  readonly mayBeOld?: boolean;
  readonly isProduce?: boolean;
}

type Handling = Omit<Outcome, "name">;

const DONE: Handling = { remedy: "done" };
/** Retry after a metadata refresh, preferably from another broker. */
const RETRY: Handling = { remedy: "retry" };
const RETRY_MAYBE_WRITTEN: Handling = { remedy: "retry", mayBeWritten: true };
const SPLIT: Handling = { remedy: "too-large" };
/** Retry with another timestamp or compression. */
const REWRITE: Handling = { remedy: "rewrite" };
const BUMP_EPOCH: Handling = { remedy: "next-epoch" };
const NEW_PRODUCER: Handling = { remedy: "new-producer" };
const DEAD_LETTER: Handling = { remedy: "dead-letter" };
/** Needs an operator. Meanwhile the agent keeps refreshing its metadata, connection and credentials. */
const WAIT: Handling = { remedy: "wait" };
const UNEXPECTED: Handling = {
  remedy: "wait",
  mayBeWritten: true,
  hint: "a producer expects no answer of this kind: check the log of the broker, or of any proxy in front of it",
};

/** Every code of `org.apache.kafka.common.protocol.Errors` in Kafka 4.4. */
const TABLE = [
  [-1, "UNKNOWN_SERVER_ERROR", RETRY_MAYBE_WRITTEN, "see the broker's log"],
  [0, "NONE", DONE],
  [1, "OFFSET_OUT_OF_RANGE", UNEXPECTED],
  [2, "CORRUPT_MESSAGE", RETRY, "the broker found a checksum mismatch"],
  [3, "UNKNOWN_TOPIC_OR_PARTITION", RETRY],
  [4, "INVALID_FETCH_SIZE", UNEXPECTED],
  [5, "LEADER_NOT_AVAILABLE", RETRY],
  [6, "NOT_LEADER_OR_FOLLOWER", RETRY_MAYBE_WRITTEN],
  [7, "REQUEST_TIMED_OUT", RETRY_MAYBE_WRITTEN, "the replicas did not acknowledge in time"],
  [8, "BROKER_NOT_AVAILABLE", RETRY],
  [9, "REPLICA_NOT_AVAILABLE", RETRY],
  [10, "MESSAGE_TOO_LARGE", SPLIT, "see the topic's max.message.bytes"],
  [11, "STALE_CONTROLLER_EPOCH", RETRY],
  [12, "OFFSET_METADATA_TOO_LARGE", UNEXPECTED],
  [13, "NETWORK_EXCEPTION", RETRY_MAYBE_WRITTEN],
  [14, "COORDINATOR_LOAD_IN_PROGRESS", RETRY],
  [15, "COORDINATOR_NOT_AVAILABLE", RETRY],
  [16, "NOT_COORDINATOR", RETRY],
  [17, "INVALID_TOPIC_EXCEPTION", WAIT, "fix the topic name in the collect config"],
  [18, "RECORD_LIST_TOO_LARGE", SPLIT, "see the topic's segment.bytes"],
  [19, "NOT_ENOUGH_REPLICAS", RETRY, "fewer in-sync replicas than min.insync.replicas"],
  [
    20,
    "NOT_ENOUGH_REPLICAS_AFTER_APPEND",
    RETRY_MAYBE_WRITTEN,
    "fewer in-sync replicas than min.insync.replicas",
  ],
  [21, "INVALID_REQUIRED_ACKS", WAIT, "the broker must allow acks=all"],
  [22, "ILLEGAL_GENERATION", UNEXPECTED],
  [23, "INCONSISTENT_GROUP_PROTOCOL", UNEXPECTED],
  [24, "INVALID_GROUP_ID", UNEXPECTED],
  [25, "UNKNOWN_MEMBER_ID", UNEXPECTED],
  [26, "INVALID_SESSION_TIMEOUT", UNEXPECTED],
  [27, "REBALANCE_IN_PROGRESS", UNEXPECTED],
  [28, "INVALID_COMMIT_OFFSET_SIZE", UNEXPECTED],
  [29, "TOPIC_AUTHORIZATION_FAILED", WAIT, "grant this agent Write on the topic"],
  [30, "GROUP_AUTHORIZATION_FAILED", UNEXPECTED],
  [31, "CLUSTER_AUTHORIZATION_FAILED", WAIT, "grant this agent IdempotentWrite"],
  [
    32,
    "INVALID_TIMESTAMP",
    REWRITE,
    "see the topic's message.timestamp.before.max.ms and message.timestamp.after.max.ms",
  ],
  [33, "UNSUPPORTED_SASL_MECHANISM", WAIT, "see sink.sasl.mechanism"],
  [34, "ILLEGAL_SASL_STATE", WAIT, "this port does not use authentication: see sink.sasl.mechanism"],
  [35, "UNSUPPORTED_VERSION", WAIT, "upgrade the broker, or try sink.type: kafkajs"],
  [36, "TOPIC_ALREADY_EXISTS", UNEXPECTED],
  [37, "INVALID_PARTITIONS", WAIT, "see the brokers' num.partitions"],
  [38, "INVALID_REPLICATION_FACTOR", WAIT, "see the brokers' default.replication.factor"],
  [39, "INVALID_REPLICA_ASSIGNMENT", UNEXPECTED],
  [40, "INVALID_CONFIG", WAIT, "see the brokers' defaults for topics"],
  [41, "NOT_CONTROLLER", RETRY],
  [42, "INVALID_REQUEST", WAIT, "see the broker's log"],
  [43, "UNSUPPORTED_FOR_MESSAGE_FORMAT", REWRITE, "see sink.compression and sink.idempotent"],
  [44, "POLICY_VIOLATION", WAIT, "see the brokers' policies and quotas"],
  [45, "OUT_OF_ORDER_SEQUENCE_NUMBER", BUMP_EPOCH, "the broker is missing records that it had acknowledged"],
  [46, "DUPLICATE_SEQUENCE_NUMBER", DONE, "the broker already has the batch from an earlier attempt"],
  [47, "INVALID_PRODUCER_EPOCH", NEW_PRODUCER],
  [48, "INVALID_TXN_STATE", NEW_PRODUCER],
  [49, "INVALID_PRODUCER_ID_MAPPING", NEW_PRODUCER],
  [50, "INVALID_TRANSACTION_TIMEOUT", UNEXPECTED],
  [51, "CONCURRENT_TRANSACTIONS", RETRY],
  [52, "TRANSACTION_COORDINATOR_FENCED", UNEXPECTED],
  [53, "TRANSACTIONAL_ID_AUTHORIZATION_FAILED", UNEXPECTED],
  [54, "SECURITY_DISABLED", UNEXPECTED],
  [55, "OPERATION_NOT_ATTEMPTED", RETRY],
  [56, "KAFKA_STORAGE_ERROR", RETRY_MAYBE_WRITTEN, "a disk on the broker has failed"],
  [57, "LOG_DIR_NOT_FOUND", UNEXPECTED],
  [58, "SASL_AUTHENTICATION_FAILED", WAIT, "see sink.sasl"],
  [59, "UNKNOWN_PRODUCER_ID", BUMP_EPOCH, "the broker no longer has state for this producer"],
  [60, "REASSIGNMENT_IN_PROGRESS", RETRY],
  [61, "DELEGATION_TOKEN_AUTH_DISABLED", UNEXPECTED],
  [62, "DELEGATION_TOKEN_NOT_FOUND", UNEXPECTED],
  [63, "DELEGATION_TOKEN_OWNER_MISMATCH", UNEXPECTED],
  [64, "DELEGATION_TOKEN_REQUEST_NOT_ALLOWED", UNEXPECTED],
  [65, "DELEGATION_TOKEN_AUTHORIZATION_FAILED", UNEXPECTED],
  [66, "DELEGATION_TOKEN_EXPIRED", WAIT, "see sink.sasl"],
  [67, "INVALID_PRINCIPAL_TYPE", UNEXPECTED],
  [68, "NON_EMPTY_GROUP", UNEXPECTED],
  [69, "GROUP_ID_NOT_FOUND", UNEXPECTED],
  [70, "FETCH_SESSION_ID_NOT_FOUND", UNEXPECTED],
  [71, "INVALID_FETCH_SESSION_EPOCH", UNEXPECTED],
  [72, "LISTENER_NOT_FOUND", RETRY],
  [73, "TOPIC_DELETION_DISABLED", UNEXPECTED],
  [74, "FENCED_LEADER_EPOCH", RETRY],
  [75, "UNKNOWN_LEADER_EPOCH", RETRY],
  [76, "UNSUPPORTED_COMPRESSION_TYPE", REWRITE, "see sink.compression"],
  [77, "STALE_BROKER_EPOCH", RETRY],
  [78, "OFFSET_NOT_AVAILABLE", UNEXPECTED],
  [79, "MEMBER_ID_REQUIRED", UNEXPECTED],
  [80, "PREFERRED_LEADER_NOT_AVAILABLE", RETRY],
  [81, "GROUP_MAX_SIZE_REACHED", UNEXPECTED],
  [82, "FENCED_INSTANCE_ID", UNEXPECTED],
  [83, "ELIGIBLE_LEADERS_NOT_AVAILABLE", RETRY],
  [84, "ELECTION_NOT_NEEDED", UNEXPECTED],
  [85, "NO_REASSIGNMENT_IN_PROGRESS", UNEXPECTED],
  [86, "GROUP_SUBSCRIBED_TO_TOPIC", UNEXPECTED],
  [87, "INVALID_RECORD", DEAD_LETTER, "a compacted topic rejects records without a key"],
  [88, "UNSTABLE_OFFSET_COMMIT", UNEXPECTED],
  [89, "THROTTLING_QUOTA_EXCEEDED", RETRY],
  [90, "PRODUCER_FENCED", NEW_PRODUCER],
  [91, "RESOURCE_NOT_FOUND", UNEXPECTED],
  [92, "DUPLICATE_RESOURCE", UNEXPECTED],
  [93, "UNACCEPTABLE_CREDENTIAL", UNEXPECTED],
  [94, "INCONSISTENT_VOTER_SET", UNEXPECTED],
  [95, "INVALID_UPDATE_VERSION", UNEXPECTED],
  [96, "FEATURE_UPDATE_FAILED", UNEXPECTED],
  [97, "PRINCIPAL_DESERIALIZATION_FAILURE", UNEXPECTED],
  [98, "SNAPSHOT_NOT_FOUND", UNEXPECTED],
  [99, "POSITION_OUT_OF_RANGE", UNEXPECTED],
  [100, "UNKNOWN_TOPIC_ID", RETRY, "the topic was deleted or recreated"],
  [101, "DUPLICATE_BROKER_REGISTRATION", UNEXPECTED],
  [102, "BROKER_ID_NOT_REGISTERED", UNEXPECTED],
  [103, "INCONSISTENT_TOPIC_ID", RETRY],
  [104, "INCONSISTENT_CLUSTER_ID", WAIT, "see sink.clusterId"],
  [105, "TRANSACTIONAL_ID_NOT_FOUND", UNEXPECTED],
  [106, "FETCH_SESSION_TOPIC_ID_ERROR", UNEXPECTED],
  [107, "INELIGIBLE_REPLICA", UNEXPECTED],
  [108, "NEW_LEADER_ELECTED", RETRY],
  [109, "OFFSET_MOVED_TO_TIERED_STORAGE", UNEXPECTED],
  [110, "FENCED_MEMBER_EPOCH", UNEXPECTED],
  [111, "UNRELEASED_INSTANCE_ID", UNEXPECTED],
  [112, "UNSUPPORTED_ASSIGNOR", UNEXPECTED],
  [113, "STALE_MEMBER_EPOCH", UNEXPECTED],
  [114, "MISMATCHED_ENDPOINT_TYPE", WAIT, "sink.brokers points to a controller, not a broker"],
  [115, "UNSUPPORTED_ENDPOINT_TYPE", UNEXPECTED],
  [116, "UNKNOWN_CONTROLLER_ID", UNEXPECTED],
  [117, "UNKNOWN_SUBSCRIPTION_ID", UNEXPECTED],
  [118, "TELEMETRY_TOO_LARGE", UNEXPECTED],
  [119, "INVALID_REGISTRATION", UNEXPECTED],
  [120, "TRANSACTION_ABORTABLE", NEW_PRODUCER],
  [121, "INVALID_RECORD_STATE", UNEXPECTED],
  [122, "SHARE_SESSION_NOT_FOUND", UNEXPECTED],
  [123, "INVALID_SHARE_SESSION_EPOCH", UNEXPECTED],
  [124, "FENCED_STATE_EPOCH", UNEXPECTED],
  [125, "INVALID_VOTER_KEY", UNEXPECTED],
  [126, "DUPLICATE_VOTER", UNEXPECTED],
  [127, "VOTER_NOT_FOUND", UNEXPECTED],
  [128, "INVALID_REGULAR_EXPRESSION", UNEXPECTED],
  [129, "REBOOTSTRAP_REQUIRED", RETRY],
  [130, "STREAMS_INVALID_TOPOLOGY", UNEXPECTED],
  [131, "STREAMS_INVALID_TOPOLOGY_EPOCH", UNEXPECTED],
  [132, "STREAMS_TOPOLOGY_FENCED", UNEXPECTED],
  [133, "SHARE_SESSION_LIMIT_REACHED", UNEXPECTED],
  [134, "GROUP_DELETION_FAILED", UNEXPECTED],
  [135, "STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED", UNEXPECTED],
  [136, "CONTROLLER_ID_NOT_REGISTERED", UNEXPECTED],
] as const;

export type ErrorName = (typeof TABLE)[number][1];

export const CODES = Object.fromEntries(TABLE.map(([code, name]) => [name, code])) as Readonly<
  Record<ErrorName, number>
>;

const OUTCOMES = new Map<number, Outcome>(
  TABLE.map(([code, name, handling, hint]) => [
    code,
    { name, ...handling, ...(hint !== undefined && { hint }) },
  ]),
);

/** Unknown codes count as unexpected. Brokers before Kafka 2.4 report an invalid record as CORRUPT_MESSAGE. */
export function outcomeOf(
  code: number,
  { mayBeOld = false, isProduce = false }: ResponseOrigin = {},
): Outcome {
  // Kafka's own policies apply only to admin requests. Event Hubs returns this code if a throttle time would exceed the timeout.
  if (isProduce && code === CODES.POLICY_VIOLATION)
    return {
      name: "POLICY_VIOLATION",
      ...RETRY_MAYBE_WRITTEN,
      hint: "a throughput quota is probably exceeded",
      problemCode: "kafka-quota-exceeded",
    };
  if (mayBeOld && code === CODES.CORRUPT_MESSAGE)
    return { ...outcomeOf(CODES.INVALID_RECORD), name: "CORRUPT_MESSAGE" };
  return OUTCOMES.get(code) ?? { name: `KAFKA_ERROR_${code}`, ...UNEXPECTED };
}
