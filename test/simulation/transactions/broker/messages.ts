// Request and response schemas from Kafka's `common/message/*.json`, up to the versions in releases.ts.
import {
  array,
  bytes,
  fixed,
  int8,
  int16,
  int32,
  int64,
  since,
  string,
  struct,
  structs,
  type ValueOf,
} from "./fields.ts";

const NEVER = Number.POSITIVE_INFINITY;
const throttle = (first = 0) => fixed(int32, 0, first);

export const MESSAGES = {
  Produce: {
    key: 0,
    flexibleFrom: 9,
    request: struct({
      id: string,
      acks: int16,
      timeoutMs: int32,
      topics: structs({ name: string, partitions: structs({ index: int32, records: bytes }) }),
    }),
    response: struct({
      topics: structs({
        name: string,
        partitions: structs({
          index: int32,
          error: int16,
          _baseOffset: fixed(int64, 0),
          _appendTime: fixed(int64, -1),
          _logStart: fixed(int64, 0, 5),
          refused: since(8, structs({ index: int32, reason: string }), []),
          _message: fixed(string, "", 8),
        }),
      }),
      _throttle: throttle(),
    }),
  },
  Fetch: {
    key: 1,
    flexibleFrom: 12,
    request: struct({
      replica: int32,
      waitMs: int32,
      bytesMin: int32,
      bytesMax: int32,
      isolation: int8,
      _session: fixed(int64, 0, 7),
      topics: structs({
        name: string,
        partitions: structs({
          index: int32,
          _leaderEpoch: fixed(int32, -1, 9),
          offset: int64,
          _lastEpoch: fixed(int32, -1, 12),
          _logStart: fixed(int64, -1, 5),
          bytesMax: int32,
        }),
      }),
      _forgotten: fixed(structs({ name: string, partitions: array(int32) }), [], 7),
      _rack: fixed(string, "", 11),
    }),
    response: struct({
      _throttle: throttle(),
      _error: fixed(int16, 0, 7),
      _session: fixed(int32, 0, 7),
      topics: structs({
        name: string,
        partitions: structs({
          index: int32,
          error: int16,
          end: int64,
          lastStableOffset: int64,
          _logStart: fixed(int64, 0, 5),
          aborted: structs({ producerId: int64, firstOffset: int64 }),
          _replica: fixed(int32, -1, 11),
          records: bytes,
        }),
      }),
    }),
  },
  ListOffsets: {
    key: 2,
    flexibleFrom: 6,
    request: struct({
      replica: int32,
      isolation: since(2, int8, 0),
      topics: structs({
        name: string,
        partitions: structs({ index: int32, _leaderEpoch: fixed(int32, -1, 4), time: int64 }),
      }),
    }),
    response: struct({
      _throttle: throttle(2),
      topics: structs({
        name: string,
        partitions: structs({
          index: int32,
          error: int16,
          _time: fixed(int64, -1),
          offset: int64,
          _leaderEpoch: fixed(int32, 0, 4),
        }),
      }),
    }),
  },
  Metadata: {
    key: 3,
    flexibleFrom: 9,
    request: struct({
      topics: structs({ name: string }),
      mayCreate: int8,
      _authorizedOperations: fixed(int16, 0, 8),
    }),
    response: struct({
      _throttle: throttle(),
      nodes: structs({ id: int32, host: string, port: int32, _rack: fixed(string, "") }),
      _cluster: fixed(string, "model"),
      _controller: fixed(int32, 0),
      topics: structs({
        error: int16,
        name: string,
        _isInternal: fixed(int8, 0),
        partitions: structs({
          _error: fixed(int16, 0),
          index: int32,
          leader: int32,
          leaderEpoch: since(7, int32, -1),
          replicas: array(int32),
          inSync: array(int32),
          _offline: fixed(array(int32), [], 5),
        }),
        _authorizedOperations: fixed(int32, -(2 ** 31), 8),
      }),
      _authorizedOperations: fixed(int32, -(2 ** 31), 8),
    }),
  },
  FindCoordinator: {
    key: 10,
    flexibleFrom: 3,
    request: struct({ id: string, kind: int8 }),
    response: struct({
      _throttle: throttle(),
      error: int16,
      _message: fixed(string, ""),
      id: int32,
      host: string,
      port: int32,
    }),
  },
  CreateTopics: {
    key: 19,
    flexibleFrom: NEVER,
    request: struct({
      topics: structs({
        name: string,
        partitions: int32,
        replicas: int16,
        assignments: structs({ index: int32, nodes: array(int32) }),
        configs: structs({ name: string, value: string }),
      }),
      timeoutMs: int32,
      isCheck: int8,
    }),
    response: struct({
      _throttle: throttle(),
      topics: structs({ name: string, error: int16, _message: fixed(string, "") }),
    }),
  },
  InitProducerId: {
    key: 22,
    flexibleFrom: 2,
    request: struct({
      id: string,
      timeoutMs: int32,
      producerId: since(3, int64, -1),
      epoch: since(3, int16, -1),
    }),
    response: struct({ _throttle: throttle(), error: int16, producerId: int64, epoch: int16 }),
  },
  AddPartitionsToTxn: {
    key: 24,
    flexibleFrom: 3,
    request: struct({
      id: string,
      producerId: int64,
      epoch: int16,
      topics: structs({ name: string, partitions: array(int32) }),
    }),
    response: struct({
      _throttle: throttle(),
      topics: structs({ name: string, partitions: structs({ index: int32, error: int16 }) }),
    }),
  },
  EndTxn: {
    key: 26,
    flexibleFrom: 3,
    request: struct({ id: string, producerId: int64, epoch: int16, isCommit: int8 }),
    response: struct({
      _throttle: throttle(),
      error: int16,
      producerId: since(5, int64, -1),
      epoch: since(5, int16, -1),
    }),
  },
  DescribeConfigs: {
    key: 32,
    flexibleFrom: NEVER,
    request: struct({ topics: structs({ kind: int8, name: string, keys: array(string) }), synonyms: int8 }),
    response: struct({
      _throttle: throttle(),
      topics: structs({
        error: int16,
        _message: fixed(string, ""),
        kind: int8,
        name: string,
        configs: structs({
          name: string,
          value: string,
          _isReadOnly: fixed(int8, 0),
          _source: fixed(int8, 1),
          _isSensitive: fixed(int8, 0),
          _synonyms: fixed(int32, 0),
        }),
      }),
    }),
  },
} as const;

