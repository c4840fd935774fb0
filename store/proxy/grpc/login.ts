import { StoreError } from "../../proto/errors.ts";
import type { CallContext } from "../../server/rpc/service.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";

/** A client's token as it was sent. Undefined: it has sent none. */
export type Token = string | undefined;

/** Stands for the proxy where a call is its own. Only then its certificate may log it in. */
export const PROXY_ITSELF = Symbol("the proxy itself");

export type Login = Token | typeof PROXY_ITSELF;

/** Throws StoreError InvalidAuthToken for what no member has issued, and what might not fit into a header. */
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
 * The headers that tell a member who calls. A member takes the common name of a certificate for the user of a call without a token.
 * With the header of etcd's JSON gateway it does not. etcd logs each such call, so the header is sent only where it is needed.
 */
export function loginHeaders(login: Login, hasCommonName: boolean): Readonly<Record<string, string>> {
  if (login === PROXY_ITSELF) return {};
  return {
    ...(login !== undefined && { token: login }),
    ...(hasCommonName && { "grpcgateway-accept": "application/grpc" }),
  };
}
