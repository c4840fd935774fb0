import { StoreError } from "../../proto/errors.ts";
import type { CallContext } from "../../server/rpc/service.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";

/** A client's token as sent, or undefined if it sent none. */
export type Token = string | undefined;

/** Marks the proxy's own calls, the only ones that may authenticate with its certificate. */
export const PROXY_IDENTITY = Symbol("the proxy itself");

export type Login = Token | typeof PROXY_IDENTITY;

/** Throws StoreError InvalidAuthToken if the token is too long or isn't a valid header value. */
export function tokenOf({ metadata }: CallContext): Token {
  const token = metadata.get("token") ?? metadata.get("authorization");
  if (token === undefined) return undefined;
  if (token.length > PROXY_LIMITS.tokenBytes || !/^(?:[!-~](?:[ -~]*[!-~])?)?$/.test(token))
    throw new StoreError("InvalidAuthToken");
  return token;
}

export function requiresLeader({ metadata }: CallContext): boolean {
  return metadata.get("hasleader") === "true";
}

/**
 * The auth headers for an upstream call. Without a token, a member would treat the proxy's common name as the user. The
 * JSON gateway's header prevents that, but etcd logs each such call, so it is sent only when needed.
 */
export function loginHeaders(login: Login, hasCommonName: boolean): Readonly<Record<string, string>> {
  if (login === PROXY_IDENTITY) return {};
  return {
    ...(login !== undefined && { token: login }),
    ...(hasCommonName && { "grpcgateway-accept": "application/grpc" }),
  };
}
