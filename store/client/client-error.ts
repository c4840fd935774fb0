import { CodedError } from "../../base/errors.ts";
import type { ClientErrorCode } from "./types.ts";

/**
 * A failed call to the store. The message names the action, the endpoints tried and the cause. `detail` is only the
 * cause (the store's own text if it responded), for output in etcdctl's format.
 */
export class ClientError extends CodedError<ClientErrorCode> {
  override readonly name = "ClientError";
  readonly detail: string;
  /** Safe to send again: the store did not execute the request, or it is idempotent. */
  readonly retryable: boolean;

  constructor(
    code: ClientErrorCode,
    message: string,
    options: { readonly detail: string; readonly retryable: boolean; readonly cause?: unknown },
  ) {
    super(code, message, { cause: options.cause });
    this.detail = options.detail;
    this.retryable = options.retryable;
  }
}

/** A `catch` handler that ignores rejections by the store, such as a compacted revision or an expired lease. */
export function ignoreRefusal(error: unknown): undefined {
  if (!(error instanceof ClientError) || !REFUSALS.includes(error.code)) throw error;
}

export function isDenied(error: unknown): boolean {
  return error instanceof ClientError && error.detail.endsWith("etcdserver: permission denied");
}

const REFUSALS: readonly ClientErrorCode[] = [
  "Compacted",
  "FutureRev",
  "LeaseNotFound",
  "NoSpace",
  "Rejected",
];

/** The store cancelled a watch, possibly without closing the stream. Becomes the `cause` of a ClientError. */
export class WatchRefused extends Error {
  override readonly name = "WatchRefused";
}
