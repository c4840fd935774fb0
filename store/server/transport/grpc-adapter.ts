import type { Logger } from "../../../base/log/logger.ts";
import type { GrpcCode } from "../../proto/errors.ts";
import type { TlsAcceptor } from "../../tls/types.ts";
import type { ServiceTable } from "../rpc/service.ts";
import type { AnswerHttp } from "./http/exchange.ts";

/** Room above the store's own limit, so that a request a little over it is refused in the store's words (as in etcd). */
export const RECEIVE_OVERHEAD_BYTES = 512 * 1024;
/** How long calls that are under way may take to end when the server stops. */
export const STOP_LIMIT_MS = 2_000;

export interface GrpcAdapterOptions {
  readonly table: ServiceTable;
  /** Only the own adapter takes requests that are not gRPC. */
  readonly answerHttp: AnswerHttp;
  readonly logger: Logger;
  /** etcd `--max-request-bytes`. */
  readonly requestBytesMax: number;
  /** etcd `--max-concurrent-streams`, of one connection. */
  readonly concurrentStreamsMax: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Told of every call's end, for metrics. */
  readonly onHandled: (path: string, kind: "unary" | "stream", code: GrpcCode) => void;
  /** The size of each message is added here, for metrics. */
  readonly traffic?: { sentBytes: number; receivedBytes: number };
}

/** Carries a service table as gRPC. `--grpc-transport` chooses between grpc/own-adapter.ts and grpc-js/grpc-js-adapter.ts. */
export interface GrpcAdapter {
  /** Listens on an address ("127.0.0.1:2379", "[::]:0") and resolves with its port. Throws CodedError ELISTEN. */
  listen(address: string, tls?: TlsAcceptor): Promise<number>;
  /** Takes no more calls, ends those under way with "server stopped", and closes. Idempotent. */
  stop(): Promise<void>;
}

export type GrpcAdapterClass = new (options: GrpcAdapterOptions) => GrpcAdapter;
