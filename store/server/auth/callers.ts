import { Authorizer } from "../../auth/authorizer.ts";
import { ANONYMOUS, type AuthView, type Caller, type Tokens } from "../../auth/types.ts";
import type { Lessor } from "../../lease/types.ts";
import { StoreError } from "../../proto/errors.ts";
import type { CallContext } from "../rpc/service.ts";

const BEARER = "Bearer ";
/** Set by etcd's JSON gateway. The certificate of such a call identifies the gateway, not its client. */
const GATEWAY_KEY = "grpcgateway-accept";

export interface CallersOptions {
  readonly auth: AuthView;
  readonly lessor: Pick<Lessor, "lookup">;
  readonly tokens: Tokens;
}

/** Identifies the caller of an RPC by its token or, without one, by the common name of its certificate. */
export class Callers {
  readonly auth: AuthView;
  readonly #options: CallersOptions;

  constructor(options: CallersOptions) {
    this.auth = options.auth;
    this.#options = options;
  }

  /** Await this before checking the token of a call or stream request. Returns undefined if no wait is needed. */
  prepare(context: CallContext): Promise<void> | undefined {
    const token = this.auth.isEnabled ? tokenOf(context) : undefined;
    return token === undefined ? undefined : this.#options.tokens.prepare(token, context);
  }

  /** Undefined for an anonymous call, or if auth is disabled. Throws StoreError InvalidAuthToken. */
  callerOf(context: CallContext): Caller | undefined {
    if (!this.auth.isEnabled) return undefined;
    const token = tokenOf(context);
    if (token === undefined) {
      const username = commonNameOf(context);
      return username === undefined ? undefined : { username, authRevision: this.auth.revision };
    }
    const caller = this.#options.tokens.callerOf(token);
    if (caller === undefined) throw new StoreError("InvalidAuthToken");
    return caller;
  }

  /** The caller's current permissions. Undefined if auth is disabled. Throws StoreError InvalidAuthToken. */
  authorizerOf(context: CallContext): Authorizer | undefined {
    return this.auth.isEnabled
      ? new Authorizer(this.callerOf(context) ?? ANONYMOUS, this.#options)
      : undefined;
  }
}

export function tokenOf({ metadata }: CallContext): string | undefined {
  const token = metadata.get("token") ?? metadata.get("authorization");
  return token?.startsWith(BEARER) ? token.slice(BEARER.length) : token;
}

export function commonNameOf({ commonName, metadata }: CallContext): string | undefined {
  return commonName === undefined || commonName === "" || metadata.has(GATEWAY_KEY) ? undefined : commonName;
}
