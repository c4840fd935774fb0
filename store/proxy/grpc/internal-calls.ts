import type { Abortable } from "../../../base/async/abort.ts";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  MemberListRequest,
  MemberListResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
} from "../../proto/gen/rpc.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import type { Login } from "./login.ts";
import { unavailable } from "./member-call.ts";
import type { CallSpec } from "./member-connection.ts";
import type { MemberPool } from "./member-pool.ts";

interface Types<Request, Response> {
  /** For example "KV/Put". */
  readonly method: string;
  readonly request: {
    encode(message: Request): { finish(): Uint8Array };
    fromPartial(fields: object): Request;
  };
  readonly response: { decode(bytes: Uint8Array): Response };
}

export const RANGE = { method: "KV/Range", request: RangeRequest, response: RangeResponse };
export const PUT = { method: "KV/Put", request: PutRequest, response: PutResponse };
export const GRANT = { method: "Lease/LeaseGrant", request: LeaseGrantRequest, response: LeaseGrantResponse };
export const RENEW = {
  method: "Lease/LeaseKeepAlive",
  request: LeaseKeepAliveRequest,
  response: LeaseKeepAliveResponse,
};
export const REVOKE = {
  method: "Lease/LeaseRevoke",
  request: LeaseRevokeRequest,
  response: LeaseRevokeResponse,
};
export const MEMBER_LIST = {
  method: "Cluster/MemberList",
  request: MemberListRequest,
  response: MemberListResponse,
};

/** Makes a call that originates in the proxy, with a timeout. Throws CallError, or the signal's reason. */
export async function internalCall<Request, Response>(
  { method, request, response }: Types<Request, Response>,
  fields: Partial<Request>,
  { members, login, signal }: Partial<Abortable> & { readonly members: MemberPool; readonly login: Login },
): Promise<Response> {
  const { ownCallMs: internalCallMs } = PROXY_LIMITS;
  const ended = new AbortController();
  const timer = setTimeout(
    () => ended.abort(unavailable(`no response within ${internalCallMs} ms`)),
    internalCallMs,
  );
  const onAbort = () => ended.abort(signal?.reason);
  signal?.addEventListener("abort", onAbort);
  try {
    signal?.throwIfAborted();
    const spec: CallSpec = { path: `/etcdserverpb.${method}`, login, requiresLeader: true };
    return response.decode(
      await members.unary(spec, request.encode(request.fromPartial(fields)).finish(), ended),
    );
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", onAbort);
  }
}
