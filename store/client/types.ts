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
