import { Permit } from "../../auth/permit.ts";
import { type AuthView, type Caller, NOBODY, type Tokens } from "../../auth/types.ts";
import type { Lessor } from "../../lease/types.ts";
import { StoreError } from "../../proto/errors.ts";
import type { CallContext } from "../rpc/service.ts";

const BEARER = "Bearer ";
/** etcd's JSON gateway sets it. The certificate of such a call is the gateway's, and not its client's. */
const GATEWAY_KEY = "grpcgateway-accept";

export interface CallersOptions {
  readonly auth: AuthView;
  readonly lessor: Pick<Lessor, "lookup">;
  readonly tokens: Tokens;
}

/** Tells who makes a call: the user of its token, or else the common name of its certificate. */
export class Callers {
  readonly auth: AuthView;
  readonly #options: CallersOptions;

  constructor(options: CallersOptions) {
    this.auth = options.auth;
    this.#options = options;
  }

  /** Must have resolved before the token of a call, or of a stream's next request, is asked about. Undefined: it need not wait. */
  prepare(context: CallContext): Promise<void> | undefined {
    const token = this.auth.isEnabled ? tokenOf(context) : undefined;
    return token === undefined ? undefined : this.#options.tokens.prepare(token, context);
  }

  /** Undefined for a call without a name, and while no logins are required. Throws StoreError InvalidAuthToken. */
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

  /** What the call may do at this moment. Undefined while no logins are required. Throws StoreError InvalidAuthToken. */
  permitOf(context: CallContext): Permit | undefined {
    return this.auth.isEnabled ? new Permit(this.callerOf(context) ?? NOBODY, this.#options) : undefined;
  }
}

export function tokenOf({ metadata }: CallContext): string | undefined {
  const token = metadata.get("token") ?? metadata.get("authorization");
  return token?.startsWith(BEARER) ? token.slice(BEARER.length) : token;
}

export function commonNameOf({ commonName, metadata }: CallContext): string | undefined {
  return commonName === undefined || commonName === "" || metadata.has(GATEWAY_KEY) ? undefined : commonName;
}
