// The Lock service (lock.proto).

import { GRPC_CODE } from "../../proto/errors.ts";
import { LockRequest, LockResponse, UnlockRequest, UnlockResponse } from "../../proto/gen/lock.ts";
import { LocalCalls } from "../rpc/local-calls.ts";
import { CallError, decodeRequest } from "../rpc/service.ts";
import { acquire, type Method } from "./queue.ts";

/** The error message of etcd's concurrency package, which clients match on. */
const EXPIRED = "mutex: session is expired";

export const lock: Method = async (bytes, context, options) => {
  const { waiter, header } = await acquire(decodeRequest(LockRequest, bytes), context, options);
  if (header === undefined) throw new CallError(GRPC_CODE.unknown, EXPIRED);
  return LockResponse.encode({ header, key: waiter.key }).finish();
};

export const unlock: Method = async (bytes, context, { table }) => {
  const { key } = decodeRequest(UnlockRequest, bytes);
  const { header } = await new LocalCalls(table(), context).deleteRange({ key });
  return UnlockResponse.encode({ header }).finish();
};
