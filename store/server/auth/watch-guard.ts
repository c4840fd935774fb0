import type { Revocation } from "../../auth/types.ts";
import { type KeyRange, keyRange } from "../../mvcc/key-range.ts";
import { GRPC_CODE, StoreError } from "../../proto/errors.ts";
import type { WatchSpec } from "../../watch/types.ts";
import type { CallContext } from "../rpc/service.ts";
import { type Callers, commonNameOf, tokenOf } from "./callers.ts";

/** The user who created a watch, and the watched range. */
export interface WatchOwner {
  readonly username: string;
  readonly hasToken: boolean;
  readonly range: KeyRange;
}

/** A watch stream whose permissions are rechecked. */
export interface GuardedStream {
  /** Cancels each watch for which `reasonOf` returns a reason. */
  endWatches(reasonOf: (owner: WatchOwner | undefined) => string | undefined): void;
}

/**
 * Authorizes each watch on creation, and again whenever a permission may have been revoked. The recheck runs before the
 * next entry is applied, so no later event leaks. Token expiry doesn't cancel a watch.
 */
export class WatchGuard {
  readonly #callers: Callers;
  readonly #streams = new Set<GuardedStream>();

  constructor(callers: Callers) {
    this.#callers = callers;
    callers.auth.listen({ onRevocation: (loss) => this.#checkAll(loss) });
  }

  add(stream: GuardedStream): void {
    this.#streams.add(stream);
  }

  delete(stream: GuardedStream): void {
    this.#streams.delete(stream);
  }

  /** See {@link Callers.prepare}. */
  prepare(context: CallContext): Promise<void> | undefined {
    return this.#callers.prepare(context);
  }

  /** Returns the cancel reason if the watch is denied, otherwise its owner (undefined if anonymous). */
  admit(context: CallContext, { key, rangeEnd }: WatchSpec): WatchOwner | string | undefined {
    try {
      const authorizer = this.#callers.authorizerOf(context);
      const username = authorizer?.caller.username ?? commonNameOf(context);
      authorizer?.checkRead({ key, rangeEnd });
      if (username === undefined) return undefined;
      const hasToken = authorizer !== undefined && tokenOf(context) !== undefined;
      return { username, hasToken, range: keyRange(key, rangeEnd) };
    } catch (error) {
      if (error instanceof StoreError) return cancelReason(error);
      throw error;
    }
  }

  #checkAll({ signedOut }: Revocation): void {
    const { auth } = this.#callers;
    const reasonOf = (owner: WatchOwner | undefined) => {
      if (owner?.hasToken && signedOut.has(owner.username)) return SIGNED_OUT;
      if (!auth.isEnabled) return undefined;
      if (owner === undefined) return NO_NAME;
      return auth.allows(owner.username, "read", owner.range) ? undefined : DENIED;
    };
    for (const stream of this.#streams) stream.endWatches(reasonOf);
  }
}

const CODE_NAMES: ReadonlyMap<number, string> = new Map([
  [GRPC_CODE.invalidArgument, "InvalidArgument"],
  [GRPC_CODE.permissionDenied, "PermissionDenied"],
  [GRPC_CODE.unauthenticated, "Unauthenticated"],
]);
const NO_NAME = cancelReason(new StoreError("UserEmpty"));
const SIGNED_OUT = cancelReason(new StoreError("InvalidAuthToken"));
const DENIED = cancelReason(new StoreError("PermissionDenied"));

/** etcd sends the gRPC status in Go's format, and clients match on it. */
function cancelReason({ grpcCode, message }: StoreError): string {
  return `rpc error: code = ${CODE_NAMES.get(grpcCode)} desc = ${message}`;
}
