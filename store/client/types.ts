import type { StoreErrorCode } from "../proto/errors.ts";

/** A key with its metadata (kv.proto KeyValue). Buffers belong to the caller. */
export interface KeyValue {
  readonly key: Buffer;
  readonly value: Buffer;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  /** 0n: none. */
  readonly lease: bigint;
}

/** Who answered, and at which revision the store was then (rpc.proto ResponseHeader). Ids are unsigned. */
export interface Header {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly revision: number;
  readonly raftTerm: number;
}

export interface WatchEvent {
  readonly type: "put" | "delete";
  /** For a delete: the key and the revision of the deletion. */
  readonly kv: KeyValue;
  /** Present when asked for and not compacted. */
  readonly prevKv: KeyValue | undefined;
}

/**
 * What a watch yields. `events` come in whole revisions, in order, each once, also across broken streams and other
 * endpoints; `revision` is the last one in them. `created` comes first, once. `progress`: everything up to `revision` has
 * been delivered. `compacted` ends the watch: what lies between the last revision seen and `compactRevision` can't be had
 * as events; read the key again and watch from the revision read + 1. It is also what a watch says when it meets a store
 * whose history is not the one it followed (a restored backup, another cluster at the same address).
 */
export type WatchItem =
  | {
      readonly kind: "created";
      readonly revision: number;
      readonly header: Header;
      /** Only with `besides`: `logstore` itself serves the stream, and no gRPC proxy. So the stream ends with that store. */
      readonly isDirect?: true;
    }
  | {
      readonly kind: "events";
      readonly revision: number;
      readonly events: readonly WatchEvent[];
      /** Only `logstore` says so, and only with `besides`: every range has now had its events up to `revision`, and no later one. */
      readonly isComplete?: true;
      readonly header: Header;
    }
  | { readonly kind: "progress"; readonly revision: number; readonly header: Header }
  | { readonly kind: "compacted"; readonly compactRevision: number; readonly header: Header };

export interface WatchedRange {
  readonly key: string | Uint8Array;
  readonly prefix?: boolean;
  readonly rangeEnd?: Uint8Array;
}

export interface WatchOptions extends WatchedRange {
  /**
   * More ranges on the same stream; only from now on, and with `resumes: false`. `created` comes when all are watched. The order of
   * the events holds for each range alone.
   */
  readonly besides?: readonly WatchedRange[];
  /** Absent: from now. */
  readonly startRevision?: number;
  readonly prevKv?: boolean;
  readonly filters?: readonly ("noput" | "nodelete")[];
  readonly progressNotify?: boolean;
  /** Each event "request" asks the store for a `progress`. None comes while the watch is behind, or has no stream. */
  readonly progressRequests?: EventTarget;
  /** False: the watch ends when a stream that was created breaks. The next stream may reach a store with another history. */
  readonly resumes?: boolean;
  readonly signal: AbortSignal;
}

/** Why a call to the store failed: what the store answered, or why there is no answer. */
export type ClientErrorCode =
  | StoreErrorCode
  | "Unreachable" // no endpoint answered within the deadline
  | "DeadlineExceeded" // a request left, and no answer came in time
  | "Unauthenticated"
  | "Rejected"; // any other status of the server

/** State of the connection to the store, for logs and status; told on change only. */
export type ConnectionState =
  | { readonly kind: "connected"; readonly endpoint: string }
  | {
      readonly kind: "disconnected";
      readonly endpoint: string;
      readonly reason: string;
      readonly retryInMs: number;
    };

/** A key or a value: text is sent as UTF-8. */
export type Bytes = string | Uint8Array;

/** Everything that waits can be given up: the promise then rejects with the signal's reason. */
export interface CallOptions {
  readonly signal: AbortSignal;
}

/** Which keys an operation is about; at most one of the three. None: the one key. */
export interface KeyRange {
  /** Every key that starts with the key; an empty key is a prefix of all. */
  readonly prefix?: boolean;
  /** Every key from the key on. */
  readonly fromKey?: boolean;
  /** [key, rangeEnd) */
  readonly rangeEnd?: Bytes;
}

export type SortTarget = "key" | "version" | "create" | "mod" | "value";

/** rpc.proto RangeRequest. */
export interface RangeOptions extends KeyRange {
  /** Keys at most; 0 or absent: all. */
  readonly limit?: number;
  /** Read as of this revision; absent: newest. */
  readonly revision?: number;
  readonly sortOrder?: "ascend" | "descend";
  readonly sortTarget?: SortTarget;
  /** Take the answer of whichever member is asked, perhaps stale, also when there is no leader. */
  readonly serializable?: boolean;
  readonly keysOnly?: boolean;
  readonly countOnly?: boolean;
  readonly minModRevision?: number;
  readonly maxModRevision?: number;
  readonly minCreateRevision?: number;
  readonly maxCreateRevision?: number;
}

/** rpc.proto PutRequest. */
export interface PutOptions {
  /** 0n or absent: none, which also detaches the key from the lease it had. */
  readonly lease?: bigint;
  /** Answer with what was there. */
  readonly prevKv?: boolean;
  /** Keep the stored value; the given one must be empty. */
  readonly ignoreValue?: boolean;
  /** Keep the stored lease; none must be given. */
  readonly ignoreLease?: boolean;
}

/** rpc.proto DeleteRangeRequest. */
export interface DeleteOptions extends KeyRange {
  readonly prevKv?: boolean;
}

