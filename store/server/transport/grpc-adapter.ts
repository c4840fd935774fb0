import type { Logger } from "../../../base/log/logger.ts";
import type { GrpcCode } from "../../proto/errors.ts";
import type { TlsAcceptor } from "../../tls/types.ts";
import type { ServiceTable } from "../rpc/service.ts";
import type { HttpHandler } from "./http/exchange.ts";

/** Headroom above --max-request-bytes, so a slightly oversized request gets etcd's error instead of gRPC's. */
export const RECEIVE_OVERHEAD_BYTES = 512 * 1024;
/** Grace period for in-flight calls at shutdown. */
export const STOP_LIMIT_MS = 2_000;

export interface GrpcAdapterOptions {
  readonly table: ServiceTable;
  /** Serves non-gRPC requests. Only OwnAdapter supports them. */
  readonly httpHandler: HttpHandler;
  readonly logger: Logger;
  /** etcd `--max-request-bytes`. */
  readonly requestBytesMax: number;
  /** etcd `--max-concurrent-streams`, per connection. */
  readonly concurrentStreamsMax: number;
  readonly keepaliveIntervalMs: number;
  readonly keepaliveTimeoutMs: number;
  /** Called when a call ends, for metrics. */
  readonly onHandled: (path: string, kind: "unary" | "stream", code: GrpcCode) => void;
  /** Accumulates message sizes, for metrics. */
  readonly traffic?: { sentBytes: number; receivedBytes: number };
}

/** Serves a service table over gRPC. `--grpc-transport` selects the implementation in grpc/ or grpc-js/. */
export interface GrpcAdapter {
  /** Listens on "127.0.0.1:2379" or "[::]:0" and resolves with the port. Throws CodedError ELISTEN. */
  listen(address: string, tls?: TlsAcceptor): Promise<number>;
  /** Rejects new calls, fails in-flight ones with "server stopped", and closes. Idempotent. */
  stop(): Promise<void>;
}

export type GrpcAdapterClass = new (options: GrpcAdapterOptions) => GrpcAdapter;