export type MessageName = keyof typeof MESSAGES;
export type Request<Name extends MessageName> = ValueOf<(typeof MESSAGES)[Name]["request"]>;
export type Response<Name extends MessageName> = ValueOf<(typeof MESSAGES)[Name]["response"]>;

/** From `org.apache.kafka.common.protocol.Errors`. */
export const ERRORS = {
  NONE: 0,
  OFFSET_OUT_OF_RANGE: 1,
  CORRUPT_MESSAGE: 2,
  UNKNOWN_TOPIC_OR_PARTITION: 3,
  NOT_LEADER_OR_FOLLOWER: 6,
  REQUEST_TIMED_OUT: 7,
  MESSAGE_TOO_LARGE: 10,
  COORDINATOR_LOAD_IN_PROGRESS: 14,
  COORDINATOR_NOT_AVAILABLE: 15,
  NOT_COORDINATOR: 16,
  NOT_ENOUGH_REPLICAS: 19,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  TOPIC_AUTHORIZATION_FAILED: 29,
  UNSUPPORTED_VERSION: 35,
  TOPIC_ALREADY_EXISTS: 36,
  OUT_OF_ORDER_SEQUENCE_NUMBER: 45,
  INVALID_PRODUCER_EPOCH: 47,
  INVALID_TXN_STATE: 48,
  INVALID_PRODUCER_ID_MAPPING: 49,
  INVALID_TRANSACTION_TIMEOUT: 50,
  CONCURRENT_TRANSACTIONS: 51,
  OPERATION_NOT_ATTEMPTED: 55,
  UNKNOWN_PRODUCER_ID: 59,
  INVALID_RECORD: 87,
  PRODUCER_FENCED: 90,
  TRANSACTION_ABORTABLE: 120,
} as const;

export type ErrorName = keyof typeof ERRORS;