/** One test of a transaction, on each key of the range (rpc.proto Compare). */
export type Compare = {
  readonly key: Bytes;
  readonly rangeEnd?: Bytes;
  readonly result: "=" | "!=" | ">" | "<";
} & (
  | { readonly target: "version" | "create" | "mod"; readonly operand: number }
  | { readonly target: "value"; readonly operand: Bytes }
  | { readonly target: "lease"; readonly operand: bigint }
);

/** One operation of a transaction. */
export type Operation =
  | ({ readonly kind: "range"; readonly key: Bytes } & RangeOptions)
  | ({ readonly kind: "put"; readonly key: Bytes; readonly value: Bytes } & PutOptions)
  | ({ readonly kind: "delete"; readonly key: Bytes } & DeleteOptions)
  | ({ readonly kind: "txn" } & Transaction);

/** All of `compare` must hold (none at all holds) for `success` to run, otherwise `failure` runs. */
export interface Transaction {
  readonly compare?: readonly Compare[];
  readonly success?: readonly Operation[];
  readonly failure?: readonly Operation[];
}

export interface GetResult {
  readonly header: Header;
  /** Undefined: there is no such key at the header's revision. */
  readonly kv: KeyValue | undefined;
}

export interface RangeResult {
  readonly header: Header;
  readonly kvs: readonly KeyValue[];
  /** The limit cut the answer. */
  readonly more: boolean;
  /** Keys in the range, whatever the limit left out. */
  readonly count: number;
}

export interface PutResult {
  readonly header: Header;
  readonly prevKv: KeyValue | undefined;
}

export interface DeleteResult {
  readonly header: Header;
  /** Keys. */
  readonly deleted: number;
  readonly prevKvs: readonly KeyValue[];
}

/** The answer to one operation of a transaction; inside of one, headers hold the revision alone. */
export type OperationResult =
  | ({ readonly kind: "range" } & RangeResult)
  | ({ readonly kind: "put" } & PutResult)
  | ({ readonly kind: "delete" } & DeleteResult)
  | ({ readonly kind: "txn" } & TxnResult);

export interface TxnResult {
  readonly header: Header;
  /** Which branch ran. */
  readonly succeeded: boolean;
  /** One for each operation of that branch, in order. */
  readonly responses: readonly OperationResult[];
}

export interface CompactResult {
  readonly header: Header;
}

export interface LeaseGrantResult {
  readonly header: Header;
  readonly id: bigint;
  readonly ttlSeconds: number;
}

export interface LeaseRevokeResult {
  readonly header: Header;
}

export interface LeaseKeepAliveResult {
  readonly header: Header;
  readonly id: bigint;
  /** 0: there is no such lease (any more). */
  readonly ttlSeconds: number;
}

export interface LeaseTimeToLiveResult {
  readonly header: Header;
  readonly id: bigint;
  /** Seconds left; -1: there is no such lease. */
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
  /** Asked for with `keys`. */
  readonly keys: readonly Buffer[];
}

export interface LeasesResult {
  readonly header: Header;
  readonly ids: readonly bigint[];
}

export interface MemberInfo {
  readonly id: bigint;
  /** Empty: it has not started yet. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface MemberListResult {
  readonly header: Header;
  readonly members: readonly MemberInfo[];
}

export interface MemberAddResult extends MemberListResult {
  readonly member: MemberInfo;
}

/** rpc.proto StatusResponse; sizes in bytes. */
export interface StatusResult {
  readonly header: Header;
  readonly version: string;
  readonly dbSize: number;
  readonly dbSizeInUse: number;
  readonly dbSizeQuota: number;
  /** Member id; 0n: none is known. */
  readonly leader: bigint;
  readonly raftIndex: number;
  readonly raftTerm: number;
  readonly raftAppliedIndex: number;
  readonly errors: readonly string[];
  readonly isLearner: boolean;
  readonly storageVersion: string;
  readonly downgrade: { readonly enabled: boolean; readonly targetVersion: string } | undefined;
}

export interface Alarm {
  readonly memberId: bigint;
  readonly type: "NONE" | "NOSPACE" | "CORRUPT";
}

export interface AlarmsResult {
  readonly header: Header;
  readonly alarms: readonly Alarm[];
}

export interface HashKvResult {
  readonly header: Header;
  /** Unsigned, 32 bits. */
  readonly hash: number;
  readonly compactRevision: number;
  readonly hashRevision: number;
}

/** The answer to a change of users or roles. */
export interface AuthChangeResult {
  readonly header: Header;
}

export interface AuthStatusResult {
  readonly header: Header;
  readonly enabled: boolean;
  /** Grows with each change of users or roles. */
  readonly authRevision: number;
}

/** Of users, or of roles. */
export interface NamesResult {
  readonly header: Header;
  readonly names: readonly string[];
}

/** What a role may do with the keys in [key, rangeEnd) (auth.proto Permission). */
export interface Permission {
  readonly type: "READ" | "WRITE" | "READWRITE";
  readonly key: Buffer;
  /** Empty: the one key. "\0": no end. */
  readonly rangeEnd: Buffer;
}

export interface RoleResult {
  readonly header: Header;
  readonly permissions: readonly Permission[];
}

export type DowngradeAction = "validate" | "enable" | "cancel";

export interface DowngradeResult {
  readonly header: Header;
  /** What the cluster speaks now, such as "3.7". */
  readonly version: string;
}
